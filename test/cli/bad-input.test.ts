import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { analyzeHistory } from '../../src/checker/analyze.ts';
import type { TestRecord } from '../../src/controller/store/run-folder.ts';
import { needsLinux } from '../support/needs.ts';
import { specOf } from '../support/spec.ts';
import { runInProcess, withDirectory } from './command-line.ts';

const etcd = join(import.meta.dirname, '../../systems/etcd.ts');
const storedRuns = join(import.meta.dirname, '../controller/stored-runs');

describe('bad usage exits with 254, and prints the problem and a remedy', () => {
  it.each([
    [['run', '--nemesis', 'earthquake'], 'no nemesis "earthquake"', 'partition'],
    [['run', '--nemesis', 'partition:shape=cube'], 'no shape "cube"', 'halves'],
    [['run', '--nemesis', 'partition:colour=red'], 'no option "colour"', 'shape'],
    [['run', '--nemesis', 'partition:every=5:for=5'], 'less than every=5', 'for=5:every=10'],
    [['run', '--nemesis', 'partition', '--nodes', '1'], 'more than one node', '--nodes 5'],
    [['run', '--workload', 'juggling'], 'no workload "juggling"', 'broadcast'],
    [['run', '--system', 'ectd-locks'], 'no system "ectd-locks"', 'Did you mean etcd-locks?'],
    [['run', '--system', 'mine'], 'no system "mine"', './system.ts'],
    [['run', '--system', './no-such.ts'], 'there is no such file', 'Check the path'],
    [['run', '--system', etcd, '--backend', 'sim'], 'cannot be simulated', '--backend docker'],
    [['run', '--system', etcd, '--workload', 'broadcast'], 'no client for --workload broadcast', 'register'],
    [['run', '--nemesis', './none.json'], '--nemesis ./none.json: there is no such file', 'Check the path'],
    [['run', '--nemesis', 'kill:nodes=n9'], 'unknown or duplicate node n9', 'The nodes are n1, n2'],
    [
      ['run', '--system', join(etcd, '../nats.ts'), '--nemesis', 'membership'],
      'has no actions.changeMembers or actions.removeMember, which --nemesis membership needs',
      'omit the nemesis',
    ],
    [['run', '--system', etcd, '--bug', 'lost-ack'], 'has no planted bugs', 'Omit --bug'],
    [['run', '--system', etcd, '--option', 'heartbeat=50ms'], '"heartbeat"', 'reads'],
    [['run', '--bug', 'butterfly'], '--bug "butterfly"', 'lost-ack'],
    [['run', '--nodes', '0'], '--nodes "0"', 'from 1 to'],
    [['run', '--nodes', '2.5'], '--nodes "2.5"', 'an integer'],
    [['run', '--time-limit', 'soon'], '"soon" is not a duration', '500ms'],
    [['run', '--time-limit', '0'], '--time-limit "0"', 'longer than 0'],
    [['run', '--rate', '-3'], '--rate "-3"', 'a number from'],
    [['run', '--concurrency', 'many'], '--concurrency', 'an integer'],
    [['run', '--seed', '4294967296'], '--seed', 'an integer'],
    [['run', '--backend', 'cloud'], '--backend "cloud"', 'docker'],
    [['run', '--option', 'heartbeat=400ms'], 'followers would time out', 'election-timeout=300ms..600ms'],
    [['run', '--option', 'election-timeout=2s..1s'], 'not a range of durations', '50us..2ms'],
    [['run', '--backend', 'docker', '--latency', 'link=1ms'], '--latency requires', '--backend sim'],
    [['run', '--option', 'thread=true'], '"thread"', 'heartbeat'],
    [['run', '--nemesis', 'network:percent=200'], 'percent=200 is not a number from 1 to 100', 'list nemeses'],
    [['run', '--nemesis', 'disk:fault=moths'], 'no fault "moths"', 'flip'],
    [['run', '--nemesis', 'partition:shape=ring', '--nodes', '3'], 'at least 4 nodes', '--nodes 5'],
    [['replay', '/no/such/run'], '/no/such/run', 'runs/latest'],
    [['shrink', '/no/such/run'], '/no/such/run', 'runs/latest'],
    [['shrink', join(storedRuns, 'busy-registers')], 'busy-registers is valid', 'raft-chaos list runs'],
    [['run', '--sed', '1'], "unknown option '--sed'", '--seed'],
    [['rum'], "unknown command 'rum'", 'run'],
    [['check', '/no/such/history'], 'no file or folder /no/such/history', 'runs/latest'],
    [['report', '/no/such/run'], '/no/such/run', 'runs/latest'],
  ])('%j', async (args, problem, remedy) => {
    const { status, stdout, stderr } = await runInProcess(args);
    expect(stderr).toContain(problem);
    expect(stderr).toContain(remedy);
    expect(stderr).not.toMatch(/\n\s+at /);
    expect(stdout).toBe('');
    expect(status).toBe(254);
  });
});

