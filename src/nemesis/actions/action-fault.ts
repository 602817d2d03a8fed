// Runs one of the operator's actions, such as a compaction, in one of three ways:
//
// - Without a fault.
// - As a *rehearsal*, which records the file operations and log lines that the action causes.
// - With a strike at such an event.
//
// `checker/health/actions.ts` reads the `observed` field of the resulting evidence.
//
// Rehearsals teach the nemesis where later strikes can aim. `pointsOf` holds what has been learned
// about an action, separately for running it on a leader and on a follower.

import * as v from 'valibot';
import { present } from '../../base/assert.ts';
import { shortenError } from '../../base/error-text.ts';
import { nowMs, sleep } from '../../base/ports/clock.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { nodeActionsOf } from '../../system/actions.ts';
import { waitForBreakpoint } from '../breakpoint-wait.ts';
import { disk } from '../faults/disk.ts';
import { kill } from '../faults/kill.ts';
import { pause } from '../faults/pause.ts';
import { power } from '../faults/power.ts';
import type { Evidence, Fault, TargetOf } from '../nemesis.ts';
import { nodeList, nodeOf } from '../targets.ts';
import { actionLogOf } from './action-log.ts';
import { innerFaults, isCrash, pointsOf, roles } from './action-points.ts';
import { callAction } from './call.ts';

export function targetSchema(cluster: Cluster) {
  const node = nodeOf(cluster);
  const breakpoint = { when: v.picklist(['before', 'after']), event: v.string(), nth: v.optional(v.number()) };
  return v.object({
    action: v.picklist([...nodeActionsOf(cluster.system).keys()]),
    node,
    role: v.picklist(roles),
    /** In a rehearsal, the nodes whose events are recorded. */
    recorded: v.optional(nodeList(cluster)),
    strike: v.optional(v.object({ fault: v.picklist(innerFaults), node, ...breakpoint })),
  });
}

export type ActionTarget = TargetOf<typeof targetSchema>;
/** A fault in the middle of an action, injected when a node reaches a breakpoint. */
type Strike = NonNullable<ActionTarget['strike']>;

/** How long a rehearsal records before the action, to learn which events occur without it. */
const baselineMs = 400;
/** How long events are still watched after an action's response, since its work may continue. */
const followUpMs = 700;
const maxSubjectChars = 50;

export function createActionFault(target: ActionTarget, cluster: Cluster): Fault {
  return target.strike === undefined ? plainAction(target, cluster) : interruptedAction(target, target.strike, cluster);
}

/** Resolves to the action's error, or to null if it succeeds. */
async function runAction({ action, node, role }: ActionTarget, cluster: Cluster): Promise<string | null> {
  const failure = await callAction(action, node, cluster);
  actionLogOf(cluster)
    .calls.getOrInsert(action, [])
    .push({ node, role, hasSucceeded: failure === null });
  return failure?.message ?? null;
}

function evidenceOf({ action, node }: ActionTarget, error: string | null): Evidence {
  const outcome = error === null ? 'succeeded' : `failed: ${error}`;
  return { evidence: [`${node}: ${action} ${outcome}`], effective: error === null, observed: { error } };
}

/** Creates a `Fault` that only runs or rehearses the action, without a strike. */
function plainAction(target: ActionTarget, cluster: Cluster): Fault {
  const description = `${target.action} on ${target.node}`;
  return {
    description,
    title: `run the operator action "${target.action}" on ${target.node}`,
    effects: [{ kind: 'custom', nodes: [target.node] }],
    action: { name: target.action, node: target.node },
    leavesQuorum: true,
    hit: [],
    inject: async () => {
      const error = await (target.recorded === undefined ? runAction : rehearse)(target, cluster);
      pointsOf(cluster, target.action).recordOutcome(target.role, error === null);
      return evidenceOf(target, error);
    },
    heal: async () => ({ evidence: [], effective: false, observed: {} }),
  };
}

async function rehearse(target: ActionTarget, cluster: Cluster): Promise<string | null> {
  const { action, recorded = [] } = target;
  const breakpoints = present(cluster.breakpoints, 'the cluster has breakpoints');
  const watches = await Promise.all(recorded.map((node) => breakpoints.record(node)));
  const takeAfter = async (delayMs: number) => {
    await sleep(cluster.clock, delayMs * cluster.timeScale);
    return Promise.all(watches.map((watch) => watch.take()));
  };

  const before = await takeAfter(baselineMs);
  const error = await runAction(target, cluster);
  const during = await takeAfter(error === null ? followUpMs : 0);
  await Promise.all(watches.map((watch) => watch.end()));

  if (error === null) {
    pointsOf(cluster, action).learn(
      target.role,
      watches.map((_, i) => ({ before: before[i]!, during: during[i]! })),
    );
  }
  return error;
}

