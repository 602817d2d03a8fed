// The `action` nemesis runs an operator's action, such as a compaction, on one node. The action's
// first execution is a *rehearsal*, which records the file operations and log lines that the action
// causes on that node and on one other, the *peer*. These events are the action's points. Later
// executions set a breakpoint at one of the points, and inject a fault there. Such a fault is
// called a *strike*.

import { UsageError } from '../../base/errors.ts';
import type { Breakpoint } from '../../cluster/breakpoints.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { ClusterView } from '../../cluster/view.ts';
import { nodeActionsOf } from '../../system/actions.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { existingNodesOf } from '../../system/image.ts';
import { listedFaults } from '../../system/scenarios.ts';
import { type ActionTarget, createActionFault, targetSchema } from '../actions/action-fault.ts';
import { type InnerFault, innerFaults, pointsOf } from '../actions/action-points.ts';
import { groupOption } from '../aim.ts';
import { type ChooseTarget, defineKind, type NemesisContext, type NemesisOptions } from '../nemesis.ts';
import { allowedChoices, parseChoice, parseNumberOption, ShuffledCycle } from '../options.ts';
import { moveFirst, parseNodesOption } from '../targets.ts';

const faultChoices = [...innerFaults, 'none'] as const;
type FaultChoice = (typeof faultChoices)[number];

/** The nemesis that runs an operator's actions, and interrupts them. */
export const action = defineKind({
  name: 'action',
  summary: "runs the system's actions, such as a compaction, and injects faults while they run",
  scope: 'serving-nodes',
  options: {
    ...groupOption,
    name: 'the action to run (default: each action, in random order)',
    nodes: 'the nodes that may run the action and get the fault, such as n2 or n2+n3',
    fault: `one of ${faultChoices.join(', ')} (default: the faults that the system is expected to survive, or kill if before= or after= is given)`,
    before:
      'the event that the fault precedes, such as "rename */db" or "log *compacted*" (default: each event that the action causes)',
    after: 'the event that the fault follows; use instead of before=',
    nth: 'which occurrence of that event triggers the fault, counted from the start of the action (default: 1)',
  },
  traits: (options) => ({
    demandsStrikes: demandsStrikes(options),
    mayPause: (options['fault'] ?? 'pause') === 'pause',
    impairsDisks: options['fault'] === 'full',
  }),
  validate: ({ options }, { system }) => void actionNames(options, system),
  target: targetSchema,
  create: createChooser,
  missingField: (system) => (nodeActionsOf(system).size > 0 ? null : 'actions.NAME'),
  isInjectable: ({ breakpoints }, options) => breakpoints !== null || !demandsStrikes(options),
  // Breakpoints work only if a node's program is started through the harness's launcher. Nodes that
  // the harness does not create, such as Compose services, lack the launcher by default, so they
  // get breakpoints only if the options demand strikes. Other nodes also get them if `fault` is
  // not given, and the system may survive strikes.
  usesBreakpoints: (options, system) =>
    demandsStrikes(options) || (!('fault' in options) && existingNodesOf(system) === null && maySurviveStrikes(system)),
  injectsFaults: ({ fault }) => fault !== 'none',
  createFault: createActionFault,
  randomOptions: () => ({}),
});

/**
 * Whether the options explicitly ask for strikes. By default, strikes are injected only if the
 * cluster supports breakpoints.
 */
function demandsStrikes({ fault = 'none', before, after }: NemesisOptions): boolean {
  return fault !== 'none' || (before ?? after) !== undefined;
}

/** The actions to run. Throws a UsageError if `name=` is not one of the system's. */
function actionNames({ name }: NemesisOptions, system: SystemDefinition): readonly string[] {
  const names = [...nodeActionsOf(system).keys()];
  return name === undefined ? names : [parseChoice(name, names, 'action')];
}

function parseBreakpoint(options: NemesisOptions): Breakpoint | null {
  const [when, second] = (['before', 'after'] as const).filter((option) => option in options);
  if (when === undefined && !('nth' in options)) {
    return null;
  }
  const refusal = (problem: string) =>
    new UsageError('bad-nemesis', `nemesis action: ${problem}`, {
      remedy: 'Write it like "action:fault=kill:before=rename */db".',
    });
  if (when === undefined || second !== undefined || options['fault'] === 'none') {
    throw refusal('a breakpoint needs a fault, and either before= or after=');
  }
  const event = options[when] ?? '';
  if (!/^(\*|(write|sync|truncate|rename|remove|log)[ *])/.test(event)) {
    throw refusal(`${when}=${event} is not write, sync, truncate, rename, remove or log, followed by a pattern`);
  }
  return { when, event, nth: Math.floor(parseNumberOption('action', 'nth', options['nth'] ?? '1', 1, 1_000_000)) };
}

