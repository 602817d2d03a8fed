// The vocabulary of fault injection, from the general to the concrete:
//
// - A `NemesisKind`, such as `partition`, is a file in `faults/`, listed in `spec.ts`. It declares
//   its `FaultTraits`, which the rest of the harness asks for in place of its name or options.
// - A `Nemesis` is a kind with options. It chooses faults, but not when they happen.
// - A `FaultTarget` is what a nemesis has chosen for one fault, as JSON, such as
//   `{"shape":"halves","groups":[...]}`.
// - A `Fault` is made from a target. It is injected and healed, and returns `Evidence` of its
//   effect.
//
// All random choices go into the target, which the history keeps. So a fault can be replayed
// without the nemesis that chose it.

import * as v from 'valibot';
import { UsageError } from '../base/errors.ts';
import type { Random } from '../base/random.ts';
import type { FaultRecord } from '../checker/verdict.ts';
import type { Capabilities } from '../cluster/capabilities.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { Feature } from '../cluster/features.ts';
import type { Group } from '../cluster/groups.ts';
import type { ClusterView } from '../cluster/view.ts';
import type { FaultEffect } from '../history/fault-events.ts';
import type { ClusterInfo } from '../system/cluster-info.ts';
import type { SystemDefinition, SystemOption } from '../system/definition.ts';
import type { FaultTraits } from '../system/fault-traits.ts';
import type { Timing } from './timing.ts';

/** A nemesis with its options, as plain data. */
export interface NemesisSpec {
  /** The name of a built-in nemesis, or the module of a user-defined one. */
  readonly name: string;
  readonly options: NemesisOptions;
}

/** A nemesis (the part of a test that injects faults), configured with its options. */
export interface Nemesis {
  readonly name: string;
  readonly spec: NemesisSpec;
  /** Set by the options `every`, `for` and `at`, which only sources/ reads. */
  readonly timing: Timing;
  readonly impact: Impact;
  /** Whether its faults make nodes unavailable, as a kill or a partition does. */
  readonly stopsNodes: boolean;
  /** The groups at which it can be aimed now. See `groupsFor` in aim.ts. */
  groupsIn(cluster: Cluster): readonly Group[];
  /**
   * Chooses the next fault, for the group in focus. `first` is the preferred node to hit, and
   * defaults to one of the nodes hit least often. `turn` is the fault's one-based number.
   */
  choose(cluster: Cluster, first?: string, turn?: number): Promise<ChosenFault>;
}

/**
 * An `outage` may stop the nodes that it hits, and a `degradation` only slows them down. A
 * `planned-change` is a procedure that an operator carries out, such as a rolling restart.
 */
export type Impact = 'outage' | 'degradation' | 'planned-change';

export interface ChosenFault {
  readonly target: FaultTarget;
  readonly fault: Fault;
}

/**
 * A fault's target as JSON, resolved to concrete nodes. The target and the nemesis kind are enough
 * to inject the same fault again. The `note` field is shown in the report.
 */
export type FaultTarget = Readonly<Record<string, unknown>>;

/**
 * Chooses the next fault's target. `first` is the preferred node to hit, if there is one. `turn`
 * is the fault's one-based number. The function may be called more than once for the same fault.
 * Like `createFault`, it must take `cluster.view` at once, because the next step moves the focus.
 */
export type ChooseTarget<Target = FaultTarget> = (cluster: Cluster, first?: string, turn?: number) => Promise<Target>;

