import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { clientPairs } from '../../src/history/operation.ts';
import type { RunSteps } from '../../src/report/explanation/diagram-data.ts';
import { readDiagram } from '../../src/report/explanation/read-explanation.ts';
import type { ExplanationStep } from '../../src/system/explanation.ts';
import { simulate } from '../support/simulate.ts';
import { drawnSpecOf } from '../support/spec.ts';

export function unpacked({ packed }: Pick<RunSteps, 'packed'>): ExplanationStep[] {
  return JSON.parse(gunzipSync(Buffer.from(packed, 'base64')).toString());
}
export let runsDirectory = '';

export function setUp(): void {
  beforeAll(() => {
    runsDirectory = mkdtempSync(join(tmpdir(), 'story-'));
  });
  afterAll(() => rmSync(runsDirectory, { recursive: true }));
}

// Fast seeds, whose runs include power cuts, kills, membership changes and snapshots.
export const quick = [14, 17, 21, 23, 26, 33, 34, 38, 54, 58].map((seed) => [seed, 2000] as const);
export const slow = [1, 5, 10, 13, 24].map((seed) => [seed, 15_000] as const);

export function testExplanations(cases: readonly (typeof quick | typeof slow)[number][]): void {
  it.each(cases)('without a bug (seed %i, %i ms) no step is flagged', async (seed, timeLimitMs) => {
    const run = await simulate(drawnSpecOf({ backend: 'sim', timeLimitMs }, seed), runsDirectory);
    const pairs = clientPairs(run.operations);
    const operations = pairs.filter((_, at) => at % Math.ceil(pairs.length / 300) === 0);
    // The operations of a finding are checked against the traces.
    const findings = operations.map(({ invocation }) => {
      return { kind: 'lost', title: '', count: 1, anomalies: [], operations: [invocation.index], faults: [] };
    });
    const steps = unpacked((await readDiagram(run.folder, { ...run, results: { ...run.results, findings } })).runSteps);
    expect(steps.length).toBeGreaterThan(operations.length);
    expect(steps.filter(({ isViolation }) => isViolation)).toEqual([]);
  });
}
