// A hard case is a situation that a consensus protocol must get right, and that random faults
// rarely bring about. Its `play` builds that situation, and is `reached` only with evidence.
// Whether the system behaved correctly is left to the checkers.
//
// A case is one step of an episode, and acts only through its `CaseContext`:
//
// - `disable` cuts nodes off, pauses them or kills them, depending on the nemesis.
// - `separate` cuts only the links among the given nodes.
// - `watch.forWrites`, `watch.forStatus` and the like wait for something, and return false or null
//   on timeout. `watch.sleep(n)` waits for n election timeouts.

import type { Random } from '../../base/random.ts';
import type { Group } from '../../cluster/groups.ts';
import type { ReportedStatus } from '../../cluster/reports.ts';
import type { Watch } from '../player/watch.ts';
import type { LoadControl } from '../ports.ts';

/** The nemeses that play hard cases, and what each does to a node. */
export const faultVerbs = { partition: 'cut off', pause: 'paused', kill: 'killed' } as const;
export type CaseNemesis = keyof typeof faultVerbs;

export interface HardCase {
  /** The name by which the nemesis option `case=` selects the case. */
  readonly name: string;
  /** Each of these nemeses plays the case, using its own kind of fault to disable nodes. */
  readonly nemeses: readonly CaseNemesis[];
  /** The case also injects faults of this nemesis, so the run must include it. */
  readonly needs?: CaseNemesis;
  /** Describes the case in reports. It names no nodes, because unplayed cases are listed too. */
  readonly title: string;
  /** Builds the situation. The caller then heals the remaining faults and restores the load. */
  play(context: CaseContext): Promise<CaseResult>;
}

/**
 * Says whether a case built its situation. The checkers decide whether the system was correct.
 *
 * - `reached`: the nodes' status or the clients' results show that the situation arose.
 * - `tried`: the case ran to its end, but nothing shows whether the situation arose.
 * - `missed`: the situation did not arise, and the case is retried.
 * - `unreachable`: the situation did not arise, and a prompt retry would not help.
 */
export interface CaseResult {
  readonly kind: 'reached' | 'tried' | 'missed' | 'unreachable';
  /**
   * The cluster's reaction, or else the reason why the situation was not reached. It states only
   * what the harness has observed.
   */
  readonly outcome: string;
  /** Set if chance played a part, so that another attempt may test something else. */
  readonly isRaced?: true;
}

export interface CaseFault {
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
  /** Whether the run allows `kill`. */
  readonly mayKill: boolean;
  /** Whether the system claims to survive a kill of all nodes at once. */
  readonly mayKillAll: boolean;
  readonly random: Random;
  /** Observes the nodes' status, so that the case can wait for their reaction. */
  readonly watch: Watch;
  /** Controls the requests that clients send while the case is played. */
  readonly load: LoadControl;
  /** Cuts these nodes off from the others, pauses them or kills them, depending on the nemesis. */
  disable(...nodes: readonly string[]): Promise<CaseFault>;
  /** Cuts the links among these nodes, and no others. Requires a `partition` nemesis. */
  separate(...nodes: readonly string[]): Promise<CaseFault>;
  /** Kills a node. Requires `mayKill`. */
  kill(node: string): Promise<CaseFault>;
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

export function noSuccessor({ hasStatus }: Watch): CaseResult {
  return missed(hasStatus ? 'no new leader was elected' : 'the writes showed no change of leader');
}

export function tookNoSnapshot(node: string): CaseResult {
  return { kind: 'unreachable', outcome: `${node} took no snapshot; lower the system's snapshot threshold` };
}

/** Whether hard cases can be played in a group. They steer the clients of its members. */
export function suitsHardCases({ members, hasLeader, isCoordinator }: Group): boolean {
  return hasLeader && !isCoordinator && members.length > 2;
}

export const guessedLeader: CaseResult = { kind: 'tried', outcome: 'without `status`, the leader was only guessed' };
export const unseenSnapshot = unobservable('snapshotIndex', 'a snapshot');
export const unmatchedSnapshot: CaseResult = {
  kind: 'tried',
  outcome: 'the old leader may have caught up by entries, and taken its snapshot itself',
};
export const noWrites = missed('no write was acknowledged');
