import { ownValue } from '../base/value-checks.ts';
import { isIntegerFrom } from '../checker/log/calls.ts';
import type { Anomaly } from '../checker/verdict.ts';

/**
 * Plain-language explanations of the anomaly kinds, for readers unfamiliar with the terminology.
 */
const kindDescriptions: Readonly<Record<string, string>> = {
  'stale-read': 'a read returned a value that had already been overwritten',
  'stale-version': 'a version went back, or a write did not get a new one',
  'stale-token': 'a lock was granted with a token that cannot fence off an earlier holder',
  'thin-air-read': 'a read returned a value that was never written',
  nonlinearizable: 'no order of the operations explains what they returned',
  G0: 'dirty write: transactions overwrote each other’s writes in different orders',
  G1a: 'aborted read: a transaction saw the write of one that failed',
  G1b: 'intermediate read: a transaction saw a write that the writing transaction later overwrote',
  G1c: 'circular information flow: transactions saw each other’s writes, so none can have come first',
  'G-single': 'read skew, or a stale read: a transaction missed a write, though it is ordered after that write',
  'G-nonadjacent': 'a dependency cycle has several read-write anti-dependencies, no two of them adjacent',
  'G2-item': 'write skew: transactions missed each other’s writes, so none can have come first',
  'lost-update': 'several transactions read the same version and overwrote it, so all but one update is lost',
  'future-read': 'a transaction read one of its own writes before making it',
  internal: 'a transaction did not see what it had itself read or written before',
};

/**
 * Explanations of the anomaly kinds that the checkers of ordered logs report. Other checkers use
 * some of these names in another sense.
 */
const logDescriptions: Readonly<Record<string, string>> = {
  phantom: 'a reader got an entry that nobody had written, or that it had not asked for',
  'failed-but-delivered': 'a reader got an entry although its write had definitely failed',
  duplicated: 'one write was delivered twice',
  lost: 'a write was acknowledged, but readers do not find it in its place in the log',
  'wrong-ack': 'an acknowledgement names the wrong entry, or the wrong place in the log',
  'split-brain': 'two responses have different entries in the same place in the log',
  realtime: 'a write got a place that the log had already reached before the write began',
  gap: 'a part of the log was passed over without being delivered',
  'went-back': 'a reader returned to a part of the log that it had already passed',
  'stale-read': 'a read found the log shorter than it was before the read began',
  'not-converged': 'a reader had time to catch up, but still lacks the end of the log',
  G1a: 'aborted read: a consumer polled a record whose send or transaction had definitely failed',
  G1c: 'circular information flow: transactions polled each other’s records, so none can have committed first',
  'inconsistent-offsets': 'two responses have different records at the same offset',
  'poll-skip': 'a consumer passed over a record without polling it',
  'nonmonotonic-poll': 'a consumer returned to an offset that it had already passed',
  'nonmonotonic-send': 'a record got an offset that the log had already reached before it was sent',
  'int-nonmonotonic-send': 'the records of a transaction are not in the order in which it sent them',
  'precommitted-read': 'a consumer polled a record of a transaction that was still open',
  'torn-transaction': 'a transaction committed, but one of its records is not in the log',
  'fractured-revision': 'one response had only some of the events of an atomic update',
  'false-compaction': 'a watch was cancelled, although the revisions that it needed had not been compacted',
};

/** The position, offset or revision of an anomaly of the log checker. Null for other anomalies. */
export function logPositionOf({ kind, details }: Anomaly): number | null {
  const position = details?.['position'];
  return Object.hasOwn(logDescriptions, kind) && isIntegerFrom(0, position) ? position : null;
}

const scopeDescriptions: Readonly<Record<string, string>> = {
  realtime: 'taking real-time order into account',
  process: 'taking per-process order into account',
};

/** Explains why one transaction in a cycle comes before the next. */
const edgeDescriptions: Readonly<Record<string, string>> = {
  ww: 'the next transaction overwrote this one’s write',
  wr: 'the next transaction read this one’s write',
  rw: 'the next transaction overwrote a value that this one read',
  realtime: 'this transaction completed before the next one began',
  process: 'the same process ran this transaction first',
};

/**
 * Returns the explanation for an anomaly kind, or null if anomalies of that kind are
 * self-explanatory. Some kinds, such as `stale-read`, mean something else for ordered logs.
 * `example` is an anomaly of the kind, from which the right meaning is chosen.
 */
export function describeAnomalyKind(kind: string, example?: Anomaly): string | null {
  if (example !== undefined && logPositionOf(example) !== null) {
    return ownValue(logDescriptions, kind) ?? null;
  }

  // For example, `G1c-realtime` is the kind `G1c` with the scope `realtime`.
  const [, base = kind, scope = ''] = /^(.*?)(?:-(process|realtime))?$/.exec(kind) ?? [];
  const description = ownValue(kindDescriptions, base);
  if (description === undefined) {
    return null;
  }
  return scopeDescriptions[scope] === undefined ? description : `${description}; ${scopeDescriptions[scope]}`;
}

export function describeEdgeKind(kind: string): string | null {
  return ownValue(edgeDescriptions, kind) ?? null;
}
