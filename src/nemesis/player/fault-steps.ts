// Says which fault or request each kind of step stands for. They are the ordinary faults of
// ../faults/, so the checkers and the report need to know nothing about steps.

import { capabilitiesOf } from '../../cluster/capabilities.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import { type EpisodeStep, type FaultStepKind, faultSteps, type RoleStep } from '../../history/episode.ts';
import { nodeActionsOf } from '../../system/actions.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { kindOf, type SystemKind } from '../../system/kind.ts';
import { isolationOf, split } from '../faults/partition-shapes.ts';
import type { FaultTarget, NemesisSpec } from '../nemesis.ts';

/** The state of the cluster when a step is taken. */
export interface StepContext {
  readonly cluster: Cluster;
  readonly step: RoleStep;
  readonly electionMs: number;
  /** The step's target. There is at least one node. */
  readonly nodes: readonly string[];
  /** The members of the episode's group. */
  readonly members: readonly string[];
  /** The last known leader, if it is running. It may have been cut off since. */
  readonly leader: string | null;
  readonly voters: readonly string[];
}

/**
 * - `cut` and `stop` make nodes *absent* until they return: unreachable, or not running.
 * - `slow` stretches or hinders the nodes' work, so that later steps can strike during it.
 * - `members` lasts until all nodes are voters again.
 * - `request` is over with its response.
 * - `other` is any fault that no role has selected, such as one of a user's nemesis.
 */
export type StepEffect = 'cut' | 'stop' | 'slow' | 'members' | 'request' | 'other';

interface StepDefinition {
  readonly nemesis: string;
  /** The options with which the nemesis would inject such a fault. */
  readonly options?: Readonly<Record<string, string>>;
  /** The action that the system must define. */
  readonly action?: 'changeMembers' | 'removeMember';
  readonly effect: StepEffect;
  /** Returns the target of each fault. There is none if the step is impossible now. */
  targets(context: StepContext): readonly FaultTarget[];
}

export const faultStepTable: Readonly<Record<FaultStepKind, StepDefinition>> = {
  isolate: {
    nemesis: 'partition',
    effect: 'cut',
    targets: ({ cluster, nodes }) => [isolationOf(nodes, cluster.nodes)],
  },
  'cut-inbound': partialCut('one-way', ({ cluster, nodes }) => split(cluster.nodes, nodes).toReversed()),
  'cut-outbound': partialCut('one-way', ({ cluster, nodes }) => split(cluster.nodes, nodes)),
  'cut-from-leader': partialCut('bridge', (context) => {
    const ends = [context.nodes[0]!, ...counterpartOf(context)];
    return [ends.slice(0, 1), context.cluster.nodes.filter((node) => !ends.includes(node)), ends.slice(1)];
  }),

  kill: onNodes('kill', 'stop', { signal: 'kill' }),
  terminate: onNodes('kill', 'stop', { signal: 'term' }),
  'cut-power': onNodes('power', 'stop', {}),
  // The cgroup freezer cannot pause a node that is held at a breakpoint.
  pause: onNodes('pause', 'stop', {}, ({ cluster: { pauseMethods } }) => ({
    method: pauseMethods.includes('signal') ? 'signal' : pauseMethods[0],
  })),
  replace: {
    ...onNodes('membership', 'stop', { shape: 'wipe' }, ({ step }) => ({ isRunning: step.size < 0.5 })),
    action: 'removeMember',
  },

  'slow-links': onNodes('network', 'slow', { fault: 'delay' }, delayOf),
  'limit-bandwidth': onNodes('network', 'slow', { fault: 'bandwidth' }, bandwidthOf),
  'slow-disk': onNodes('disk', 'slow', { fault: 'slow' }, delayOf),
  'fail-disk': onNodes('disk', 'slow', { fault: 'eio' }),
  'reset-connections': onNodes('network', 'slow', { fault: 'drop-responses' }, () => ({ percent: 100 })),
  // A proxy in front of a stopped server resets each handshake.
  refuse: onNodes('network', 'cut', { fault: 'reset-handshakes' }, () => ({ percent: 100 })),
  deploy: onNodes('restart', 'request', { signal: 'term', addresses: 'same' }),

  'toggle-member': changeOfMembers('remove', toggledVoters),
  'toggle-voter': changeOfMembers('demote', toggledVoters),
  'restore-members': changeOfMembers('remove', ({ cluster }) => servingNodes(cluster)),

  transfer: {
    nemesis: 'transfer',
    effect: 'request',
    targets: (context) => {
      const { leader, nodes } = context;
      const transferees = nodes[0] === leader ? counterpartOf(context) : nodes.slice(0, 1);
      return leader === null || transferees.length === 0 ? [] : [{ via: leader, nodes: transferees }];
    },
  },
  action: {
    nemesis: 'action',
    options: { fault: 'none' },
    effect: 'request',
    targets: ({ cluster, step, nodes, leader }) => {
      const action = choose([...nodeActionsOf(cluster.system).keys()], step.choice);
      return nodes.map((node) => ({ action, node, role: node === leader ? 'leader' : 'follower' }));
    },
  },

  // A simulated node has no threads, so all of it waits.
  'hold-thread': onNodes('pause', 'slow', { method: 'thread' }, ({ cluster }) =>
    cluster.breakpoints?.holdThread ? {} : { method: cluster.pauseMethods[0] },
  ),
  'refuse-space': onNodes('disk', 'slow', { fault: 'full' }, () => ({ isOnce: true })),
  'fail-call': onNodes('disk', 'slow', { fault: 'eio' }, () => ({ isOnce: true })),
};

