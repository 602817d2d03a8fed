// Settling and the monitors of statuses, against scripted groups on five nodes.

import { describe, expect, it } from 'vitest';
import type { UsageError } from '../../../src/base/errors.ts';
import { sleep } from '../../../src/base/ports/clock.ts';
import { checkSettled } from '../../../src/checker/health/liveness.ts';
import { checkReplicas } from '../../../src/checker/health/replicas.ts';
import { GroupMonitors } from '../../../src/controller/monitors/group-monitors.ts';
import { GroupRecorder } from '../../../src/controller/monitors/group-recorder.ts';
import { watchRoles } from '../../../src/controller/monitors/role-monitor.ts';
import { staysStuck } from '../../../src/controller/phases/between-faults.ts';
import { leaderIsElected } from '../../../src/controller/phases/startup-checks.ts';
import type { Run } from '../../../src/controller/run-state.ts';
import { groupConditions } from '../../../src/controller/settle/groups-serve.ts';
import { replicaConditions } from '../../../src/controller/settle/replicas.ts';
import { settle } from '../../../src/controller/settle/settle.ts';
import { eventsOf } from '../../../src/history/events.ts';
import { importedTraits } from '../../../src/history/operation-traits.ts';
import type { GroupStatus } from '../../../src/system/node-status.ts';
import { fakeRun, recordRecovery } from './fake-run.ts';

const nodes = ['n1', 'n2', 'n3', 'n4', 'n5'];

/** How a machine's state in a group differs from a healthy one. Null if it is not in the group. */
type Script = (group: string, machine: string, seconds: number) => GroupStatus | null | false;

interface Setup {
  readonly groupCount?: number;
  readonly system?: object;
  readonly deadKey?: string;
}

/** The key k0 is in the group g0, and so on. The coordinator is the group `etcd`. */
function scripted(script: Script = () => false, { groupCount = 3, system, deadKey }: Setup = {}) {
  const counts = { statuses: 0, digests: 0 };
  const names = Array.from({ length: groupCount }, (_, index) => `g${index}`);
  const stateOf = (group: string, machine: string) => {
    const change = script(group, machine, clock.nowNs() / 1e9);
    const applied = async () => ({ index: 9, digest: `${counts.digests++ >= 0 && group}` });
    const holds = (key: string) => key === group.replace('g', 'k');
    return change === null
      ? null
      : { isLeader: machine.endsWith('1'), term: 2, commitIndex: 9, applied, holds, ...change };
  };
  const status = async ({ name }: { name: string }) => {
    counts.statuses++;
    await sleep(clock, Number(name.at(-1)));
    const states = names.map((group) => [group, stateOf(group, name)]);
    return { groups: Object.fromEntries(states.filter(([, state]) => state !== null)) };
  };
  const etcd = { instances: 3, status: async ({ name }: { name: string }) => stateOf('etcd', name) };
  const perform = async (_: string, { key }: { key: string }) => {
    await sleep(clock, 1);
    return key === deadKey ? { type: 'info', error: { code: 'timeout', message: 'timed out' } } : { type: 'ok' };
  };
  const keyProbes = {
    safeKeys: () => names.map((name) => name.replace('g', 'k')),
    probe: (key: string) => ({ f: 'write', key }),
  };

  const { run, clock, history } = fakeRun(
    {
      options: { recoveryTimeoutMs: 30_000, nemeses: [], system: { module: null, options: {} } },
      recoveredNodes: nodes,
      damagedNodes: new Set(),
      traits: importedTraits,
      workload: { keyProbes },
      perform,
      clients: { restrict: () => {} },
      writes: { areStalled: () => false },
    },
    { nodes, system: { name: 'scripted', status, dependencies: { etcd }, ...system } },
  );
  Object.assign(run, {
    groupMonitors: new GroupMonitors(run),
    groupRecorder: new GroupRecorder(run.cluster.groups, run.record),
  });

  /** Performs `wait` while the monitors run, and returns the sentences of all anomalies. */
  const watch = async (wait: (run: Run) => Promise<unknown>) => {
    const stop = watchRoles(run);
    recordRecovery(run);
    await clock.drive(
      sleep(clock, 1000)
        .then(() => wait(run))
        .then(stop),
    );
    const anomalies = [...checkSettled('recovery', history).anomalies, ...(checkReplicas(history)?.anomalies ?? [])];
    const violations = eventsOf(history, 'broken-rule').map(({ value }) => `${value.rule}: ${value.sentence}`);
    return [...anomalies.map(({ sentence }) => sentence), ...violations];
  };
  return { run, clock, history, counts, watch };
}

