import { describe, expect, it } from 'vitest';
import { checkListAppend } from '../../../src/checker/elle/check.ts';
import type { CheckerResult } from '../../../src/checker/verdict.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { scaled } from '../../support/scale.ts';
import type { MicroOperation } from './scripts.ts';
import { edgesOf, verifyCycle } from './verify.ts';

function kindsOf({ anomalies }: CheckerResult): string[] {
  return [...new Set(anomalies.map(({ kind }) => kind))].sort();
}

describe('a witness', () => {
  it('is found in a component of thousands of transactions', () => {
    const count = scaled(1500, 3000);
    const history = Array.from({ length: count }, (_, i): Operation[] => {
      const value = (read: unknown): MicroOperation[] => [
        ['append', i, 1],
        ['r', (i + 1) % count, read],
      ];
      return [
        { index: 2 * i, type: 'invoke', process: i, f: 'txn', value: value(null) },
        { index: 2 * i + 1, type: 'ok', process: i, f: 'txn', value: value([]) },
      ];
    }).flat();
    const result = checkListAppend(history, { consistencyModels: ['serializable'] });
    expect(kindsOf(result)).toEqual(['G2-item']);
    const [anomaly] = result.anomalies;
    expect(anomaly && edgesOf(anomaly)?.length).toBe(count);
    const strict = checkListAppend(history);
    expect(kindsOf(strict)).toEqual(['G-single-realtime', 'G2-item']);
    expect(strict.stats?.['largestComponent']).toBe(count);
    const [shortest] = strict.anomalies.filter(({ kind }) => kind === 'G-single-realtime');
    expect(shortest && verifyCycle(history, shortest)).toBeNull();
  });
});