/** The steps that only make sense while a node waits at a point. */
const pointSteps: readonly FaultStepKind[] = ['hold-thread', 'refuse-space', 'fail-call'];
const serviceSteps: readonly FaultStepKind[] = ['refuse', 'deploy'];
/** The steps that the grammar for each kind of system draws. */
export const stepsByKind: Readonly<Record<SystemKind, readonly FaultStepKind[]>> = {
  replicated: faultSteps.filter((kind) => !serviceSteps.includes(kind) && !pointSteps.includes(kind)),
  service: ['isolate', 'kill', 'terminate', 'cut-power', 'pause', 'slow-links', 'reset-connections', ...serviceSteps],
};

/**
 * Returns the steps that a nemesis allows. Each of its options must be one that the step honours:
 * `kill:signal=term` allows only `terminate`, and `kill:target=one` allows nothing.
 * `group=` only says in which episodes they may be.
 */
export function stepsOf(
  { name, options }: NemesisSpec,
  system: SystemDefinition,
  kinds = stepsByKind[kindOf(system)],
): readonly FaultStepKind[] {
  return kinds.filter((kind) => {
    const step = faultStepTable[kind];
    const honoursOptions = Object.entries(options).every(
      ([option, value]) => option === 'group' || step.options?.[option] === value,
    );
    return step.nemesis === name && honoursOptions && (step.action === undefined || system.actions?.[step.action]);
  });
}

/** Whether a nemesis can make a node leave, as each episode requires. */
export function allowsAbsence(spec: NemesisSpec, system: SystemDefinition): boolean {
  return stepsOf(spec, system).some(isAbsence);
}

export function isAbsence(kind: EpisodeStep['kind']): boolean {
  return isFaultStep(kind) && ['cut', 'stop'].includes(faultStepTable[kind].effect);
}

export function isFaultStep(kind: EpisodeStep['kind']): kind is FaultStepKind {
  return kind in faultStepTable;
}

/** Returns the item at a relative position from 0 to below 1. */
export function choose<Item>(items: readonly Item[], position: number): Item | undefined {
  return items[Math.floor(position * items.length)];
}

function onNodes(
  nemesis: string,
  effect: StepEffect,
  options: Readonly<Record<string, string>>,
  parameters?: (context: StepContext) => FaultTarget,
): StepDefinition {
  const targets = (context: StepContext) => [{ ...options, nodes: context.nodes, ...parameters?.(context) }];
  return { nemesis, options, effect, targets };
}

function partialCut(shape: string, groups: (context: StepContext) => readonly (readonly string[])[]): StepDefinition {
  const targets = (context: StepContext) => [{ shape, groups: groups(context) }];
  return { nemesis: 'partition', options: { shape }, effect: 'cut', targets };
}

/** Returns the leader, or another member if the step's target leads. Empty if there is none. */
function counterpartOf({ members, step, nodes: [node], leader }: StepContext): readonly string[] {
  const others = members.filter((other) => other !== node);
  const counterpart = others.find((other) => other === leader) ?? choose(others, step.choice);
  return counterpart === undefined ? [] : [counterpart];
}

/**
 * Delays range from a hundredth to a quarter of an election timeout, and rarely cause an election.
 * Real ones are shorter, because they reorder packets, and TCP then adds much delay of its own.
 */
function delayOf({ cluster, step: { size }, electionMs }: StepContext): FaultTarget {
  const maxShare = capabilitiesOf(cluster).controlsHardware ? 0.25 : 0.07;
  return { delayMs: Math.ceil(electionMs * (0.01 + maxShare * size * size)) };
}

/** A link carries 4 to 32 kB in an election timeout, so even a small snapshot takes a while. */
function bandwidthOf({ step: { size }, electionMs }: StepContext): FaultTarget {
  return { kilobytes: Math.ceil((4000 + 28_000 * size * size) / electionMs) };
}

function changeOfMembers(
  shape: 'remove' | 'demote',
  votersOf: (context: StepContext) => readonly string[],
): StepDefinition {
  const targets = (context: StepContext) => {
    const { cluster, leader } = context;
    const [voters = [], others] = split(servingNodes(cluster), votersOf(context));
    const isPossible = leader !== null && voters.length > 0 && voters.join() !== context.voters.join();
    return isPossible ? [{ shape, via: leader, stages: [{ voters, learners: shape === 'demote' ? others : [] }] }] : [];
  };
  return { nemesis: 'membership', options: { shape }, action: 'changeMembers', effect: 'members', targets };
}

/** Takes the vote from the targets that have one, and gives it back to the others. */
function toggledVoters({ cluster, nodes, voters }: StepContext): readonly string[] {
  return servingNodes(cluster).filter((node) => voters.includes(node) !== nodes.includes(node));
}
