// Defines how a history records faults. A nemesis named `X` makes two calls for each fault:
// `start-X` injects it, and `stop-X` heals it. Both invocations and both completions have the
// fault's name in the field `fault`.
//
// The invocation of `start-X` declares the fault's effects, and the completions may add effects
// that were observed. Checks and reports rely only on these effects, never on a nemesis's name or a
// description.

import * as v from 'valibot';
import { recordOf } from '../base/value-checks.ts';
import type { ValueOf } from './event-values.ts';
import type { NewOperation } from './operation.ts';

const nodes = v.array(v.string());
const onNodes = <const Kind extends string>(kind: Kind) => v.object({ kind: v.literal(kind), nodes });

const faultEffect = v.variant('kind', [
  /** The links drop all packets. `shape` is that of a partition, such as `bridge`. */
  v.object({
    kind: v.literal('cut'),
    links: v.array(v.object({ from: v.string(), to: v.string() })),
    shape: v.optional(v.string()),
  }),
  /**
   * The processes are stopped until the fault is healed (`down`), or only briefly (`restarted`).
   */
  v.object({ kind: v.picklist(['down', 'restarted']), nodes, by: v.picklist(['kill', 'term', 'power']) }),
  onNodes('paused'),
  /** All links of the nodes are slow or lossy, or break connections. */
  onNodes('degraded'),
  onNodes('slow-disk'),
  /** The disks may fail calls or corrupt files. If that happens, the node is also `damaged`. */
  onNodes('faulty-disk'),
  /** Data may be corrupt or missing, even after the fault is healed. */
  onNodes('damaged'),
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
const faultEffects = v.array(faultEffect);

/** One thing that a fault does to the cluster. */
export type FaultEffect = ValueOf<typeof faultEffect>;

interface FaultEvent {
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

/** Returns the effects that a fault's operation records. Histories from other tools have none. */
export function effectsOf(operation: NewOperation | null | undefined): readonly FaultEffect[] {
  const { effects } = recordOf(operation?.value);
  return effects !== undefined && v.is(faultEffects, effects) ? effects : [];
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