describe('histories that cannot be read', () => {
  it.each([
    ['{"index":0,"type":"invoke"}\n', 'line 1'],
    ['{"index":0,"time":1,"type":"invoke","process":0,"f":"broadcast","value":"a"}\n{broken}\n{}\n', 'line 2'],
    ['', 'no operation'],
  ])('%j', async (text, problem) => {
    await withDirectory(async (directory) => {
      const file = join(directory, 'history.jsonl');
      writeFileSync(file, text);
      const { status, stderr, stdout } = await runInProcess(['check', file, '--checker', 'total-order']);
      expect(`${stderr}${stdout}`).toContain(problem);
      expect(stderr).not.toMatch(/\n\s+at /);
      expect(status).toBe(text === '' ? 2 : 254);
    });
  });
});

it.each([
  ['check', 'broken.jsonl'],
  ['check', 'broken.json'],
  ['shrink', 'broken.jsonl'],
])('%s reports a JSON syntax error in %s', async (command, name) => {
  await withDirectory(async (directory) => {
    const file = join(directory, name);
    writeFileSync(file, '{broken');
    const { status, stderr } = await runInProcess([command, file]);
    expect(stderr).toContain(`${name}, line 1, column 2: not JSON`);
    expect(stderr).toContain('Each line is one JSON object');
    expect(stderr).not.toContain(':type');
    expect(status).toBe(254);
  });
});

it('names the missing fields of a corrupt test.json', { tags: 'integration' }, async () => {
  await withDirectory(async (directory) => {
    for (const [text, problem] of [
      ['{"options":{}}', 'has missing or invalid fields: name, command'],
      ['{broken', 'is not JSON'],
    ] as const) {
      writeFileSync(join(directory, 'test.json'), text);
      for (const command of ['check', 'report']) {
        const { status, stderr } = await runInProcess([command, directory]);
        expect(stderr).toContain(problem);
        expect(status).toBe(254);
      }
    }
  });
});

describe('problems with the host', () => {
  it('explains how to install Docker if no engine responds, and stores no run', async () => {
    await withDirectory(async (directory) => {
      const { status, stderr } = await runInProcess(['run', '--backend', 'docker', '--runs-dir', directory], {
        DOCKER_HOST: 'unix:///no/engine.sock',
      });
      expect(stderr).toContain('engine');
      expect(stderr).toContain('docker.io');
      expect(stderr).not.toMatch(/\n\s+at /);
      expect(status).toBe(255);
      expect(readdirSync(directory, { recursive: true }).filter((name) => String(name).endsWith('.json'))).toEqual([]);
    });
  });

  it('names the path that is not writable', async () => {
    await withDirectory(async (directory) => {
      const file = join(directory, 'runs');
      writeFileSync(file, '');
      const { status, stderr } = await runInProcess(['run', '--runs-dir', file]);
      expect(stderr).toContain(file);
      expect(stderr).toContain('--runs-dir');
      expect(status).toBe(255);
    });
  });

  it.skipIf(!needsLinux('/proc'))('fails without hanging if the directory cannot be created', async () => {
    const { status, stderr } = await runInProcess(['run', '--runs-dir', '/proc/x/y']);
    expect(stderr).toContain('cannot write /proc/x: ENOENT');
    expect(stderr).toContain('--runs-dir');
    expect(status).toBe(255);
  });
});

it('lists runs with their verdicts', async () => {
  await withDirectory(async (runs) => {
    const verdicts = { a: true, b: false, c: 'unknown', d: null } as const;
    for (const [name, valid] of Object.entries(verdicts)) {
      const folder = join(runs, 'raft-broadcast', name);
      mkdirSync(folder, { recursive: true });
      writeFileSync(join(folder, 'test.json'), JSON.stringify(record));
      const results = { ...analyzeHistory([], {}), valid, summary: `found in ${name}` };
      if (valid !== null) {
        writeFileSync(join(folder, 'results.json'), JSON.stringify(results));
      }
    }
    const { stdout } = await runInProcess(['list', 'runs', '--runs-dir', runs]);
    expect(stdout.replaceAll(`${runs}/raft-broadcast/`, '').split('\n')).toEqual([
      'runs:',
      '  VALID    a  found in a',
      '  INVALID  b  found in b',
      '  UNKNOWN  c  found in c',
      '  -        d  not checked',
      '',
    ]);
    const { runs: listed } = JSON.parse(
      (await runInProcess(['list', 'runs', '--runs-dir', runs, '--json'])).stdout,
    ) as {
      readonly runs: readonly { readonly valid: unknown }[];
    };
    expect(listed.map(({ valid }) => valid)).toEqual(Object.values(verdicts));
  });
});

