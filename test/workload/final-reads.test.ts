import { expect, it } from 'vitest';
import { realClock } from '../../src/base/real/clock.ts';
import { readAll, readAt } from '../../src/workload/final-reads.ts';
import type { Perform } from '../../src/workload/workload.ts';

it('reports which final read it has to retry, and why', async () => {
  const waits: string[] = [];
  const error = { code: 'timeout', message: 'no response' };
  const perform: Perform = async (node) =>
    node === 'n2' && waits.length === 0 ? { type: 'fail', error } : { type: 'ok' };
  const reads = readAt(['n1', 'n2'], { f: 'read' });
  await readAll(reads, realClock(), perform, { isExpired: () => false }, (subject) => waits.push(subject));
  expect(waits).toEqual(['a read on n2 to succeed (no response)']);
});
