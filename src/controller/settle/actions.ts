// The end of the closing phase: the operator's actions that have worked in this run must work
// again. An action may get a stuck node going, and so hide a bug. To limit that risk:
//
// - The actions run only after the closing phase's client load has tested the cluster.
// - The leadership transfer runs last.
// - If an action fails all its attempts, the remaining actions are skipped.
//
// A run may end with a restart of all nodes, which reveals whether their files are intact. A
// snapshot or a membership change could replace damaged files first. So if that restart follows,
// these actions are repeated only if their latest call has failed.

import { formatElapsed, plural } from '../../base/format.ts';
import { sleep } from '../../base/ports/clock.ts';
import { minFailures } from '../../checker/health/liveness.ts';
import { servingNodes } from '../../cluster/cluster.ts';
import { restoreMembership, wasDeclined } from '../../cluster/membership.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import { episodesOf } from '../../history/events.ts';
import { type ActionCall, actionLogOf } from '../../nemesis/actions/action-log.ts';
import { callAction } from '../../nemesis/actions/call.ts';
import { changeInTurn } from '../../nemesis/faults/membership.ts';
import { transferTo } from '../../nemesis/faults/transfer.ts';
import type { Run } from '../run-state.ts';
import { requireWorkingHarness } from './harness.ts';
import type { Condition, Poll } from './settle.ts';
import { doublingPauseMs } from './timeouts.ts';

interface Failure {
  readonly error: string;
  /** Whether a correct system may also fail in this way. If so, the failure is only a warning. */
  readonly isExcused: boolean;
  /** Set if every call that failed ran into its timeout. */
  readonly hasTimedOut?: boolean;
}

interface DueAction {
  readonly name: string;
  /** False if the action has succeeded only once, and so may work only once by design. */
  readonly isRepeatable: boolean;
  /** Set if the action may have nothing to do without new writes, as a snapshot may. */
  readonly needsWrites?: true;
  /** The group whose leader `attempt` gets. By default, that of all serving nodes. */
  readonly group?: string;
  /** Resolves to null on success. `turn` counts the earlier attempts. */
  attempt(leader: string | null, turn: number): Promise<Failure | null>;
}

const noWritesDoubt =
  "no write gave it anything to do: raise --rate, or have it throw `new Refused(reason, 'declined')` then";

const ballastDoubt =
  "it only timed out, and may just need longer for the ballast that the sweep has stored: raise the system's failoverMs";

/** Whether the run has made the data larger than it was when its actions worked. */
function hasBallast({ history }: Run): boolean {
  return episodesOf(history).some(({ episode }) => episode.steps.some(({ kind }) => kind === 'ballast'));
}

/** Returns a condition for each action to repeat, in the order in which they must run. */
export function actionsWorkAgain(run: Run): Condition[] {
  const { calls, changes, transferredGroup } = actionLogOf(run.cluster);
  const restartFollows = run.options.finalRestart === 'all';

  const due = [...calls]
    .filter(([, ofAction]) => ofAction.some(({ hasSucceeded }) => hasSucceeded))
    .filter(([, ofAction]) => !restartFollows || endsWithFailure(ofAction))
    .map(([name, ofAction]) => nodeAction(run, name, ofAction));
  const change = changes.find(({ hasSucceeded }) => hasSucceeded);
  if (change !== undefined && !(restartFollows && changes.at(-1)!.hasSucceeded)) {
    due.push(membershipChange(run, change.hasLearners));
  }
  const group = run.cluster.groups.all.find(({ name, members }) => name === transferredGroup && members.length > 1);
  return (group ? [...due, transfer(run, group.name)] : due).map((action) => worksAgain(run, action));
}

/**
 * Whether the action's latest call on some node has failed. Calls count only in a role, leader or
 * follower, in which the action has ever succeeded.
 */
function endsWithFailure(calls: readonly ActionCall[]): boolean {
  const roles = new Set(calls.filter(({ hasSucceeded }) => hasSucceeded).map(({ role }) => role));
  const latest = new Map(calls.filter(({ role }) => roles.has(role)).map((call) => [call.node, call.hasSucceeded]));
  return [...latest.values()].includes(false);
}

