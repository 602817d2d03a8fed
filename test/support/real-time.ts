import { expect } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';

/**
 * Expects the verdict of a correct system that ran in real time: no anomaly, and valid. It may be
 * unknown only if the run has measured stalls of the machine, which no test can prevent.
 */
export function expectValidUnlessStalled(results: Pick<Results, 'valid' | 'anomalies' | 'stats' | 'summary'>): void {
  const { valid, anomalies, stats, summary } = results;
  expect(anomalies, summary).toEqual([]);
  expect(valid, summary).toBeOneOf(stats.machineTooBusyNs ? [true, 'unknown'] : [true]);
}
