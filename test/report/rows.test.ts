import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import type Docker from 'dockerode';
import { describe, expect, it } from 'vitest';
import { collectNode } from '../../src/cluster/docker/collect.ts';
import { readOutput } from '../../src/report/rows/read-output.ts';
import type { PanelData } from '../../src/report/rows/row.ts';
import { ok, recorded } from '../checker/linearizability/histories.ts';
import { emptyRun, lostRun } from './fixture-run.ts';
import { folder, noise, output, report, setUp } from './rows.fixtures.ts';

setUp();

function dataOf(page: string, id: string): PanelData {
  const [, packed = ''] = new RegExp(`id="${id}-data">"([^"]*)"`).exec(page) ?? [];
  return JSON.parse(gunzipSync(Buffer.from(packed, 'base64')).toString());
}

describe('the output of nodes', () => {
  function store(node: string, files: Record<string, string | Buffer>): void {
    mkdirSync(join(folder, 'nodes', node), { recursive: true });
    for (const [name, content] of Object.entries(files)) {
      writeFileSync(join(folder, 'nodes', node, name), content);
    }
  }

  it('is merged by time, with lines of unknown time last', () => {
    store('a', { 'stdout.log': 'one\nbroken\nthree', 'stdout.origins.jsonl': '{"time":1e9}\n{"ti\n{"time":3e9}\n' });
    store('b', {
      'stderr.log': 'two\n',
      'stderr.origins.jsonl': '{"time":2e9,"source":"db.ts:7"}',
      'stdout.log': 'old',
    });
    expect(readOutput(folder, ['a', 'b']).lines.map(({ time, text, source }) => [time, text, source])).toEqual([
      [1, 'one', ''],
      [2, 'two', 'db.ts:7'],
      [3, 'three', ''],
      [null, 'broken', ''],
      [null, 'old', ''],
    ]);
  });

  it('is shown without following links, without colour codes, and with endless lines cut', () => {
    store('c', { 'stdout.log': Buffer.from(`\x1b[31mred\x1b[0m\r\n\xff\0\n${'x'.repeat(100_000)}`, 'latin1') });
    symlinkSync(import.meta.filename, join(folder, 'nodes/c/stderr.log'));
    const page = report(lostRun(2), readOutput(folder, ['c']));
    const texts = dataOf(page, 'logs').rows.flatMap(({ note, cells }) => (note ? [] : cells['text']));
    expect(texts).toEqual(['red', '\ufffd\0', `${'x'.repeat(2000)}… (98,000 more characters)`]);
    expect(page).toContain('nodes/c/stderr.log is a symbolic link');
    expect(page).toMatch(/No time [^<]* 3 lines/);
  });

  it('gets its times from the Docker engine, also where a line spans frames', async () => {
    const frame = (time: string, text: string): Buffer => {
      const body = Buffer.from(`2026-03-01T10:15:${time}Z ${text}`);
      return Buffer.concat([Buffer.from([1, 0, 0, 0, 0, 0, 0, body.length]), body]);
    };
    const frames = [frame('00.500000000', 'up\n'), frame('02.000250000', 'lo'), frame('03.000000000', 'ng\n')];
    const container = { logs: async () => Buffer.concat(frames) } as unknown as Docker.Container;
    const originMs = Date.parse('2026-03-01T10:15:01Z');
    await collectNode([container], join(folder, 'nodes/d'), { keep: null, sinceS: 0, originMs });
    expect(readOutput(folder, ['d']).lines).toMatchObject([
      { time: -0.5, text: 'up' },
      { time: 1.00025, text: 'long' },
    ]);
  });
});

it('lists a transaction under each of its keys', () => {
  const txn = [
    ['r', 'x', null],
    ['append', 7, 1],
    ['r', 7, null],
  ];
  const page = report({ ...emptyRun(), operations: recorded(ok('txn', txn)) }, output(0, 0));
  expect(dataOf(page, 'operations').rows[0]?.cells['key']).toEqual(['x', '7']);
});

describe('a run that does not fit in the page', () => {
  it('keeps what anomalies cite and the lines around faults, and counts the rest', () => {
    const plain = lostRun();
    const text = noise(20);
    const operations = plain.operations.map((operation) => ({ ...operation, value: text() }));
    const logs = output(5000, 30, text);
    const cited = {
      kind: 'crash',
      sentence: '',
      operations: [],
      nodes: ['n2'],
      details: { source: 'stdout.log', line: 4507 },
    };
    const anomalies = [...plain.results.anomalies, cited];
    const findings = plain.results.findings.map((finding) => ({ ...finding, anomalies: [...anomalies.keys()] }));
    const results = { ...plain.results, anomalies, findings };
    const page = report({ ...plain, operations, results }, logs);
    expect(Buffer.byteLength(page)).toBeLessThan(1_200_000);
    for (const [id, total] of [['operations', 3000] as const, ['logs', 5000] as const]) {
      const { rows } = dataOf(page, id);
      const kept = rows.filter(({ note }) => note === undefined);
      const gaps = rows.filter(({ note }) => note === 'gap');
      const counts = gaps.map(({ cells }) => Number(/[\d,]+/.exec(String(cells['text']))?.[0].replace(',', '')));
      expect(counts.reduce((sum, count) => sum + count, kept.length)).toBe(total);
      expect(page).toContain(`The other ${(total - kept.length).toLocaleString('en-US')} are not searched here`);
      for (const { startTime } of results.faults) {
        expect(kept.some(({ time }) => Math.abs((time ?? 0) - startTime / 1e9) < 0.05)).toBe(true);
      }
    }
    const items = dataOf(page, 'operations').rows.flatMap((row) => row.items);
    for (const index of results.anomalies.flatMap((anomaly) => anomaly.operations)) {
      expect(items).toContain(`op${index}`);
    }
    expect(dataOf(page, 'logs').rows.find(({ cells }) => cells['anomaly']?.length)?.items).toEqual([
      'n2/stdout.log:4507',
    ]);
  });
});
