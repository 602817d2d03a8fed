// A hard case is a situation that a consensus protocol must get right, and that random faults
// rarely bring about. To *play* a case is to run the script that builds this situation. The script
// injects ordinary faults, so replay and shrinking need no special support.

import type { Random } from '../../base/random.ts';
import type { ReportedStatus } from '../../cluster/view.ts';
import type { FaultTarget, LoadControl } from '../nemesis.ts';
import type { ClusterWatch } from './cluster-watch.ts';

/** The nemeses that play hard cases, and what each does to a node. */
export const faultVerbs = { partition: 'cut off', pause: 'paused', kill: 'killed' } as const;
export type CaseNemesis = keyof typeof faultVerbs;

export interface HardCase {
  /**
   * The name by which the nemesis option `case=` selects the case. Several `HardCase` objects share
   * a name if they build the same situation in different ways.
   */
  readonly name: string;
  /** Each of these nemeses plays the case, using its own kind of fault to disable nodes. */
  readonly nemeses: readonly CaseNemesis[];
  /** The case also injects faults of these nemeses, so the run must include them. */
  readonly needs?: readonly string[];
  /**
   * Marks the cases in which a new leader repairs a deposed leader's outdated log. They are slow,
   * so they are played only if `case=` names them. They also use the `action` nemesis, if the run
   * includes it.
   */
  readonly isRepair?: true;
  /** Describes the case in reports. It names no nodes, because unplayed cases are listed too. */
  readonly title: string;
  /** Builds the situation. The caller then heals the remaining faults and restores the load. */
  play(context: CaseContext): Promise<CaseResult>;
}

/**
 * Returns the nemeses that accept this case in their option `case=`: those that play it and, for a
 * repair case, also those whose faults or actions it uses.
 */
export function participantsOf({ nemeses, needs = [], isRepair }: HardCase): readonly string[] {
  return isRepair ? [...nemeses, ...needs, 'action'] : nemeses;
}

/**
 * Says whether a case built its situation. The checkers decide whether the system was correct.
 *
 * - `reached`: the nodes' status or the clients' results show that the situation arose.
 * - `tried`: the script ran to its end, but nothing shows whether the situation arose.
 * - `stalled`: the cluster did not recover in time, so the case counts as tried. If the cluster
 *   recovers later, the case is repeated.
 * - `missed`: the situation did not arise, and the case is retried.
 * - `unreachable`: the situation did not arise, and a prompt retry would not help.
 */
export interface CaseResult {
  readonly kind: 'reached' | 'tried' | 'stalled' | 'missed' | 'unreachable';
  /** The cluster's reaction, or else the reason why the situation was not reached. */
  readonly outcome: string;
  /** Set if chance played a part, so that another attempt may test something else. */
  readonly isRaced?: true;
}

export interface CaseFault {
  /**
   * Whether the fault has shown an effect so far. Some effects are measured only when the fault is
   * healed, so this may turn true during `heal`.
   */
  readonly isEffective: boolean;
  heal(): Promise<void>;
}

/** A cluster of at least three nodes that has recovered, and the tools to steer it. */
export interface CaseContext {
  readonly nemesis: CaseNemesis;
  /** The leader, and its status at the beginning. */
  readonly leader: string;
  readonly initial: ReportedStatus;
  /** The other nodes, starting with those that faults have targeted least often. */
  readonly followers: readonly [string, ...string[]];
  /** The number of nodes that the cluster can do without. */
  readonly minorityCount: number;
  /** Whether the run has a `kill` nemesis that lends its faults. */
  readonly mayKill: boolean;
  /** Whether the system claims to survive a kill of all nodes at once. */
  readonly mayKillAll: boolean;
  readonly random: Random;
  /** Observes the nodes' status, so that the script can wait for their reaction. */
  readonly watch: ClusterWatch;
  /** Controls the requests that clients send while the case is played. */
  readonly load: LoadControl;
  /** Cuts these nodes off from the others, pauses them or kills them, depending on the nemesis. */
  disable(...nodes: readonly string[]): Promise<CaseFault>;
  /** Cuts the links among these nodes, and no others. Requires a `partition` nemesis. */
  separate(...nodes: readonly string[]): Promise<CaseFault>;
  /** Kills or pauses a node. The case `needs` that nemesis, or has checked `mayKill`. */
  stop(nemesis: 'kill' | 'pause', node: string): Promise<CaseFault>;
  /** Injects any fault of a nemesis that the case `needs`. */
  inject(nemesis: string, target: FaultTarget): Promise<CaseFault>;
  /**
   * Restores the load, and waits for the cluster to make progress. Resolves to true if it makes
   * none. The checkers will then find that period without progress in the history.
   */
  staysStuck(): Promise<boolean>;
  /** Runs each of the system's actions on these nodes, if the `action` nemesis takes part. */
  runActions(nodes: readonly string[], leader: string): Promise<void>;
}

export function reached(outcome: string): CaseResult {
  return { kind: 'reached', outcome };
}

export function missed(reason: string): CaseResult {
  return { kind: 'missed', outcome: reason };
}

export function raced(result: CaseResult): CaseResult {
  return { ...result, isRaced: true };
}

/** The result of a case whose evidence would be in a field that the system does not report. */
export function unobservable(field: keyof ReportedStatus, subject: string): CaseResult {
  return { kind: 'tried', outcome: `\`status\` has no ${field} to show ${subject}` };
}

export function tookNoSnapshot(node: string): CaseResult {
  return { kind: 'unreachable', outcome: `${node} took no snapshot; lower the system's snapshot threshold` };
}

export const guessedLeader: CaseResult = { kind: 'tried', outcome: 'without `status`, the leader was only guessed' };
export const unseenSnapshot = unobservable('snapshotIndex', 'a snapshot');
export const unmatchedSnapshot: CaseResult = {
  kind: 'tried',
  outcome: 'the old leader may have caught up by entries, and taken its snapshot itself',
};
export const noSuccessor = missed('no new leader was elected');
export const noWrites = missed('no write was acknowledged');