const recover = (run: Run) => settle(run, [...groupConditions(run), ...replicaConditions(run, nodes)]);
const idle = (run: Run) => sleep(run.cluster.clock, 9000);
const otherMembers = nodes.slice(0, 2).map((id) => ({ id, role: 'voter' }));

describe.each([
  ['g1', 'n2'],
  ['etcd', 'etcd-2'],
])('in group %s', (broken, member) => {
  const ofMember =
    (change: GroupStatus): Script =>
    (group, machine) =>
      group === broken && machine === member && change;
  const defects: [string, Script, string][] = [
    ['has no leader', (group) => group === broken && { isLeader: false }, 'no member was the leader'],
    ['lacks a commit', ofMember({ commitIndex: 8 }), `${member} responded, but did not catch up`],
    ['has not applied an entry', ofMember({ applied: { index: 8, digest: 'x' } }), 'applied indexes still differed'],
    ['has another digest', ofMember({ applied: { index: 9, digest: 'x' } }), 'have diverged'],
    ['has two leaders in a term', ofMember({ isLeader: true }), 'two-leaders: '],
    [
      'disagrees on its members',
      (group, machine) =>
        group === broken && { members: machine === member ? otherMembers.slice(1) : [{ id: 'x', role: 'voter' }] },
      'members-differ: ',
    ],
  ];

  it.each(defects)('a replica set that %s is named', async (_, script, expected) => {
    const [first] = await scripted(script).watch((run) => idle(run).then(() => recover(run)));
    expect(first).toContain(expected);
    expect(first).toMatch(new RegExp(`group ${broken}\\b`, 'i'));
  });

  it.each(defects.slice(0, 3))('one that %s for 29 s settles', async (_, script) => {
    const passing: Script = (group, machine, seconds) => seconds < 29 && script(group, machine, seconds);
    const { watch, clock } = scripted(passing);
    expect(await watch(recover)).toEqual([]);
    expect(clock.nowNs()).toBeGreaterThan(29e9);
  });

  it.each(defects.slice(0, 2))(
    'one that %s ends the faults, although the group in focus is well',
    async (_, script) => {
      const { run, watch } = scripted(script);
      run.cluster.groups.focus('g0');
      await watch(() => staysStuck(run, true));
      expect(run.isStuck).toBe(true);
    },
  );

  it('a missing first leader is named', async () => {
    const { run, clock, history } = scripted(defects[0]![1]);
    Object.assign(run.machine, { wasOverloaded: true });
    await clock.drive(settle(run, [leaderIsElected(run)]));
    expect(checkSettled('startup', history).reason).toContain(`no leader was elected in group ${broken} within`);
  });
});

it('names a group that has a leader, but serves no write', async () => {
  const sentences = await scripted(undefined, { deadKey: 'k2' }).watch(recover);
  expect(sentences).toEqual([expect.stringContaining('no write of k2 in group g2 succeeded')]);
});

it('warns of a group that holds no key of the workload', async () => {
  const { watch, history } = scripted((group) => group === 'g2' && { holds: () => false });
  expect(await watch(recover)).toEqual([]);
  expect(JSON.stringify(history)).toContain('no write was aimed at group g2');
});

it('starts and recovers if no group has a leader by design', async () => {
  const { run, clock, watch } = scripted((group) => group !== 'etcd' && ({ isLeader: undefined } as never));
  expect(await clock.drive(run.cluster.groups.awaitFirstLeaders(run.machine.deadline(1000)))).toBe(true);
  expect(await watch(recover)).toEqual([]);
});

describe("Raft's own rules", () => {
  const falling: Script = (group, machine, seconds) => group === 'g1' && machine === 'n2' && seconds > 3 && { term: 1 };

  it('apply to each group of a Raft', async () => {
    const sentences = await scripted(falling, { system: { isRaft: true } }).watch(idle);
    expect(sentences).toEqual(['current-term: In group g1, the term of n2 falls from 2 to 1 without a restart']);
  });

  it('are only a warning in another system', async () => {
    const { watch, history } = scripted(falling);
    expect(await watch(idle)).toEqual([]);
    expect(eventsOf(history, 'not-tried').flatMap(({ value }) => value)).toMatchObject([{ topic: 'undeclared-raft' }]);
  });
});