/** A fault with concrete targets. It is injected once and healed once. */
export interface Fault {
  /** A description for reports, such as `n1 n2 | n3 n4 n5`. */
  readonly description: string;
  /** A sentence that says what the fault does. Defaults to the nemesis name and `description`. */
  readonly title?: string | undefined;
  /** If set, the title is this verb followed by the nodes in `hit`: `isolate the leader n1`. */
  readonly verb?: string | undefined;
  /** Its effects on the cluster, as far as they are known in advance. */
  readonly effects: readonly FaultEffect[];
  /** Set if the fault runs an operator's action, such as a snapshot. */
  readonly action?: Omit<NonNullable<FaultRecord['action']>, 'error' | 'reached'> | undefined;
  /**
   * Whether a majority of the nodes can still communicate and work, so that some node must be able
   * to serve clients.
   */
  readonly leavesQuorum: boolean;
  /** The nodes that the fault disables or cuts off from the largest group. */
  readonly hit: readonly string[];
  /**
   * The node that holds a partially connected group together, such as the middle node of a `bridge`
   * partition. It reaches every node outside `hit`, but some of those cannot reach each other.
   * Absent if they all can.
   */
  readonly hub?: string | undefined;
  /** Starts the fault. `fault` is the name that the cluster uses to identify it. */
  inject(fault: string): Promise<Evidence>;
  heal(fault: string): Promise<Evidence>;
}

/** Observations that show whether a fault actually had an effect. */
export interface Evidence extends Pick<FaultRecord, 'unnoticed' | 'discarded' | 'warnings'> {
  /** The observations as sentences, for the report. */
  readonly evidence: readonly string[];
  readonly effective: boolean;
  /** Effects that were not known in advance, such as damage to a node's files. */
  readonly effects?: readonly FaultEffect[] | undefined;
  /** True if `heal` failed and the fault is still active. Absent otherwise. */
  readonly stillActive?: true | undefined;
  /** The observations as JSON, for programs that read the run's history. */
  readonly observed: Readonly<Record<string, unknown>>;
}

/**
 * The evidence from an exact count of the packets or requests that a fault has touched. A count of
 * 0 sets `unnoticed`: the fault provably had no effect, so it cannot excuse a failure.
 */
export function counted(count: number): Pick<Evidence, 'effective' | 'unnoticed'> {
  return { effective: count > 0, unnoticed: count === 0 || undefined };
}

/** A kind of nemesis, as shown by `raft-chaos list nemeses`. */
export interface NemesisKind<Chosen = FaultTarget, Target = FaultTarget> {
  readonly name: string;
  readonly summary: string;
  /**
   * The nemesis's options, each with a description. On the command line, options follow the nemesis
   * name, separated by colons.
   */
  readonly options: Readonly<Record<string, string>>;
  /** The options that a user-defined nemesis declares. Its module receives their values. */
  readonly userOptions?: Readonly<Record<string, SystemOption>>;
  /** Whether the nemesis needs more than one node. */
  readonly needsMultipleNodes?: true;
  /** Whether only a simulation can inject its faults. */
  readonly needsSimulator?: true;
  /** Whether a swarm uses it on this system if that has no `survives`. Defaults to true. */
  isSwarmDefault?(system: SystemDefinition): boolean;
  /** Whether it applies only to a system with a leader. */
  readonly needsLeader?: true;
  /**
   * By default, its faults may hit the machines of dependencies that claim to survive them. Those
   * on `links` need no claim, and those on `serving-nodes` never hit a dependency.
   */
  readonly scope?: 'links' | 'serving-nodes';
  /** Says why these options cannot work if the nodes report `groups`, or returns undefined. */
  whyNotSharded?(options: NemesisOptions): string | undefined;
  /** Completes "n1 was never …". Defaults to `hit by NAME`. */
  readonly participle?: string;
  /** Defaults to `outage`. */
  readonly impact?: Impact;
  /**
   * Parses the options and returns a function that chooses targets. Throws a UsageError for an
   * invalid value.
   */
  create(options: NemesisOptions, context: NemesisContext): ChooseTarget<Chosen>;
  /**
   * Returns the field that this nemesis needs and the system's definition lacks, such as
   * `actions.changeMembers`, or else null.
   */
  missingField?(system: SystemDefinition, systemOptions: ClusterInfo['options']): string | null;
  /**
   * Whether the nemesis injects disk faults or power cuts. If so, each node in Docker is started
   * through a wrapper program that lets the harness intercept its disk calls.
   */
  readonly needsDiskFaults?: true;
  /**
   * Whether the nemesis sets breakpoints, which stop a node at a chosen file operation or line of
   * output. If so, the harness also intercepts the output of nodes in Docker.
   */
  usesBreakpoints?(options: NemesisOptions, system: SystemDefinition): boolean;
  /**
   * Returns false if, with these options, the nemesis only runs an operator's actions and injects
   * no faults. Defaults to true.
   */
  injectsFaults?(options: NemesisOptions): boolean;
  /** Returns the features that the nemesis needs from the machine, such as a packet filter. */
  features?(options: NemesisOptions, system: SystemDefinition): readonly Feature[];
  /** Says what it does with these options, which may not have been validated yet. */
  traits?(options: NemesisOptions): Omit<FaultTraits, 'name' | 'nodes' | 'isOnce'>;
  /** Throws a UsageError if it cannot work in this run, or could make a correct system fail. */
  validate?(spec: NemesisSpec, run: RunOutline): void;
  /** Whether the backend supports this nemesis with these options. Absent if every backend does. */
  isInjectable?(cluster: Cluster, options: NemesisOptions): boolean;
  /**
   * Creates a fault for the given target, which may come from another run's history. Throws a
   * UsageError if the target does not match this cluster.
   */
  createFault(target: Target, cluster: Cluster): Fault;
  /** Returns random options for a swarm run. Absent if swarms use it only on request. */
  randomOptions?(random: Random, nodeCount: number): NemesisOptions;
}

