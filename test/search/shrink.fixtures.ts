import { join } from 'node:path';
import { expect, it } from 'vitest';
import { checkRun } from '../../src/controller/check/check-run.ts';
import { readOriginal } from '../../src/controller/store/replay.ts';
import { readRunHistory } from '../../src/controller/store/run-folder.ts';
import type { Operation } from '../../src/history/operation.ts';
import { minimizeHistory } from '../../src/search/shrink/minimize-history.ts';

export const storedRun = (name: string): string => join(import.meta.dirname, '../controller/stored-runs', name);

// The other stored failures need most of their writes, because their reads return everything
// written before.
export const storedFailures = [
  ['stale-read', 4],
  ['lost-ack', 120],
  ['half-applied', 70],
] as const;

export function testStoredFailures(cases: readonly (typeof storedFailures)[number][]): void {
  it.each(cases)('of %s keeps the proof of its anomaly, and adds no other anomaly', async (name, most) => {
    const { test, results } = readOriginal(storedRun(name));
    const { operations } = readRunHistory(storedRun(name));
    const check = (history: readonly Operation[]) => checkRun(test.options, history);
    const shrunk = await minimizeHistory(operations, check, () => false);
    expect(shrunk?.results.anomalies[0]?.kind).toBe(results.anomalies[0]?.kind);
    expect(shrunk?.count).toBeLessThanOrEqual(most);
    const kinds = new Set(results.anomalies.map(({ kind }) => kind));
    expect(shrunk?.results.anomalies.filter(({ kind }) => !kinds.has(kind))).toEqual([]);
  });
}
