// Defines how a history records faults. A nemesis named `X` makes two calls for each fault:
// `start-X` injects it, and `stop-X` heals it. Both invocations and both completions have the
// fault's name in the field `fault`.
//
// The invocation of `start-X` declares the fault's effects, and the completions may add effects
// that were observed. Checks and reports rely only on these effects, never on a nemesis's name or a
// description.

import * as v from 'valibot';
import { recordOf } from '../base/value-checks.ts';
import { caveat, discardedChanges, type ValueOf } from './event-values.ts';
import type { NewOperation } from './operation.ts';

const nodes = v.array(v.string());
const links = v.array(v.object({ from: v.string(), to: v.string() }));
/** Set if only the packets from or to this port are affected. */
const port = v.optional(v.number());
const onNodes = <const Kind extends string>(kind: Kind) => v.object({ kind: v.literal(kind), nodes });

export const faultEffect = v.variant('kind', [
  /** The links drop all packets. `shape` is that of a partition, such as `bridge`. */
  v.object({
    kind: v.literal('cut'),
    links,
    shape: v.optional(v.string()),
    port,
  }),
  /**
   * The processes are stopped until the fault is healed (`down`), or only briefly (`restarted`).
   */
  v.object({ kind: v.picklist(['down', 'restarted']), nodes, by: v.picklist(['kill', 'term', 'power']) }),
  onNodes('paused'),
  /** The nodes' links, or only `links`, are slow (`isSlow`) or lossy, or break connections. */
  v.object({
    kind: v.literal('degraded'),
    nodes,
    isSlow: v.optional(v.literal(true)),
    links: v.optional(links),
    port,
  }),
  /** Clients get no response from the nodes, although their requests may take effect. */
  onNodes('disconnected'),
  onNodes('slow-disk'),
  /** The disks may fail calls or corrupt files. If that happens, the node is also `damaged`. */
  onNodes('faulty-disk'),
  /**
   * Data may be corrupt or missing, even after the fault is healed. With `wasOnlyFull`, the files
   * lack only writes that failed, so the node must work again.
   */
  v.object({ kind: v.literal('damaged'), nodes, wasOnlyFull: v.optional(v.literal(true)) }),
  /** The clocks are wrong. Expiry times that the nodes store meanwhile stay wrong after healing. */
  onNodes('skewed'),
  /** The databases delay writes, to make races more likely. The writes still succeed. */
  onNodes('delaying'),
  /** The stubs, which stand in for outside services, respond with errors. */
  onNodes('failing'),
  /** The nodes get another role, address or version. */
  onNodes('reconfigured'),
  /** The user's code acts on the nodes, and may do anything. */
  onNodes('custom'),
]);

/** One thing that a fault does to the cluster. */
export type FaultEffect = ValueOf<typeof faultEffect>;

/**
 * A field that reads as absent if it has another type. Other tools name their faults as we do, but
 * may record anything, and one odd field must not hide a fault.
 */
function lenient<Schema extends v.GenericSchema>(schema: Schema) {
  return v.fallback(v.optional(schema), undefined);
}

const text = lenient(v.string());
const texts = lenient(v.array(v.string()));
const flag = lenient(v.boolean());
const effects = lenient(v.array(faultEffect));

/** The value of the invocation of `start-X`. `FaultRecord` documents the fields. */
export const faultDeclaration = v.object({
  fault: text,
  description: text,
  title: text,
  verb: text,
  effects,
  leavesQuorum: flag,
  hit: texts,
  hub: text,
  action: lenient(
    v.object({ name: v.string(), node: v.string(), fault: v.optional(v.string()), point: v.optional(v.string()) }),
  ),
  leader: lenient(v.nullable(v.string())),
  group: text,
  nodeCount: lenient(v.number()),
  /** What the nemesis needs to inject the same fault again. */
  target: lenient(v.looseObject({})),
});
export type FaultDeclaration = Partial<ValueOf<typeof faultDeclaration>>;

/** The value of either completion. `Evidence` in nemesis/nemesis.ts documents the fields. */
export const faultEvidence = v.object({
  evidence: texts,
  effective: flag,
  effects,
  stillActive: flag,
  unnoticed: lenient(v.literal(true)),
  discarded: lenient(v.record(v.string(), discardedChanges)),
  warnings: lenient(v.array(caveat)),
  observed: lenient(
    v.object({
      /** The outcome of an action, as in `FaultRecord.action`. */
      error: lenient(v.nullable(v.string())),
      reached: flag,
      /** The disk call before which the node was to crash, or null if it never got there. */
      stoppedAt: v.optional(v.unknown()),
    }),
  ),
});

export interface FaultEvent {
  readonly phase: 'injecting' | 'injected' | 'healing' | 'healed';
  readonly nemesis: string;
  /** The fault's name, or the nemesis's name if the history has none, as one from Jepsen may. */
  readonly fault: string;
}

/** Returns the fault and phase that an operation records, or null if it belongs to no fault. */
export function faultEventOf({ process, type, f, value }: NewOperation): FaultEvent | null {
  const match = process === 'nemesis' ? /^(start|stop)-(.*)/.exec(f) : null;
  if (match === null) {
    return null;
  }
  const [, call, nemesis = ''] = match;
  const [invoked, completed] =
    call === 'start' ? (['injecting', 'injected'] as const) : (['healing', 'healed'] as const);
  const { fault } = recordOf(value);
  return {
    phase: type === 'invoke' ? invoked : completed,
    nemesis,
    fault: typeof fault === 'string' ? fault : nemesis,
  };
}

/** Reads what the invocation of `start-X` declares about its fault. Never throws. */
export function declarationOf(invocation: NewOperation | undefined): FaultDeclaration {
  return v.parse(faultDeclaration, recordOf(invocation?.value));
}

/** Reads what a completion of `start-X` or `stop-X` has observed. Never throws. */
export function evidenceOf(completion: NewOperation | null | undefined): ValueOf<typeof faultEvidence> {
  return v.parse(faultEvidence, recordOf(completion?.value));
}

interface WithEffects {
  readonly effects?: readonly FaultEffect[] | undefined;
}

/** The nodes that an effect touches. For a cut, those are both ends of each link. */
export function nodesOf(effect: FaultEffect): readonly string[] {
  return effect.kind === 'cut' ? effect.links.flatMap(({ from, to }) => [from, to]) : effect.nodes;
}

/** The nodes on which a fault has one of these effects. */
export function nodesWith({ effects = [] }: WithEffects, ...kinds: readonly FaultEffect['kind'][]): string[] {
  return [...new Set(effects.filter(({ kind }) => kinds.includes(kind)).flatMap(nodesOf))];
}

/** Whether a fault's effects are known, and all pass the test. */
export function hasOnly({ effects = [] }: WithEffects, test: (effect: FaultEffect) => boolean): boolean {
  return effects.length > 0 && effects.every(test);
}
