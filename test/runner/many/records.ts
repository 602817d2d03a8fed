// Made-up tests and records, and readers for the output of commands that execute many runs.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readRunHistory, readTestRecord } from '../../../src/controller/store/run-folder.ts';
import type { RunSize } from '../../../src/controller/store/shrink-record.ts';
import type { RunRecord } from '../../../src/runner/many/record.ts';
import { RecordFile } from '../../../src/runner/many/record-file.ts';
import { type Ending, type KnownFailures, type RunPlan, summarize } from '../../../src/runner/many/summarize.ts';
import type { Summary } from '../../../src/runner/many/summary.ts';
import { Tally } from '../../../src/runner/many/tally.ts';
import type { TestCase } from '../../../src/runner/many/test-case.ts';
import { sizeOf } from '../../../src/runner/shrink/trial.ts';

const startedAt = '2026-12-18T23:00:00.000Z';

export function testOf(name: string, change: Partial<TestCase> = {}): TestCase {
  const labels = { backend: 'docker', system: 'redis', workload: 'set', nemesis: null, nodes: 3, bug: null } as const;
  const system = { kind: 'replicated', servers: [], canChangeMembers: false, skippedScenarios: [] } as const;
  return { name, ...labels, ...system, timeLimitMs: 30_000, options: {}, ...change };
}

export function planOf(tests: readonly TestCase[], change: Partial<RunPlan & Ending> = {}): RunPlan & Ending {
  const origin = { id: '3', startedAt, commit: 'c3', versions: {}, machines: [], command: 'raft-chaos nightly' };
  return { ...origin, release: 'this release', tests, missingShards: [], wasInterrupted: false, ...change };
}

export function summaryOf(records: readonly RunRecord[], plan: RunPlan & Ending, ledger?: KnownFailures): Summary {
  return summarize(new Tally(plan.tests, records), plan, ledger);
}

export function writeRecords({ folder, records }: { folder: string; records: readonly RunRecord[] }): void {
  new RecordFile(folder, '--nightly-dir').rewrite(records);
}

/** A valid run, unless `change` says otherwise. */
export function recordOf(test: string, change: Partial<RunRecord> = {}): RunRecord {
  return {
    ...{ test, index: 0, seed: 1, workload: 'set', scenario: 'standard', command: 'raft-chaos run --seed 1' },
    ...{ startedAt, seconds: 40, valid: true, summary: '', signatures: [], anomalies: [], folder: null },
    ...{ reached: [], missed: [], effects: {}, milestones: [], warnings: [], errors: [] },
    outcomes: { ok: 0, fail: 0, info: 0 },
    ...change,
  };
}

export function recordsOf(test: string, count: number, change: Partial<RunRecord> = {}): RunRecord[] {
  return Array.from({ length: count }, (_, index) => recordOf(test, { index, seed: index + 1, ...change }));
}

export function undecided(code = 'no-verdict', sentence = 'No read succeeded.', status = 2): Partial<RunRecord> {
  return { valid: 'unknown', noVerdict: { code, sentence, remedy: null, status } };
}

export async function collect(records: AsyncIterable<RunRecord>): Promise<RunRecord[]> {
  const all: RunRecord[] = [];
  for await (const record of records) {
    all.push(record);
  }
  return all;
}

/** The records in the folder of many runs, in the order in which the runs ended. */
export function readRecords(folder: string): readonly RunRecord[] {
  const lines = readFileSync(join(folder, 'records.jsonl'), 'utf8').split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line));
}

/** Parses the output of `--json`. `stored` and `shrunk` are the folders of the first failure. */
export function parseSummary(stdout: string) {
  const summary = JSON.parse(stdout) as Summary & { readonly folder: string };
  const { example, signature } = summary.failures[0] ?? {};
  const pathOf = (path: string | null | undefined) => (path ? join(summary.folder, path) : '');
  return { ...summary, stored: pathOf(example?.folder), shrunk: pathOf(example?.shrunk?.[signature?.id ?? '']) };
}

export function readJson(folder: string, name: string) {
  return JSON.parse(readFileSync(join(folder, name), 'utf8'));
}

export function sizeOfStored(folder: string): RunSize {
  return sizeOf(readTestRecord(folder).options, readJson(folder, 'results.json'), readRunHistory(folder).operations);
}
