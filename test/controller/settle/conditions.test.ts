// Each condition of liveness, against a scripted cluster with one defect. A defect that ends just
// before the timeout of 30 s is a near miss. `streak.test.ts` has the closing load.

import { describe, expect, it } from 'vitest';
import { deadlineAfter } from '../../../src/base/ports/clock.ts';
import { checkSettled } from '../../../src/checker/health/liveness.ts';
import type { ClientCall } from '../../../src/controller/monitors/call-monitor.ts';
import { GroupMonitors } from '../../../src/controller/monitors/group-monitors.ts';
import { staysStuck } from '../../../src/controller/phases/between-faults.ts';
import { leaderIsElected } from '../../../src/controller/phases/startup-checks.ts';
import type { Run } from '../../../src/controller/run-state.ts';
import { actionsWorkAgain } from '../../../src/controller/settle/actions.ts';
import { settleFinalChecks } from '../../../src/controller/settle/final-checks.ts';
import { nodesServe, replacementFailed } from '../../../src/controller/settle/nodes-serve.ts';
import { settleReads } from '../../../src/controller/settle/reads.ts';
import { replicaConditions } from '../../../src/controller/settle/replicas.ts';
import { settle } from '../../../src/controller/settle/settle.ts';
import { settleSubscriptions } from '../../../src/controller/settle/subscriptions.ts';
import { eventsOf } from '../../../src/history/events.ts';
import { importedTraits } from '../../../src/history/operation-traits.ts';
import { actionLogOf } from '../../../src/nemesis/actions/action-log.ts';
import type { NodeStatus } from '../../../src/system/node-status.ts';
import { Refused } from '../../../src/system/tested-node.ts';
import { fakeRun, recordRecovery } from './fake-run.ts';

const nodes = ['n1', 'n2'];
const voters = nodes.map((id) => ({ id, role: 'voter' }));
const healthy = { term: 1, commitIndex: 9, applied: { index: 9, digest: 'a' }, members: voters };

/** How the cluster differs from a healthy one, which n1 leads. */
interface Defect {
  readonly statusOfN2?: Partial<NodeStatus>;
  readonly failsOnN2?: 'read' | 'write';
  readonly hasNoLeader?: true;
  readonly lacksVoter?: true;
  readonly stallsWrites?: true;
  readonly acknowledgesNothing?: true;
  readonly lacksValue?: true;
  readonly withholdsEvent?: true;
  readonly violations?: readonly string[];
  readonly actionError?: Error;
}

/** Returns a run whose cluster has the `defect` for the first `seconds`. */
function runWith(defect: Defect, seconds: number) {
  const now = (): Defect => (clock.nowNs() < seconds * 1e9 ? defect : {});
  const status = async ({ name }: { name: string }) => {
    const members = now().lacksVoter ? voters.slice(0, 1) : voters;
    const isLeader = name === 'n1' && !now().hasNoLeader;
    return { isLeader, ...healthy, members, ...(name === 'n2' && now().statusOfN2) };
  };
  const act = () => (now().actionError ? Promise.reject(now().actionError) : Promise.resolve());
  const system = {
    status,
    finalChecks: { empty: async () => now().violations ?? [] },
    actions: { snapshot: act, transferLeadership: act, changeMembers: act },
  };

  let listener = (_: Partial<ClientCall>) => {};
  const perform = async (node: string, { f }: { f: string }) => {
    const isFailure = node === 'n2' && f === now().failsOnN2;
    const completion = isFailure ? { type: 'info', error: { code: 'timeout', message: 'timed out' } } : { type: 'ok' };
    const outcome = isFailure ? 'failed' : 'succeeded';
    listener({ node, f, keys: [], beginNs: clock.nowNs(), outcome, completion } as unknown as ClientCall);
    return completion;
  };
  const subscription = () => ({
    client: 0,
    node: 'n2',
    read: { f: 'events' },
    markers: { k1: () => ({ f: 'write' }) },
    remaining: now().withholdsEvent ? 1 : 0,
    description: 'a watch',
    idleMs: 0,
  });

  let writeCount = 0;
  const plan = { nodes: nodes.map((name) => ({ name })) };
  const { run, clock, history } = fakeRun(
    {
      options: {
        backend: 'sim',
        recoveryTimeoutMs: 30_000,
        system: { module: null, convergenceMs: 30_000, dependencies: [] },
      },
      traits: importedTraits,
      ending: { kind: 'whole' },
      recoveredNodes: nodes,
      damagedNodes: new Set(),
      workloadDefinition: { converges: defect.lacksValue },
      workload: {
        probe: () => ({ f: 'write' }),
        finalReads: () => nodes.map((node) => ({ node, invocation: { f: 'read' } })),
        lag: () => ({ missing: now().lacksValue ? 1 : 0 }),
        subscriptions: () => [subscription()],
      },
      perform,
      recoveryDeadline: () => deadlineAfter(clock, 30_000),
      calls: {
        mayBeSlow: () => false,
        subscribe: (subscriber: typeof listener) => {
          listener = subscriber;
          return () => {};
        },
      },
      clients: {
        resume: () => (writeCount += now().acknowledgesNothing ? 0 : 1),
        stop: async () => {},
        restrict: () => {},
      },
      writes: { acknowledgedWrites: () => writeCount, areStalled: () => now().stallsWrites === true },
    },
    { system, plan },
  );
  Object.assign(run, { groupMonitors: new GroupMonitors(run) });
  const { replicas, members } = run.groupMonitors.of('');
  for (const node of nodes) {
    replicas.nodes.add(node);
    members.nodes.add(node);
  }
  Object.assign(run.machine, { wasOverloaded: true });
  return { run, clock, history };
}

