// A hard case is a situation that a consensus protocol must get right, and that random faults
// rarely bring about. It is played with ordinary faults, so it is replayed and shrunk as they are.

import type { Random } from '../../base/random.ts';
import type { ReportedStatus } from '../../cluster/status.ts';
import type { HardCaseValue } from '../../history/event-values.ts';
import type { LoadControl } from '../nemesis.ts';
import type { ClusterWatch } from './cluster-watch.ts';

/** The nemeses that play hard cases, and what each does to a node. */
export const faultVerbs = { partition: 'cut off', pause: 'paused', kill: 'killed' } as const;
export type CaseNemesis = keyof typeof faultVerbs;

export interface HardCase {
  readonly name: string;
  readonly nemeses: readonly CaseNemesis[];
  /** A field of the status without which it cannot be steered, and is left out. */
  readonly needs?: 'leader' | 'lastIndex' | 'snapshotIndex';
  title(context: CaseContext): string;
  /** Afterwards, the caller heals the remaining faults and restores the load. */
  play(context: CaseContext): Promise<CaseResult>;
}

export type CaseResult = Pick<HardCaseValue, 'reached' | 'outcome'>;

export interface CaseFault {
  heal(): Promise<void>;
}

/** A cluster of at least three nodes that has recovered, and the tools to steer it. */
export interface CaseContext {
  readonly nemesis: CaseNemesis;
  /** The leader, and its status at the beginning. */
  readonly leader: string;
  readonly initial: ReportedStatus;
  /** The other nodes, those hit least often first. */
  readonly followers: readonly [string, ...string[]];
  /** The number of nodes that the cluster can do without. */
  readonly minorityCount: number;
  readonly random: Random;
  readonly watch: ClusterWatch;
  readonly load: LoadControl;
  /** Cuts these nodes off from the others, pauses them or kills them, depending on the nemesis. */
  disable(...nodes: readonly string[]): Promise<CaseFault>;
  /** Cuts the links among these nodes, and no others. Only for `partition`. */
  separate(...nodes: readonly string[]): Promise<CaseFault>;
}

export function reached(outcome: string): CaseResult {
  return { reached: true, outcome };
}

export function missed(reason: string): CaseResult {
  return { reached: false, outcome: reason };
}

export const noSuccessor = missed('no successor was elected');
export const noIndexes = missed('the status has no indexes to prove it');
export const noWrites = missed('no write was acknowledged');

/** One acknowledgement may be for a write from before the fault. A few prove new commits. */
export const fewWrites = 3;
