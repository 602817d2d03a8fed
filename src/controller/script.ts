import type { RandomPlace } from '../base/random.ts';
import type { PlannedFault } from '../nemesis/plan.ts';

/**
 * A fixed list of faults and operations for a simulated run, plus how the run ends. Each operation has its own time and random state, so any of them
 * can be removed to shrink the run without changing the others.
 */
export interface Script {
  readonly faults: readonly PlannedFault[];
  readonly operations: readonly ScriptedOperation[];
  readonly ending: Ending;
}

/**
 * An operation in a script. Instead of the operation itself, the script stores the random state that the workload uses to choose it. This keeps the
 * operation meaningful when earlier ones are removed: for example, it still writes a fresh value, or releases whichever lock is held.
 */
export interface ScriptedOperation {
  /** When the operation is invoked, in nanoseconds since the load started. */
  readonly atNs: number;
  readonly client: number;
  readonly node: string;
  readonly onlyReads: boolean;
  readonly random: RandomPlace;
}

/**
 * How a run ends.
 * - `cut-off`: at the time limit, without healing active faults.
 * - `recovery`: once all faults are healed and every node has served a client.
 * - `reads`: once all faults are healed and the final reads are done. `only` lists the indexes of the reads to perform, or is null for all of them.
 * - `whole`: after recovery and the final reads, like any unscripted run.
 */
export type Ending =
  | { readonly kind: 'cut-off' | 'recovery' | 'whole' }
  | { readonly kind: 'reads'; readonly only: readonly number[] | null };

export const wholeEnding: Ending = { kind: 'whole' };
