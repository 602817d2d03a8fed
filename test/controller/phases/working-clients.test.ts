import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { checkRecovery } from '../../../src/checker/health/recovery.ts';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { CrashMonitor } from '../../../src/controller/monitors/crash-monitor.ts';
import { awaitRecovery, requireWorkingClients } from '../../../src/controller/phases/recovery.ts';
import { RunCounters } from '../../../src/controller/run-counters.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';
import type { Completion, Invocation } from '../../../src/system/tested-node.ts';
import { queue } from '../../../src/workload/catalog/queue.ts';
import { finishWorkload } from '../../../src/workload/final-reads.ts';
import type { WorkloadRun } from '../../../src/workload/workload.ts';

/** None of these nodes crashes. */
const crashes = new CrashMonitor({
  nodes: ['n1', 'n2'],
  system: {},
  startCount: () => 1,
  onCrash: () => undefined,
} as unknown as Cluster);

/**
 * Checks the clients of two healthy nodes. The second node returns these responses, one per
 * attempt.
 */
async function checkTwoNodes(respond: (attempt: number) => Completion): Promise<void> {
  const clock = virtualClock();
  const cluster = { nodes: ['n1', 'n2'], clock, timeScale: 1, system: {} } as unknown as Cluster;
  const workload = { probe: () => ({ f: 'write', key: 'k1', value: 1 }) } as unknown as WorkloadRun;
  let attempts = 0;
  const perform = async (node: string): Promise<Completion> => (node === 'n1' ? { type: 'ok' } : respond(++attempts));
  await clock.drive(
    requireWorkingClients(cluster, workload, perform, { isExpired: () => clock.nowNs() > 5e9 }, crashes),
  );
}

it('waits until each node has completed an operation', async () => {
  const error = { code: 'starting', message: 'not yet' };
  await expect(
    checkTwoNodes((attempt) => (attempt < 5 ? { type: 'fail', error } : { type: 'ok' })),
  ).resolves.toBeUndefined();
});

it('names the node on which no operation succeeds, with its last error', async () => {
  const error = { code: 'READONLY', message: "You can't write against a read only replica." };
  await expect(checkTwoNodes(() => ({ type: 'info', error }))).rejects.toMatchObject({
    code: 'no-operation-succeeds',
    message: expect.stringMatching(/^no operation succeeded on n2 .*read only replica.*READONLY/),
  });
});

it('keeps the last error of a client for the status line, while its next call is in flight', () => {
  const tally = new RunCounters();
  tally.count({ type: 'info', process: 0, f: 'read', error: { code: 'client-error', message: 'status 401' } });
  tally.count({ type: 'invoke', process: 1, f: 'read' });
  expect(tally.lastError).toBe('status 401');
});

it.each([
  ['before the nodes could recover', [false, true]],
  ['at the end', [true, false]],
])('does not report a node failure if the network between the hosts was down %s', async (_, passes) => {
  const clock = virtualClock();
  const back = { from: 'n2', to: 'n1' };
  const cluster = {
    nodes: ['n1', 'n2'],
    hosts: [['n1'], ['n2']],
    clock,
    system: {},
    lastOutput: async () => '',
    partitions: { probe: async () => (passes.shift() ? [{ from: 'n1', to: 'n2' }, back] : [back]) },
    timeScale: 1,
  } as unknown as Cluster;
  const workload = { probe: () => ({ f: 'write', key: 'k1', value: 1 }) } as unknown as WorkloadRun;
  const perform = async (): Promise<Completion> => ({ type: 'info' });
  const recovery = awaitRecovery(cluster, workload, perform, () => undefined, {
    timeoutMs: 1000,
    deadline: { isExpired: () => clock.nowNs() > 1e9 },
    restoresMembership: false,
    crashes,
  });
  await expect(clock.drive(recovery)).rejects.toMatchObject({
    code: 'network-lost',
    message: expect.stringMatching(/: n1→n2$/),
  });
});

it('skips the final reads on nodes that did not recover', async () => {
  const clock = virtualClock();
  const cluster = {
    nodes: ['n1', 'n2', 'n3'],
    hosts: [['n1', 'n2', 'n3']],
    clock,
    system: {},
    lastOutput: async () => '',
    timeScale: 1,
  } as unknown as Cluster;
  const requests: string[] = [];
  const perform = async (node: string, { f }: Invocation): Promise<Completion> => {
    requests.push(node);
    return node === 'n2' ? { type: 'info' } : { type: 'ok', ...(f === 'dequeue' ? { value: null } : {}) };
  };
  const run = queue.start({ keyPrefix: '', nodes: cluster.nodes, clock, random: seededRandom(1), options: {} });
  const isOver = (): boolean => clock.nowNs() > 1e9;
  const request = { timeoutMs: 1000, deadline: { isExpired: isOver }, restoresMembership: false, crashes };
  const nodes = await clock.drive(awaitRecovery(cluster, run, perform, () => undefined, request));
  requests.length = 0;
  await clock.drive(finishWorkload(run, { nodes, clock }, perform, { isExpired: () => false }));
  expect(requests).toEqual(['n1', 'n3']);
});

it.each([
  ['declined', 'unknown', /^n1 declined every operation/],
  ['refused', false, /^n1 did not .*Refused\(reason, 'declined'\)/],
])('if a node fails every operation after the faults with %s, valid is %s', async (code, valid, message) => {
  const clock = virtualClock();
  const cluster = {
    nodes: ['n1'],
    hosts: [['n1']],
    clock,
    system: {},
    lastOutput: async () => '',
    timeScale: 1,
  } as unknown as Cluster;
  const workload = { probe: () => ({ f: 'write', key: 'k1', value: 1 }) } as unknown as WorkloadRun;
  const perform = async (): Promise<Completion> => ({ type: 'fail', error: { code, message: 'the seat is taken' } });
  const history: Operation[] = [];
  const request = {
    timeoutMs: 1000,
    deadline: { isExpired: () => clock.nowNs() > 1e9 },
    restoresMembership: false,
    crashes,
  };
  await clock.drive(
    awaitRecovery(cluster, workload, perform, (each) => history.push({ ...each, index: history.length }), request),
  );
  const result = checkRecovery(history);
  expect(result.valid).toBe(valid);
  expect(result.anomalies[0]?.sentence ?? result.reason).toMatch(message);
});