it.each<[string, Script]>([
  ['appears', (group, _, seconds) => (group === 'g1' && seconds < 3 ? null : false)],
  ['vanishes without a leader', (group, _, seconds) => group === 'g1' && (seconds < 3 ? { isLeader: false } : null)],
  [
    'moves off a node that is behind',
    (group, machine, seconds) => group === 'g1' && machine === 'n2' && (seconds < 3 ? { commitIndex: 1 } : null),
  ],
  [
    'has removed a node that still reports it',
    (group, machine, seconds) =>
      group === 'g1' && (machine === 'n3' ? { commitIndex: 1 } : seconds > 3 && { members: otherMembers }),
  ],
  [
    'returns to a node with an empty log',
    (group, machine, seconds) =>
      group === 'g1' &&
      machine === 'n2' &&
      seconds > 2 &&
      seconds < 7 &&
      (seconds < 4 ? null : { term: 1, commitIndex: 1 }),
  ],
  [
    'is created anew, with another leader and other data',
    (group, machine, seconds) =>
      group === 'g1' &&
      seconds > 3 &&
      (seconds < 4 ? null : { isLeader: machine === 'n2', applied: { index: 9, digest: 'x' } }),
  ],
])('a group that %s raises no alarm', async (_, script) => {
  const { watch, history } = scripted(script, { system: { isRaft: true } });
  expect(
    await watch((run) =>
      recover(run)
        .then(() => idle(run))
        .then(() => recover(run)),
    ),
  ).toEqual([]);
  expect(checkSettled('recovery', history).valid).toBe(true);
  const changes = eventsOf(history, 'group').filter(({ value }) => value.name === 'g1');
  expect(changes.at(-1)!.time).toBeGreaterThan(2e9);
});

it('100 groups cost no more requests than one', async () => {
  const countsOf = async (groupCount: number) => {
    const { watch, counts } = scripted(undefined, { groupCount });
    let digestsUnderLoad = 0;
    const sentences = await watch(async (run) => {
      digestsUnderLoad = counts.digests;
      await staysStuck(run, false);
      await settle(run, [groupConditions(run)[0]!, ...replicaConditions(run, nodes)]);
    });
    expect(sentences).toEqual([]);
    return { statuses: counts.statuses, digestsUnderLoad };
  };
  expect(await countsOf(100)).toEqual(await countsOf(1));
});

describe('a malformed status is refused', () => {
  async function errorsOf(system: object): Promise<UsageError[]> {
    const { run, clock } = scripted(undefined, { system });
    const { groups } = run.cluster;
    const errors: UsageError[] = [];
    groups.onMalformed = (error) => errors.push(error);
    await clock.drive(groups.awaitFirstLeaders({ isExpired: () => true }));
    groups.get('a').holds?.('k1');
    return errors;
  }
  const inGroup = (state: object) => ({ groups: { a: { isLeader: true, ...state } } });

  it.each<[string, object]>([
    ['has `isLeader` and `term` beside `groups`', { ...inGroup({}), isLeader: true, term: 1, boot: 1 }],
    ['has ["a"] as `groups`', { groups: ['a'] }],
    ['has null as the state of the group a', { groups: { a: null } }],
    ['has "yes" as `isLeader` of the group a', inGroup({ isLeader: 'yes' })],
    ['has 0 as `quorum` of the group a', inGroup({ quorum: 0 })],
    ['has 1.5 as `quorum` of the group a', inGroup({ quorum: 1.5 })],
    ['has 6 as `quorum` of the group a', inGroup({ quorum: 6 })],
    ['has ["k1"] as `holds` of the group a', inGroup({ holds: ['k1'] })],
    ['failed on the key k1: it returned a promise', inGroup({ holds: async () => true })],
    ['failed on the key k1: it returned 1', inGroup({ holds: () => 1 })],
    ['failed on the key k1: Unexpected token', inGroup({ holds: JSON.parse })],
    ['has a group with an empty name', { groups: { '': {} } }],
    ['has a group with the name of the coordinator etcd', { groups: { etcd: {} } }],
  ])('if it %s', async (problem, status) => {
    const [error] = await errorsOf({ status: async () => status });
    expect(error).toMatchObject({ message: expect.stringContaining(problem), remedy: expect.any(String) });
  });

  it.each<[string, object]>([
    ['a coordinator is one group', { dependencies: { etcd: { status: async () => inGroup({}) } } }],
    ['`raftLibrary` stands for one Raft group', { raftLibrary: true }],
  ])('if it has groups, although %s', async (problem, system) => {
    expect((await errorsOf(system))[0]?.message).toContain(problem);
  });
});
