import * as v from 'valibot';
import type { RandomState } from '../base/random.ts';
import type { FaultEvent } from '../history/fault-events.ts';
import type { LoadLimit } from '../nemesis/nemesis.ts';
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
  readonly calls?: readonly ScriptedCall[] | undefined;
  /** The time limit of the recorded run, from which the length of the closing phase follows. */
  readonly recordedTimeLimitMs?: number | undefined;
}

export interface Moment {
  /** In nanoseconds since the start of the run. */
  readonly atNs: number;
  /** The place among the events of the same instant. See sequencer.ts. */
  readonly rank?: number | undefined;
}

/** The other acts of the harness until the end of the load. See phases/scripted-calls.ts. */
export type HarnessCall =
  | { readonly kind: 'verify-clients' | 'end-early' | 'stop-clients' | 'end-load' }
  | { readonly kind: 'status'; readonly node: string; readonly timeoutMs: number }
  | { readonly kind: 'restrict'; readonly limit: LoadLimit | null }
  | { readonly kind: 'settle'; readonly isCaughtUp: boolean };
export type ScriptedCall = HarnessCall & Moment;

/** Gets what a script needs besides the history and the clients' operations. */
export interface ScriptRecorder {
  onCall(call: ScriptedCall): void;
  onFault(event: FaultEvent, rank: number): void;
}

/**
 * An operation in a script. Instead of the operation itself, the script stores the random state
 * that the workload uses to choose it. This keeps the operation meaningful when earlier ones are
 * removed: for example, it still writes a fresh value, or releases whichever lock is held.
 */
export interface ScriptedOperation extends Moment {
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
const rank = v.optional(count);
const moment = { atNs: count, rank };
const durationMs = v.pipe(v.number(), v.finite(), v.minValue(0));
const loadLimit = v.object({
  nodes: v.array(v.string()),
  maxWrites: v.exactOptional(count),
  onlyReads: v.exactOptional(v.literal(true)),
});
const scriptedCall = v.variant('kind', [
  v.object({ ...moment, kind: v.picklist(['verify-clients', 'end-early', 'stop-clients', 'end-load']) }),
  v.object({ ...moment, kind: v.literal('status'), node: v.string(), timeoutMs: durationMs }),
  v.object({ ...moment, kind: v.literal('restrict'), limit: v.nullable(loadLimit) }),
  v.object({ ...moment, kind: v.literal('settle'), isCaughtUp: v.boolean() }),
]);

export const faultPlanSchema = v.array(
  v.object({
    name: v.string(),
    nemesis: v.string(),
    target: v.looseObject({}),
    startNs: count,
    stopNs: count,
    startRank: rank,
    stopRank: rank,
  }),
);

export const scriptSchema: v.GenericSchema<unknown, Script> = v.object({
  faults: faultPlanSchema,
  calls: v.optional(v.array(scriptedCall)),
  recordedTimeLimitMs: v.optional(durationMs),
  operations: v.array(
    v.object({
      ...moment,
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
