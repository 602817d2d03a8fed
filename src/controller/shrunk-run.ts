// A shrunk run differs from others: it has a fixed list of operations, and fewer final phases.

import * as v from 'valibot';
import type { RandomState } from '../base/random.ts';
import type { SharedChoice } from './clients/bursts.ts';

/**
 * An operation at a fixed time. Instead of the operation itself, this has the random state
 * that the workload uses to choose it. This keeps the operation meaningful when earlier ones are
 * removed: for example, it still writes a fresh value, or releases whichever lock is held.
 */
export interface PlannedOperation {
  /** The time since the load began. */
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
 * - `cut-off`: at the time limit, without healing active faults; or after a number of episodes.
 * - `recovery`: once all faults are healed and every node has served a client.
 * - `reads`: once all faults are healed and the final reads are done. `readIndexes` selects reads
 *   by their positions in the workload's list of final reads, or is null for all of them.
 * - `without-closing`: like `whole`, but without the closing phase.
 * - `whole`: after all phases, like any other run.
 */
export type Ending =
  | { readonly kind: 'cut-off' | 'recovery' | 'without-closing' | 'whole' }
  | { readonly kind: 'reads'; readonly readIndexes: readonly number[] | null };

export const fullEnding: Ending = { kind: 'whole' };

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const integer = v.pipe(v.number(), v.integer());

export const plannedOperationSchema: v.GenericSchema<unknown, PlannedOperation> = v.object({
  atNs: count,
  client: count,
  node: v.string(),
  isReadOnly: v.boolean(),
  random: v.strictTuple([integer, integer, integer, integer]),
  shared: v.optional(v.object({ position: count, seed: v.pipe(count, v.maxValue(0xffffffff)) })),
});

export const endingSchema: v.GenericSchema<unknown, Ending> = v.variant('kind', [
  v.object({ kind: v.picklist(['cut-off', 'recovery', 'without-closing', 'whole']) }),
  v.object({ kind: v.literal('reads'), readIndexes: v.nullable(v.array(count)) }),
]);