/** What a nemesis is validated against. */
export interface RunOutline extends Capabilities {
  readonly system: SystemDefinition;
  /** Names the system in messages, as in `--system etcd`. */
  readonly label: string;
  /** The nodes that serve clients. */
  readonly nodes: readonly string[];
  /** All nemeses of the run, including the one that is validated. */
  readonly nemeses: readonly FaultTraits[];
}

/**
 * Returns the schema of a kind's targets, which accepts only the nodes of this cluster. Stored runs
 * keep their targets, so it must accept every target that a release has ever chosen.
 */
type TargetSchema<Chosen = FaultTarget, Target = unknown> = (cluster: Cluster) => v.GenericSchema<Chosen, Target>;
export type TargetOf<Schema extends TargetSchema> = v.InferOutput<ReturnType<Schema>>;

/** Makes a kind whose `createFault` gets only targets that match its schema. */
export function defineKind<Chosen extends FaultTarget, Target>(
  kind: { readonly target: TargetSchema<Chosen, Target> } & NemesisKind<NoInfer<Chosen>, NoInfer<Target>>,
): NemesisKind {
  return { ...kind, createFault: (target, on) => kind.createFault(parseTarget(kind.target(on), target), on) };
}

/** Throws a UsageError unless a target, which may come from a stored run, matches the schema. */
export function parseTarget<Target>(schema: v.GenericSchema<unknown, Target>, target: FaultTarget): Target {
  const { success, output, issues } = v.safeParse(schema, target);
  if (success) {
    return output;
  }
  const message = `fault target ${JSON.stringify(target)} has no usable ${v.getDotPath(issues[0])}. ${issues[0].message}`;
  throw new UsageError('bad-plan', message, { remedy: 'Replay with the nodes and the system of the original run.' });
}

/** Throws a UsageError if a stored fault needs a port that only another `backend` has. */
export function requirePort<Port>(port: Port | null | undefined, purpose: string, backend: Cluster['backend']): Port {
  if (port == null) {
    throw new UsageError('bad-plan', `this cluster cannot ${purpose}`, { remedy: `Replay with --backend ${backend}.` });
  }
  return port;
}

/** User-defined nemeses, by module. */
export type UserNemeses = ReadonlyMap<string, NemesisKind>;

export interface NemesisContext {
  readonly userNemeses?: UserNemeses | undefined;
  readonly random: Random;
  readonly nodes: readonly string[];
  /** The nodes, grouped by the machine they run on. By default, all nodes share one machine. */
  readonly hosts?: readonly (readonly string[])[];
  /**
   * Returns a group's last known leader. Set only if faults come too quickly to ask the nodes.
   */
  readonly knownLeader?: ((view: ClusterView) => string | null) | undefined;
}

/** The options that the user passed to a nemesis, keyed by name. */
export type NemesisOptions = Readonly<Record<string, string>>;
