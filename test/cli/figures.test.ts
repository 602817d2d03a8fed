// @module-tag integration

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { formatDuration } from '../../src/base/format.ts';
import type { Results } from '../../src/checker/verdict.ts';
import type { DeliveriesValue, Operation } from '../../src/history/operation.ts';
import type { ReportData } from '../../src/report/page-data.ts';
import { runInProcess, withDirectory } from './command-line.ts';

const format = (count: number): string => count.toLocaleString('en-US');

/** Counts the figures of a broadcast run without any of the code under test. */
function countFigures(history: readonly Operation[]) {
  const events = history.filter(({ process }) => process !== 'nemesis');
  const began = new Map<unknown, number>();
  const latencies: number[] = [];
  for (const { type, process, time = 0 } of events) {
    if (type === 'invoke') {
      began.set(process, time);
    }
    if (type === 'ok') {
      latencies.push(time - (began.get(process) ?? 0));
    }
  }
  latencies.sort((a, b) => a - b);
  const ofType = (type: string) => events.filter((event) => event.type === type);
  const operations = ofType('invoke').length;
  const ok = ofType('ok').length;
  const fail = ofType('fail').length;
  const acks = ofType('ok').filter(({ f }) => f === 'broadcast');
  const reads = ofType('ok').filter(({ f }) => f === 'deliveries');
  const delivered = new Set(reads.flatMap(({ value }) => (value as DeliveriesValue).messages));
  const rank = (q: number): number => latencies[Math.ceil(q * ok) - 1] ?? 0;
  const recovery = history.findIndex(({ f }) => f === 'recovery');
  const load = events.filter(({ index }) => index < recovery);
  const loadSeconds = ((load.at(-1)?.time ?? 0) - (load[0]?.time ?? 0)) / 1e9;
  const stats = {
    operations,
    ok,
    fail,
    info: operations - ok - fail,
    throughput: load.filter(({ type }) => type === 'ok').length / loadSeconds,
    latencyNs: { p50: rank(0.5), p95: rank(0.95), p99: rank(0.99), max: rank(1) },
  };
  return { stats, acks, lost: acks.filter(({ value }) => !delivered.has((value as { message: string }).message)) };
}

it('all outputs of a run have the figures of its history, and every partition that lost writes is marked', async () => {
  await withDirectory(async (runs) => {
    const nemesis = 'partition:shape=isolate-leader:every=3:for=1.5';
    const options = ['--bug', 'lost-ack', '--nemesis', nemesis, '--time-limit', '12', '--seed', '1'];
    const { stdout } = await runInProcess(['run', '--backend', 'sim', ...options, '--runs-dir', runs]);
    const read = (name: string): string => readFileSync(join(runs, 'latest', name), 'utf8');
    const lines = read('history.jsonl').trim().split('\n');
    const history = lines.map((line) => JSON.parse(line) as Operation);
    const { stats, acks, lost } = countFigures(history);
    const results = JSON.parse(read('results.json')) as Results;
    const title = `${format(lost.length)} of ${format(acks.length)} acknowledged writes were lost`;
    expect(results.stats).toMatchObject(stats);
    expect(results.findings[0]).toMatchObject({
      title,
      count: lost.length,
      operations: lost.map(({ index }) => index),
    });

    const report = read('report.html');
    const terminal = stdout.replace(/\s+/g, ' ');
    const page = report.replace(/<(script|style)[^>]*>.*?<\/\1>/gs, '').replace(/(<[^>]+>|\s)+/g, ' ');
    const summary = read('summary.md').replaceAll('\\', '');
    const junit = read('junit.xml');
    for (const text of [terminal, page, summary, junit, results.summary]) {
      expect(new Set(text.match(/[\d,]+ of [\d,]+ acknowledged writes were lost/g))).toEqual(new Set([title]));
    }
    const counts = [stats.operations, stats.ok, stats.fail, stats.info].map(format);
    for (const text of [terminal, summary, junit]) {
      const found = /([\d,]+)(?: operations)? \(([\d,]+) ok, ([\d,]+) failed, ([\d,]+) unknown\)/.exec(text);
      expect(found?.slice(1)).toEqual(counts);
    }
    expect(page).toContain(`${counts[0]} operations`);
    expect(page).toContain(`all ${counts.join(' ')}`);

    const latencies = Object.entries(stats.latencyNs).map(([name, ns]) => [name, formatDuration(ns)]);
    expect(page).toContain(`${counts[1]} ${latencies.map(([, text]) => text).join(' ')}`);
    const recoveryIndex = history.find(({ f }) => f === 'recovery')?.index ?? 0;
    const underLoad = history
      .slice(0, recoveryIndex)
      .filter(({ f, type }) => ['broadcast', 'read-end'].includes(f) && type === 'invoke');
    const starts = history.filter(({ f, type }) => f === 'start-partition' && type === 'invoke');
    for (const text of [terminal, summary]) {
      expect(text).toContain(`${Number(stats.throughput.toPrecision(3))} ok/s`);
    }
    expect(summary).toContain(latencies.map((pair) => pair.join(' ')).join(', '));
    for (const text of [summary, page]) {
      expect(text).toContain(`of ${underLoad.length} sent under load`);
      expect(text).toContain(`${starts.length} faults`);
    }

    const partitionAt = (ns: number): number => starts.findLastIndex(({ time = 0 }) => time <= ns);
    const lossy = [...new Set(lost.map(({ time = 0 }) => partitionAt(time)))];
    expect(lossy.length).toBeGreaterThan(2);
    expect(results.findings[0]?.faults).toEqual(expect.arrayContaining(lossy));
    const { end, ticks }: ReportData = JSON.parse(/id="page-data">(.*?)<\/script>/.exec(report)![1]!);
    for (const { time = 0 } of lost) {
      const distances = ticks.map((tick) => Math.abs(tick.time - time / 1e9));
      expect(Math.min(...distances)).toBeLessThan(end / 200);
    }
  });
});