function worksAgain(
  run: Run,
  { name, isRepeatable, needsWrites, group = wholeCluster, attempt }: DueAction,
): Condition {
  const { cluster, clients, writes, options } = run;
  let start: { readonly timeNs: number; readonly writeCount: number } | undefined;
  let attempts = 0;

  const poll: Condition['poll'] = async (deadline) => {
    start ??= { timeNs: cluster.clock.nowNs(), writeCount: writes.acknowledgedWrites() };
    attempts++;
    run.context.onWait?.(`the action ${name} to succeed again`);
    const isLate = deadline.isExpired();
    const failure = await attempt(await cluster.groups.view(group).leader(), attempts - 1);
    if (failure === null) {
      return { gaps: [], summary: `${name} worked again` };
    }

    const { error } = failure;
    const elapsed = formatElapsed(cluster.clock.nowNs() - start.timeNs);
    const summary = `the action ${name} still failed after ${plural(attempts, 'attempt')} in ${elapsed} without faults`;
    const sentence = `Although it had worked earlier, ${summary}. The last error: ${error}.`;
    const failed: Poll = { gaps: [{ sentence, details: { action: name, error } }], summary };
    if (run.interrupt.requested || run.hasWorkloadFailed || run.crashes.exitedNodes.length > 0) {
      await requireWorkingHarness(run);
      return { ...failed, isLast: true, doubt: 'the closing phase was cut short' };
    }
    if (attempts >= minFailures && (failure.isExcused || !isRepeatable)) {
      const warning = `the action ${name} did not work in the closing phase, which may be normal: ${error}`;
      return { gaps: [], warnings: [{ topic: `action ${name}`, sentence: warning }] };
    }
    if (attempts < minFailures || !isLate) {
      return failed;
    }

    await requireWorkingHarness(run);
    if (failure.hasTimedOut && hasBallast(run)) {
      return { gaps: [], doubt: `${summary}, but ${ballastDoubt}` };
    }
    // Missing writes leave no doubt if they are missing because the cluster is stalled.
    const mayBeIdle = needsWrites && writes.acknowledgedWrites() === start.writeCount && !writes.areStalled();
    return mayBeIdle ? { gaps: [], doubt: `${summary}, but ${noWritesDoubt}` } : { ...failed, isLast: true };
  };

  // Clients write between the attempts, so that the action has something to do.
  const pause = async (waitedMs: number): Promise<void> => {
    clients.resume({ nodes: servingNodes(cluster), eagerCount: 0 });
    await sleep(cluster.clock, doublingPauseMs(waitedMs));
    await clients.stop();
  };
  const timeoutMs = options.recoveryTimeoutMs;
  return { name: 'action', subject: name, check: 'recovery', timeoutMs, endsItself: true, poll, pause };
}

/**
 * Repeats a single-node action, such as a snapshot, on all nodes. It must succeed on at least one.
 * If it works on several nodes now, or worked on several followers earlier, it is evidently not
 * limited to one node. It must then succeed on every node where it worked before in the same role.
 */
function nodeAction({ cluster }: Run, name: string, calls: readonly ActionCall[]): DueAction {
  const successes = calls.filter(({ hasSucceeded }) => hasSucceeded);
  const followers = new Set(successes.filter(({ role }) => role === 'follower').map(({ node }) => node));
  const succeededOn = new Set<string>();
  const attempt = async (leader: string | null): Promise<Failure | null> => {
    const hasWorkedOn = (node: string): boolean =>
      successes.some((call) =>
        node === leader ? call.role === 'leader' : call.role === 'follower' && call.node === node,
      );
    const errors: string[] = [];
    const otherErrors: string[] = [];
    const refusals: string[] = [];
    let hasTimedOut = true;
    for (const node of servingNodes(cluster).filter((each) => !succeededOn.has(each))) {
      const failure = await callAction(name, node, cluster);
      if (failure === null) {
        succeededOn.add(node);
      } else if (failure.isDeclined) {
        refusals.push(`${node}: ${failure.message}`);
      } else {
        hasTimedOut &&= failure.hasTimedOut;
        (hasWorkedOn(node) ? errors : otherErrors).push(`${node}: ${failure.message}`);
      }
    }
    const [error] = errors;
    if (succeededOn.size === 0) {
      // Without a known leader, an error may come from a node that has merely changed its role.
      const isExcused = refusals.length > 0 && (error === undefined || leader === null);
      return { error: error ?? [...refusals, ...otherErrors].join('; '), isExcused, hasTimedOut };
    }
    const worksOnManyNodes = succeededOn.size > 1 || (leader !== null && followers.size > 1);
    return worksOnManyNodes && error !== undefined ? { error, isExcused: false, hasTimedOut } : null;
  };
  return { name, isRepeatable: successes.length > 1, needsWrites: true, attempt };
}

/** Demotes or removes a follower, whichever worked earlier, and makes it a voter again. */
function membershipChange(run: Run, demotes: boolean): DueAction {
  const { cluster, options } = run;
  const attempt = async (leader: string | null, turn: number): Promise<Failure | null> => {
    const follower = followerAt(servingNodes(cluster), leader, turn);
    const voters = servingNodes(cluster).filter((node) => node !== follower);
    const [change] = await changeInTurn(cluster, [{ voters, learners: demotes ? [follower] : [] }]);
    const restored = await restoreMembership(cluster, options.recoveryTimeoutMs / minFailures);
    if (change?.error !== undefined) {
      return { error: change.error, isExcused: change.isDeclined === true };
    }
    return restored.ok ? null : { error: restored.error.message, isExcused: wasDeclined(restored) };
  };
  return { name: 'changeMembers', isRepeatable: true, attempt };
}

/** Transfers the leadership. Any new leader will do, as the chosen node does not always win. */
function transfer({ cluster }: Run, group: string): DueAction {
  const view = cluster.groups.view(group);
  const attempt = async (leader: string | null, turn: number): Promise<Failure | null> => {
    const follower = followerAt(view.members, leader, turn);
    const { witness, error, isDeclined = false } = await transferTo(cluster, follower, view);
    // The witness is a node whose status confirms that the transfer has happened.
    if (witness !== null) {
      return null;
    }
    if (error !== null) {
      return { error, isExcused: isDeclined };
    }
    const current = await view.leader();
    return current !== null && current !== leader
      ? null
      : { error: 'no other node became the leader', isExcused: true };
  };
  return { name: 'transferLeadership', isRepeatable: true, group, attempt };
}

/** Picks another follower for each attempt, because a system may refuse a particular one. */
function followerAt(members: readonly string[], leader: string | null, turn: number): string {
  const followers = members.filter((node) => node !== leader);
  return followers[turn % followers.length]!;
}