/**
 * If an action seems to work only on the leader, this share of its executions may still go to any
 * node, because the followers' failures may have been transient.
 */
const followerRetryShare = 0.3;

/**
 * Returns the function that chooses each execution's action, node and strike. Its argument `first`
 * is the node that the caller prefers, if any.
 */
function createChooser(options: NemesisOptions, context: NemesisContext): ChooseTarget<ActionTarget> {
  const { random, knownLeader } = context;
  const namedNodes = parseNodesOption(options, 'action', context);
  const [namedFault] = allowedChoices(options, 'fault', faultChoices, []);
  const breakpoint = parseBreakpoint(options);
  const fixedFault = namedFault ?? (breakpoint === null ? undefined : 'kill');
  let names: ShuffledCycle<string> | undefined;
  let faults: ShuffledCycle<FaultChoice> | undefined;
  let lastHit: string | undefined;

  return async (cluster, first) => {
    const { view } = cluster;
    const { members } = view;
    names ??= new ShuffledCycle(actionNames(options, cluster.system), random);
    faults ??= new ShuffledCycle<FaultChoice>(
      fixedFault === undefined
        ? [...(cluster.breakpoints ? survivedFaults(listedFaults(cluster.system, cluster.plan.options)) : []), 'none']
        : [fixedFault],
      random,
    );
    // `knownLeader` is set only if faults must come in quick succession, with no time to wait.
    if (lastHit !== undefined && knownLeader === undefined) {
      await awaitRecovery(cluster, view, lastHit);
    }
    lastHit = undefined;

    const name = names.next();
    const points = pointsOf(cluster, name);
    const leader = await currentLeader(view, context);
    const preferred = points.needsLeader && random.fraction() >= followerRetryShare ? leader : first;
    const shuffled = random.shuffle(namedNodes ?? members);
    const [node, ...others] = moveFirst(preferred ?? '', shuffled) as [string, ...string[]];
    // A follower's peer is the leader if possible, so that its events match those of the rehearsal.
    const [peer = node] = moveFirst(leader ?? '', others);
    const role = node === leader ? 'leader' : 'follower';

    const fault = faults.next();
    if (fault === 'none') {
      return { action: name, node, role };
    }
    const point = breakpoint === null ? points.next(role, random, fault) : { breakpoint, isOnPeer: false };
    if (point === null) {
      // A rehearsal is due, so record the events of both nodes and inject no fault.
      return { action: name, node, role, recorded: [...new Set([node, peer])] };
    }
    lastHit = point.isOnPeer ? peer : node;
    return { action: name, node, role, strike: { fault, node: lastHit, ...point.breakpoint } };
  };
}

async function currentLeader(view: ClusterView, { knownLeader }: NemesisContext): Promise<string | null> {
  return knownLeader === undefined ? ((await view.leaderIfKnown()) ?? null) : knownLeader(view);
}

/** Whether the system survives a fault inside an action, at least with some of its options. */
function maySurviveStrikes({ survives }: SystemDefinition): boolean {
  return typeof survives === 'function' || survivedFaults(survives).length > 0;
}

/**
 * Returns the faults that the system claims to survive, as a list to draw from. Kills and power
 * cuts are listed several times, because they find the most bugs. A limited claim such as
 * `kill:target=one` does not count, because the `kill` nemesis may already have another node down.
 */
function survivedFaults(survives: readonly string[] = ['kill', 'pause']): readonly InnerFault[] {
  const weightedFaults = ['kill', 'kill', 'kill', 'kill', 'power', 'power', 'pause', 'full'] as const;
  const claimsOf = (fault: InnerFault) => (fault === 'full' ? ['disk', 'disk:fault=full'] : [fault]);
  return weightedFaults.filter((fault) => claimsOf(fault).some((claim) => survives.includes(claim)));
}

const returnTimeoutMs = 15_000;
const returnPollMs = 100;

/**
 * Waits until the node of the last strike responds again and, if the system reports a status, until
 * there is a leader. Otherwise the next action might fail at once, and test nothing.
 */
async function awaitRecovery(cluster: Cluster, view: ClusterView, node: string): Promise<void> {
  const { hasLeader } = cluster.groups.get(view.group);
  await view.poll(returnPollMs, returnTimeoutMs * cluster.timeScale, async () => {
    const { state, connection } = await cluster.observe(node);
    // It is no use to wait for a node that another fault has stopped.
    if (state !== 'running') {
      return true;
    }
    if (!view.hasStatus) {
      return connection === 'accepted' || null;
    }
    return (await view.status(node, 'normal')) && (!hasLeader || view.leader('normal'));
  });
}
