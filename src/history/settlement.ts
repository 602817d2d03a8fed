// The value of a `settle` event: how a wait for one condition ended
// (`controller/settle/settle.ts`).

import * as v from 'valibot';
import type { ValueOf } from './event-values.ts';
import { caveat } from './event-values.ts';

const excuse = v.picklist([
  // The run was asked to stop, or another fault began.
  'interrupted',
  // A node could not be read, or most nodes had exited.
  'unresponsive',
  // The cluster was still catching up at the overall time limit.
  'progressing',
  // The host was too slow for the system to be blamed.
  'overloaded',
]);
/** Why a wait ended too early to prove that the cluster is stuck. */
export type Excuse = ValueOf<typeof excuse>;

/** How the wait for the final reads to agree ended. The workload's checkers need to know that. */
export const convergenceOutcome = v.picklist(['settled', 'stuck', ...excuse.options]);
export type ConvergenceOutcome = ValueOf<typeof convergenceOutcome>;

const failingOperation = v.object({
  node: v.string(),
  f: v.string(),
  /** Present if only operations on this key failed, while other keys were served. */
  key: v.optional(v.string()),
  failed: v.number(),
  attempted: v.number(),
  /** The last error. */
  code: v.string(),
  message: v.string(),
});
/** A kind of operation that a node still failed when its time to recover was over. */
export type FailingOperation = ValueOf<typeof failingOperation>;

const gap = v.object({
  /** The kind of anomaly. The default is `no-recovery`. */
  kind: v.optional(v.string()),
  sentence: v.string(),
  nodes: v.optional(v.array(v.string())),
  details: v.optional(v.record(v.string(), v.unknown())),
  /** The operation that failed most. The checker adds since when it has, and its last error. */
  failing: v.optional(failingOperation),
  /** For how long nothing was delivered. The checker adds the fault of that time. */
  silentMs: v.optional(v.number()),
});
/** Something that a condition still lacks. It becomes an anomaly if the cluster is stuck. */
export type Gap = ValueOf<typeof gap>;

const observation = v.object({
  /** The condition holds if there are none. */
  gaps: v.array(gap),
  /** Says in one clause what was seen. It becomes the reason of the check. */
  summary: v.optional(v.string()),
  excuse: v.optional(excuse),
  /** Says what could not be found out. The verdict is then unknown, with or without gaps. */
  doubt: v.optional(v.string()),
  /**
   * What the gaps rest on, and so how much of a stall of the host excuses them.
   * - `timeout`, the default: a stall that took away a part of the timeout.
   * - `last-failures`: any stall around the clients' last few failures.
   * - `certain`: none, as with a node that has exited.
   */
  evidence: v.optional(v.picklist(['timeout', 'last-failures', 'certain'])),
  /** They contain no counts, so that a swarm can group equal ones across runs. */
  warnings: v.optional(v.array(caveat)),
  /** These three are as in a `CheckerResult`. */
  hasCaveat: v.optional(v.boolean()),
  untested: v.optional(v.boolean()),
  stats: v.optional(v.record(v.string(), v.unknown())),
});
/** What one poll of a condition has found. */
export type Observation = ValueOf<typeof observation>;

const check = v.picklist(['startup', 'recovery', 'replicas', 'finalChecks', 'subscriptions']);
/** The checks of a run whose verdicts come from `settle` events. */
export type SettleCheck = ValueOf<typeof check>;

export const settlement = v.object({
  condition: v.string(),
  subject: v.optional(v.string()),
  check: v.nullable(check),
  /**
   * `settled`: no gap is left. `unknown`: the gaps have an excuse or a doubt. Otherwise `stuck`.
   */
  outcome: v.picklist(['settled', 'stuck', 'unknown']),
  timeoutMs: v.number(),
  durationNs: v.number(),
  ...observation.entries,
});
export type Settlement = ValueOf<typeof settlement>;