it('lists the built-in names, as text and as JSON', async () => {
  const text = await runInProcess(['list']);
  for (const name of ['partition', 'broadcast', 'total-order', 'lost-ack', 'raft']) {
    expect(text.stdout).toContain(name);
  }
  const { stdout, status } = await runInProcess(['list', 'nemeses', '--json']);
  expect((JSON.parse(stdout) as { nemeses: { name: string }[] }).nemeses.map(({ name }) => name)).toContain(
    'partition',
  );
  expect(status).toBe(0);
});

/** The `test.json` that a run on one node would have left. */
const record: TestRecord = {
  historyFormat: 1,
  name: 'raft-broadcast',
  runId: 'test',
  startedAt: '2026-01-01T00:00:00.000Z',
  command: 'raft-chaos run',
  options: specOf(
    {
      backend: 'docker',
      nodeCount: 1,
      nemeses: [],
      timeLimitMs: 1000,
      rate: 10,
      concurrency: { count: 1 },
      readers: { count: 0 },
    },
    1,
  ),
  versions: {},
  cluster: {},
  traceOffsetsNs: {},
};

it('checks and reports a run whose controller died, and does not overwrite existing results', {
  tags: 'integration',
}, async () => {
  await withDirectory(async (directory) => {
    const lines = [
      { index: 0, time: 1, type: 'invoke', process: 0, f: 'broadcast', value: 'a' },
      { index: 1, time: 2, type: 'ok', process: 0, f: 'broadcast', value: { message: 'a', position: 1 } },
      { index: 2, time: 3, type: 'invoke', process: 1, f: 'deliveries', value: { from: 1 } },
      {
        index: 3,
        time: 4,
        type: 'ok',
        process: 1,
        f: 'deliveries',
        value: { node: 'n1', boot: 1, from: 1, messages: ['b'] },
      },
    ];
    const torn = '{"index":4,"time":5,"type":"inv';
    mkdirSync(join(directory, 'run'));
    const folder = join(directory, 'run');
    writeFileSync(join(folder, 'history.jsonl'), lines.map((line) => `${JSON.stringify(line)}\n`).join('') + torn);
    writeFileSync(join(folder, 'test.json'), JSON.stringify(record));
    const checked = await runInProcess(['check', folder]);
    expect(checked.stderr).toContain('warning');
    expect(checked.stdout).toContain('"a" was acknowledged');
    expect(checked.status).toBe(1);
    expect(existsSync(join(folder, 'results.json'))).toBe(true);
    const reported = await runInProcess(['report', folder]);
    expect(reported.stdout).toContain('report.html');
    expect(existsSync(join(folder, 'report.html'))).toBe(true);
    const asJson = await runInProcess(['report', folder, '--json']);
    const written = JSON.parse(asJson.stdout) as Record<string, string>;
    expect(written).toEqual({
      report: join(folder, 'report.html'),
      junit: join(folder, 'junit.xml'),
      summary: join(folder, 'summary.md'),
    });
    for (const path of Object.values(written)) {
      expect(existsSync(path)).toBe(true);
    }
    for (const [text, problem] of [
      [
        '{"valid":true}',
        'has missing or invalid fields: summary, checkers, anomalies, findings, faults, outages, stats',
      ],
      ['null', 'has missing or invalid fields: (root)'],
      [
        '{"valid":1,"summary":"","checkers":[],"anomalies":{},"faults":null}',
        'has missing or invalid fields: valid, checkers, anomalies, findings, faults, outages, stats',
      ],
    ] as const) {
      writeFileSync(join(folder, 'results.json'), text);
      const { status, stderr } = await runInProcess(['report', folder]);
      expect(stderr).toContain(`results.json ${problem}\n`);
      expect(stderr).toContain(`raft-chaos check ${folder}`);
      expect(status).toBe(254);
    }
  });
});
