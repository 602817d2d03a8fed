import * as v from 'valibot';
import type { RandomState } from '../base/random.ts';
import type { PlannedFault } from '../nemesis/plan.ts';
import type { SharedChoice } from './clients/bursts.ts';

/**
 * A fixed list of faults and operations for a simulated run. Each operation
 * has its own time and random state, so any of them can be removed to shrink the run without
 * changing the others.
 */
export interface Script {
  readonly faults: readonly PlannedFault[];
  readonly operations: readonly ScriptedOperation[];
}

/**
 * An operation in a script. Instead of the operation itself, the script stores the random state
 * that the workload uses to choose it. This keeps the operation meaningful when earlier ones are
 * removed: for example, it still writes a fresh value, or releases whichever lock is held.
 */
export interface ScriptedOperation {
  /** When the operation is invoked, in nanoseconds since the load started. */
  readonly atNs: number;
  readonly client: number;
  readonly node: string;
  readonly isReadOnly: boolean;
  readonly random: RandomState;
  /**
   * Set only for the operations of a burst, which start at the same instant to provoke races. It
   * holds the random choice that they have in common.
   */
  readonly shared?: SharedChoice | undefined;
}

/**
 * How a run ends.
 * - `cut-off`: at the time limit, without healing active faults; or after the last episode.
 * - `recovery`: once all faults are healed and every node has served a client.
 * - `reads`: once all faults are healed and the final reads are done. `readIndexes` selects reads
 *   by their positions in the workload's list of final reads, or is null for all of them.
 * - `without-closing`: like `whole`, but without the closing phase.
 * - `whole`: after all phases, like any unscripted run.
 */
export type Ending =
  | { readonly kind: 'cut-off' | 'recovery' | 'without-closing' | 'whole' }
  | { readonly kind: 'reads'; readonly readIndexes: readonly number[] | null };

export const fullEnding: Ending = { kind: 'whole' };

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const integer = v.pipe(v.number(), v.integer());

export const faultPlanSchema = v.array(
  v.object({ name: v.string(), nemesis: v.string(), target: v.looseObject({}), startNs: count, stopNs: count }),
);

export const scriptSchema: v.GenericSchema<unknown, Script> = v.object({
  faults: faultPlanSchema,
  operations: v.array(
    v.object({
      atNs: count,
      client: count,
      node: v.string(),
      isReadOnly: v.boolean(),
      random: v.strictTuple([integer, integer, integer, integer]),
      shared: v.optional(v.object({ position: count, seed: v.pipe(count, v.maxValue(0xffffffff)) })),
    }),
  ),
});

export const endingSchema: v.GenericSchema<unknown, Ending> = v.variant('kind', [
  v.object({ kind: v.picklist(['cut-off', 'recovery', 'without-closing', 'whole']) }),
  v.object({ kind: v.literal('reads'), readIndexes: v.nullable(v.array(count)) }),
]);
