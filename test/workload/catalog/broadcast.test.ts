import { expect, it } from 'vitest';
import { seekableRandom } from '../../../src/base/random.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';
import type { Invocation } from '../../../src/system/tested-node.ts';
import { BroadcastRun } from '../../../src/workload/catalog/broadcast.ts';

/** Runs the workload on a node whose log grows by 1,000 messages in each of its boots. */
function afterBoots(boots: number) {
  const [clock, random, nodes] = [virtualClock(), seekableRandom(1), ['n1']];
  const run = new BroadcastRun({ keyPrefix: '', nodes, clock, random, options: {} });
  const reads: { boot: number; from: number; count: number }[] = [];
  const perform = (boot: number, invocation: Invocation) => {
    const end = 1000 * boot;
    let value: unknown = invocation.f === 'broadcast' ? { position: end } : end;
    if (invocation.f === 'deliveries') {
      const { from } = invocation.value as { from: number };
      reads.push({ boot, from, count: end + 1 - from });
      value = { node: 'n1', boot, from, messages: new Array(end + 1 - from) };
    }
    run.completed(invocation, { type: 'ok', value });
    return { type: 'ok', value } as const;
  };
  for (let boot = 1; boot <= boots; boot++) {
    while (reads.length < 2 * boot) {
      perform(boot, run.next({ number: 0, node: 'n1', busyClients: 0, elapsedMs: 0, random }) as Invocation);
    }
  }
  const settle = (boot: number) =>
    clock.drive(run.settle(async (_, invocation) => perform(boot, invocation), { isExpired: () => false }, nodes));
  return { run, reads, settle };
}

it('reads a short log again after every restart, and a long one whenever it has doubled', () => {
  const { reads } = afterBoots(200);
  const fullyRead = reads.filter(({ from }) => from === 1).map(({ boot }) => boot);
  expect(fullyRead).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 20, 40, 80, 160]);
  expect(reads.reduce((sum, { count }) => sum + count, 0)).toBeLessThan(5 * 200_000);
});

it.each([
  ['before', 30],
  ['during', 31],
])('reads all of a long log at the end, if the last restart is seen %s the final reads', async (_, boot) => {
  const { run, reads, settle } = afterBoots(30);
  expect(run.lag(['n1']).missing).toBeGreaterThan(0);
  expect(await settle(boot)).toBe(true);
  expect(reads).toContainEqual({ boot, from: 1, count: 1000 * boot });
  expect(run.lag(['n1']).missing).toBe(0);
});