/**
 * Creates a fault that runs the action and interrupts it at a breakpoint. If the node never reaches
 * the breakpoint, the strike is still injected after the action, because its start has already been
 * recorded in the history.
 */
function interruptedAction(target: ActionTarget, strike: Strike, cluster: Cluster): Fault {
  const { fault, node, when, event, nth = 1 } = strike;
  const { pauseMethods } = cluster;
  // For a pause, prefer SIGSTOP. While a thread is suspended at a breakpoint, the signal just stays
  // pending, whereas the cgroup freezer would fail.
  const method = pauseMethods.includes('signal') ? 'signal' : pauseMethods[0];
  const nemesis = { kill, power, pause, full: disk }[fault];
  const inner = nemesis.createFault({ nodes: [node], signal: 'kill', method, fault }, cluster);
  const numbered = nth > 1 ? `${event} (#${nth})` : event;

  return {
    description: `${target.action} on ${target.node}, ${fault} ${node}: ${when} ${numbered}`,
    title: `${inner.verb ?? fault} ${node} during the operator action "${target.action}" on ${target.node}`,
    effects: [{ kind: 'custom', nodes: [target.node] }, ...inner.effects],
    action: {
      name: target.action,
      node: target.node,
      fault: nemesis.name,
      point: `${when} ${abbreviateEvent(numbered)}`,
    },
    leavesQuorum: inner.leavesQuorum,
    hit: inner.hit,
    ...atBreakpoint(inner, target, strike, cluster),
  };
}

/** Wraps the `inject` and `heal` of `inner`, so that it begins while the action runs. */
function atBreakpoint(inner: Fault, target: ActionTarget, { fault, node, ...breakpoint }: Strike, cluster: Cluster) {
  let pending: Promise<string | null> = Promise.resolve(null);
  let response: Evidence | undefined;

  const inject = async (name: string): Promise<Evidence> => {
    let injection: Promise<Evidence> | undefined;
    let endMs = Number.POSITIVE_INFINITY;
    const onReached = (): Promise<Evidence> => {
      injection ??= inner.inject(name);
      return injection;
    };
    const trigger = async (): Promise<void> => {
      pending = runAction(target, cluster);
      const error = await pending;
      // Record the outcome only if the action ended before the strike. After that, a failure may be
      // due to the strike, and says nothing about the action.
      if (injection === undefined) {
        response = evidenceOf(target, error);
        pointsOf(cluster, target.action).recordOutcome(target.role, error === null);
      }
      endMs = nowMs(cluster.clock) + followUpMs * cluster.timeScale;
    };

    const reached = await waitForBreakpoint(
      cluster,
      node,
      { ...breakpoint, trigger, onReached },
      () => nowMs(cluster.clock) > endMs,
    );
    const injected = await onReached();
    const outcome = response?.evidence ?? [`${target.node}: ${target.action} was still running`];
    const place =
      reached === null
        ? 'missed the breakpoint, so the fault came later'
        : `stopped ${breakpoint.when} ${shortenError(reached)}`;
    return {
      ...injected,
      evidence: [...outcome, `${node}: ${place}`, ...injected.evidence],
      observed: { ...injected.observed, ...response?.observed, reached: reached !== null },
    };
  };

  const heal = async (name: string): Promise<Evidence> => {
    const healed = await inner.heal(name);
    // Wait for a running action, so that it cannot overlap the next, unless its node was killed.
    if (response !== undefined || (node === target.node && isCrash(fault))) {
      return healed;
    }
    const error = await pending;
    // A node need not log the errors of its disk, if it responds with them.
    const effective = healed.effective || (fault === 'full' && !healed.unnoticed && error !== null);
    return { ...healed, effective, evidence: [...healed.evidence, ...evidenceOf(target, error).evidence] };
  };

  return { inject, heal };
}

/** Shortens an event to its first word, such as `rename`, and the end of its path or log line. */
function abbreviateEvent(event: string): string {
  const [call, ...words] = event.split(' ');
  const subject = words.join(' ');
  return subject.length > maxSubjectChars ? `${call} …${subject.slice(-maxSubjectChars)}` : event;
}
