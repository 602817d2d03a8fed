// Counts how often checks read their input, to show that they scale to long runs.

import { expect, it } from 'vitest';
import { independently } from '../../src/checker/compose.ts';
import { extractFaults } from '../../src/checker/health/faults.ts';
import { MachineLoad } from '../../src/checker/health/machine.ts';
import { missedRateWarnings } from '../../src/checker/health/missed-rate.ts';
import { describeQuorum, faultsAt } from '../../src/checker/health/outages.ts';
import { checkProgress } from '../../src/checker/health/progress.ts';
import { twoLeaderWarnings } from '../../src/checker/health/two-leaders.ts';
import { findIncidents } from '../../src/checker/incidents.ts';
import { checkCounter } from '../../src/checker/invariants/counter.ts';
import type { FaultRecord } from '../../src/checker/verdict.ts';
import type { NewOperation, Operation } from '../../src/history/operation.ts';

function call(process: Operation['process'], f: string, value: unknown, type: 'ok' | 'info' = 'info'): NewOperation[] {
  return (['invoke', type] as const).map((each) => ({ type: each, process, f, value }));
}

/** In each round n1 is killed, n2 is elected, an addition times out, and a read succeeds. */
function historyOf(rounds: number): Operation[] {
  const effects = [{ kind: 'down', nodes: ['n1'], by: 'kill' }];
  return Array.from({ length: rounds }, (_, round) => {
    const fault = { fault: `kill-${round}`, effects, hit: ['n1'], nodeCount: 3, leavesQuorum: true, effective: true };
    const requests = [...call(round + 1, 'add', 1), ...call(0, 'read', 0, 'ok')];
    return [
      ...call('nemesis', 'start-kill', fault),
      ...call('nemesis', 'node-role', { node: 'n2', role: 'leader', term: round }),
      ...requests.map((request) => ({ ...request, node: 'n2', key: round })),
      ...call('nemesis', 'stop-kill', fault),
    ];
  })
    .flat()
    .map((operation, index) => ({ ...operation, index, time: index * 1e9 }));
}

/** By what factor the reads of the items' fields grow, if there are eight times as many rounds. */
function growthOf<Item extends object>(create: (rounds: number) => Item[], work: (items: Item[]) => unknown): number {
  const countReads = (rounds: number): number => {
    let reads = 0;
    const get = (item: Item, field: string | symbol) => {
      reads++;
      return Reflect.get(item, field);
    };
    work(create(rounds).map((item) => new Proxy(item, { get })));
    return reads;
  };
  return countReads(400) / countReads(50);
}

const maxGrowth = 12;
const idleMachine = new MachineLoad([], { nodesMs: 1, controllerMs: 1, remedy: '' });

it.each<[string, (history: Operation[]) => unknown]>([
  ['progress', (history) => checkProgress(history, 3000, idleMachine, { startMs: 30_000 })],
  ['the rate', (history) => missedRateWarnings(history, 100, idleMachine)],
  ['two leaders', twoLeaderWarnings],
  ['incidents', findIncidents],
  ['one counter', checkCounter],
  ['a counter for each key', independently(checkCounter)],
])('checks %s in n log n', (_, check) => {
  expect(growthOf(historyOf, check)).toBeLessThan(maxGrowth);
});

/** In each round a new key of one shard fails for long, while another key is served. */
function deadKeysOf(rounds: number): Operation[] {
  return Array.from({ length: rounds }, (_, round) => {
    const group = { name: `s${round % 3}`, members: ['n1'], quorum: 1, claimsKeys: true, gained: [`k${round}`] };
    const requests = [
      ...call(0, 'add', 1, 'ok').map((request) => ({ ...request, key: 'live' })),
      ...call(round + 1, 'add', 1).map((request) => ({ ...request, key: `k${round}` })),
    ];
    return [...call('nemesis', 'group', group), ...Array.from({ length: 12 }, () => requests).flat()];
  })
    .flat()
    .map((operation, index) => ({ ...operation, index, time: index * 1e8 }));
}

it('checks the progress of keys and shards in n log n', () => {
  const check = (history: Operation[]) => expect(checkProgress(history, 3000).valid).toBe(false);
  expect(growthOf(deadKeysOf, check)).toBeLessThan(maxGrowth);
});

it.each<[string, (faults: FaultRecord[]) => unknown]>([
  ['the quorum of one fault', (faults) => describeQuorum(faults, 10)],
  [
    'the faults of many anomalies',
    (faults) =>
      faultsAt(
        faults,
        faults.map(({ startTime }) => startTime),
      ),
  ],
])('finds %s in n log n', (_, find) => {
  expect(growthOf((rounds) => extractFaults(historyOf(rounds)), find)).toBeLessThan(maxGrowth);
});