type Wait = (run: Run) => Promise<unknown>;

const recover: Wait = (run) => settle(run, [nodesServe(run, 'faults', undefined)]);
const compare: Wait = (run) => settle(run, replicaConditions(run, nodes));
const betweenFaults: Wait = (run) => staysStuck(run, false);

/** Repeats an action that has worked `count` times. */
function repeat(action: 'snapshot' | 'transfer' | 'change', count = 2): Wait {
  return (run) => {
    const log = actionLogOf(run.cluster);
    if (action === 'snapshot') {
      log.calls.set(action, Array(count).fill({ node: 'n1', role: 'leader', hasSucceeded: true }));
    } else if (action === 'change') {
      log.changes.push({ hasLearners: false, hasSucceeded: true });
    }
    log.transferredGroup = action === 'transfer' ? '' : undefined;
    return settle(run, actionsWorkAgain(run));
  };
}

const busy = { actionError: new Error('busy') };

describe.each<[string, string, Wait, Defect]>([
  ['first-leader', 'no node leads', (run) => settle(run, [leaderIsElected(run)]), { hasNoLeader: true }],
  ['nodes-serve', 'a node serves no client', recover, { failsOnN2: 'write' }],
  ['nodes-serve', 'a node is no voter', recover, { lacksVoter: true }],
  ['final-reads', 'a final read fails', settleReads, { failsOnN2: 'read' }],
  ['convergence', 'the final reads lack a value', settleReads, { lacksValue: true }],
  ['commit-indexes', 'a node lacks a commit', compare, { statusOfN2: { commitIndex: 8 } }],
  ['commit-indexes', 'a node lacks a commit between faults', betweenFaults, { statusOfN2: { commitIndex: 8 } }],
  ['digests', 'a node has not applied an entry', compare, { statusOfN2: { applied: { index: 8, digest: 'b' } } }],
  ['members', 'a node reports other members', compare, { statusOfN2: { members: voters.slice(1) } }],
  [
    'members',
    'a node reports other members between faults',
    betweenFaults,
    { statusOfN2: { members: voters.slice(1) } },
  ],
  ['writes', 'writes stall between faults', betweenFaults, { stallsWrites: true }],
  ['final-checks', 'a final check fails', settleFinalChecks, { violations: ['mail'] }],
  ['subscriptions', 'a watch is silent', settleSubscriptions, { withholdsEvent: true }],
  ['action', 'a snapshot fails', repeat('snapshot'), busy],
  ['action', 'a transfer fails', repeat('transfer'), busy],
  ['action', 'a change of members fails', repeat('change'), busy],
])('%s: if %s', (condition, _, wait, defect) => {
  async function findUnmet(seconds: number): Promise<string[]> {
    const { run, clock, history } = runWith(defect, seconds);
    await clock.drive(wait(run));
    return eventsOf(history, 'settle')
      .filter(({ value }) => value.outcome !== 'settled' || value.doubt !== undefined)
      .map(({ value }) => `${value.condition} is ${value.outcome}`);
  }

  it('for good, the cluster is stuck', async () =>
    expect(await findUnmet(Infinity)).toEqual([`${condition} is stuck`]));
  it('for 29 s, it settles', async () => expect(await findUnmet(29)).toEqual([]));
});

it.each([
  ['crash-loop', false],
  ['stable', true],
] as const)('if n2 serves a client, and then its state is %s, valid is %s', async (state, valid) => {
  const { run, clock, history } = runWith({}, 0);
  run.crashes.track = (node) => async () => (node === 'n2' ? state : 'stable');
  await clock.drive(recover(run));
  expect(checkSettled('recovery', history).valid).toBe(valid);
});

it('gives no verdict if a node could not be replaced', async () => {
  const { run, clock, history } = runWith({}, 0);
  recordRecovery(run);
  await clock.drive(settle(run, [replacementFailed({ node: 'n2', reason: 'it did not join' })]));
  expect(checkSettled('recovery', history).valid).toBe('unknown');
});

it.each<[string, boolean | 'unknown', Wait, Defect]>([
  ['is declined', true, repeat('snapshot'), { actionError: new Refused('cooling down', 'declined') }],
  ['has worked only once', true, repeat('snapshot', 1), busy],
  ['had no write to work on', 'unknown', repeat('snapshot'), { ...busy, acknowledgesNothing: true }],
  [
    'had no write, because writes stall',
    false,
    repeat('snapshot'),
    { ...busy, acknowledgesNothing: true, stallsWrites: true },
  ],
  ['had no write, but needs none', false, repeat('transfer'), { ...busy, acknowledgesNothing: true }],
])('if a failing action %s, valid is %s', async (_, valid, wait, defect) => {
  const { run, clock, history } = runWith(defect, Infinity);
  recordRecovery(run);
  await clock.drive(wait(run));
  expect(checkSettled('recovery', history).valid).toBe(valid);
});
