import { deadlineAfter } from '../../../src/base/ports/clock.ts';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { Groups } from '../../../src/cluster/groups.ts';
import { CrashMonitor } from '../../../src/controller/monitors/crash-monitor.ts';
import type { Run } from '../../../src/controller/run-state.ts';
import { recordEvent } from '../../../src/history/events.ts';
import type { NewOperation, Operation } from '../../../src/history/operation.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';

/** As much of a run as `settle` needs: two nodes without a status, which never crash. */
export function fakeRun(changes: object = {}, clusterChanges: object = {}) {
  const clock = virtualClock();
  const nodes = ['n1', 'n2'];
  const cluster = {
    nodes,
    hosts: [nodes],
    clock,
    timeScale: 1,
    system: {},
    backend: 'docker',
    inspector: null,
    startCount: () => 1,
    readiness: { problemOf: () => null },
    onCrash: () => {},
    lastOutput: async () => '',
    ...clusterChanges,
  } as unknown as Cluster;

  const groups = new Groups(cluster, cluster.nodes);
  Object.assign(cluster, { groups, view: groups.focused });

  const history: Operation[] = [];
  const machine = { lostMs: 0, deadline: (timeoutMs: number) => deadlineAfter(clock, timeoutMs) };
  const run = {
    cluster,
    machine,
    context: {},
    options: { recoveryTimeoutMs: 1000 },
    interrupt: { requested: false },
    crashes: new CrashMonitor(cluster),
    faults: { track: () => () => false, affects: () => false, unconfirmed: new Set() },
    rethrowWorkloadFailure: async () => {},
    requiredNodes: nodes,
    workload: { probe: () => ({ f: 'write', key: 'k1', value: 1 }) },
    record: (operation: NewOperation) => history.push({ ...operation, index: history.length, time: clock.nowNs() }),
    ...changes,
  } as unknown as Run;
  return { run, clock, history, machine };
}

/** Records that the nodes serve clients again, without which `recovery` has no verdict. */
export function recordRecovery({ record }: Run): void {
  const wait = { condition: 'nodes-serve', timeoutMs: 0, durationNs: 0, gaps: [] };
  recordEvent(record, 'settle', { ...wait, check: 'recovery', outcome: 'settled' });
}
