import { type AnomalyCollector, sortedIndices } from '../verdict.ts';
import { isPremature, type Log } from './log.ts';
import type { Observations, Read } from './observations.ts';

/** Evidence that a message is at a given log position: either an acknowledgement or a delivery. */
export interface PositionClaim {
  /** The index of the completion that proves the position. */
  readonly completed: number;
  readonly position: number;
  readonly message: string;
  /** The node whose delivery proves the position. Null if an acknowledgement proves it. */
  readonly deliveredBy: string | null;
}

/**
 * All evidence of messages' log positions, sorted by time. Each item is called a claim. An
 * acknowledgement yields one claim, for the acknowledged position. A read also yields one, for the
 * highest position that it returned. Positions at which nodes delivered different messages prove
 * nothing and are skipped.
 */
export class PositionClaims {
  length = 0;
  readonly #observations: Observations;
  /**
   * The completion index of each acknowledgement or read that reveals a message's log position, in
   * ascending order.
   */
  readonly #completions: Float64Array;
  readonly #positions: Float64Array;
  /**
   * The operation that revealed each log position. With n acknowledgements, `i` < n means
   * acknowledgement `i`, and any other `i` means read `i - n`.
   */
  readonly #sources: Int32Array;

  constructor(observations: Observations, log: Log) {
    const { completedAcks: acks, reads } = observations;
    this.#observations = observations;
    const capacity = acks.length + reads.length;
    this.#sources = new Int32Array(capacity);
    this.#positions = new Float64Array(capacity);
    this.#completions = new Float64Array(capacity);

    // Merge the two lists by completion. One extra round, with a dummy acknowledgement that `#add`
    // ignores, takes the reads after the last real one.
    let next = 0;
    for (let ack = 0; ack <= acks.length; ack++) {
      const { completed, position } = acks[ack] ?? { completed: Number.POSITIVE_INFINITY, position: 0 };
      for (let read = reads[next]; read !== undefined && read.completed < completed; read = reads[++next]) {
        this.#add(acks.length + next, read.completed, lastAgreedPosition(read, log));
      }
      this.#add(ack, completed, position);
    }
  }

  /**
   * Records that an acknowledgement or read revealed a log position. Ignores position 0, which
   * means "no position".
   */
  #add(source: number, completed: number, position: number): void {
    if (position === 0) {
      return;
    }
    this.#sources[this.length] = source;
    this.#completions[this.length] = completed;
    this.#positions[this.length] = position;
    this.length++;
  }

  /** Returns Infinity beyond the last claim, which ends a scan by time. */
  completed(index: number): number {
    return index < this.length ? this.#completions[index]! : Number.POSITIVE_INFINITY;
  }

  position(index: number): number {
    return this.#positions[index]!;
  }

  claim(index: number): PositionClaim {
    const { completedAcks: acks, reads, messages } = this.#observations;
    const source = this.#sources[index]!;
    const position = this.position(index);
    const ack = acks[source];
    if (ack !== undefined) {
      return { ...ack, deliveredBy: null };
    }
    const { completed, ids, from, node } = reads[source - acks.length]!;
    return { completed, position, message: messages[ids[position - from]!]!, deliveredBy: node };
  }
}

/** Returns the highest position in a read on which all nodes agree, or 0 if there is none. */
function lastAgreedPosition({ from, end }: Read, log: Log): number {
  for (let position = end; position >= from; position--) {
    if (!log.hasConflict(position)) {
      return position;
    }
  }
  return 0;
}

/**
 * Checks real-time order (`realtime`). If message A was acknowledged or delivered before the
 * broadcast of message B began, A must have a lower position than B. Positions are taken from
 * acknowledgements and from deliveries, except where nodes delivered different messages at the same
 * position.
 */
export function checkRealtimeOrder(
  observations: Observations,
  log: Log,
  claims: PositionClaims,
  findings: AnomalyCollector,
): void {
  const { acks, reads, messages } = observations;

  // Each message's lowest known position, or Infinity, and the operation that proves it.
  const lowest = new Float64Array(messages.length).fill(Number.POSITIVE_INFINITY);
  const proofs = new Float64Array(messages.length);
  for (const { id, position, completed } of acks) {
    lowest[id] = position;
    proofs[id] = completed;
  }
  log.positions.forEach((position, entry) => {
    const id = log.ids[entry]!;
    if (position >= lowest[id]! || log.hasConflict(position)) {
      return;
    }
    lowest[id] = position;
    proofs[id] = reads[log.reads[entry]!]!.completed;
  });

  // Sweep over the broadcasts in invocation order. `highest` is the index of the claim with the
  // highest position among those completed so far, or -1 before the first.
  let highest = -1;
  let scannedCount = 0;
  for (const { id, message, invoked } of observations.broadcasts) {
    for (; claims.completed(scannedCount) < invoked; scannedCount++) {
      if (highest < 0 || claims.position(scannedCount) > claims.position(highest)) {
        highest = scannedCount;
      }
    }

    const position = lowest[id]!;
    if (highest < 0 || position > claims.position(highest)) {
      continue;
    }
    // Skip a message that was delivered before it was broadcast, because it has already been
    // reported as a phantom.
    if (isPremature(observations, log, id)) {
      continue;
    }

    const before = claims.claim(highest);
    const earlier =
      before.deliveredBy === null
        ? `${JSON.stringify(before.message)} had been acknowledged at position ${before.position} (operation #${before.completed})`
        : `${before.deliveredBy} had delivered ${JSON.stringify(before.message)} at position ${before.position} (operation #${before.completed})`;
    const operation = proofs[id]!;
    findings.add('realtime', operation, () => ({
      sentence: `Message ${JSON.stringify(message)} was broadcast (operation #${invoked}) after ${earlier}, but it is at position ${position} (operation #${operation}).`,
      operations: sortedIndices(before.completed, invoked, operation),
      details: { message, position, before: before.message },
    }));
  }
}

/**
 * Checks that no message has a position higher than the number of broadcasts begun so far.
 * Positions are consecutive from 1. If a message is at position 10 after only 8 broadcasts, some
 * earlier position must be empty or hold an unknown message, even if no read shows it. Skipped if
 * another check has found an anomaly, because that anomaly may be the cause.
 */
export function checkPositionGaps(
  observations: Observations,
  claims: PositionClaims,
  findings: AnomalyCollector,
): void {
  if (findings.total > 0) {
    return;
  }

  const { broadcasts } = observations;
  let invokedCount = 0;
  for (let index = 0; index < claims.length; index++) {
    while ((broadcasts[invokedCount]?.invoked ?? Number.POSITIVE_INFINITY) < claims.completed(index)) {
      invokedCount++;
    }
    if (claims.position(index) <= invokedCount) {
      continue;
    }

    const claim = claims.claim(index);
    const count = invokedCount;
    findings.add('gap', claim.completed, () => ({
      sentence: `${describeClaim(claim)}, when only ${count} messages had been broadcast, so the log has a gap before that position.`,
      operations: sortedIndices(claim.completed),
      ...(claim.deliveredBy === null ? {} : { nodes: [claim.deliveredBy] }),
      details: { message: claim.message, position: claim.position, broadcast: count },
    }));
  }
}

function describeClaim({ message, position, completed, deliveredBy }: PositionClaim): string {
  const location = `at position ${position} (operation #${completed})`;
  return deliveredBy === null
    ? `Message ${JSON.stringify(message)} was acknowledged ${location}`
    : `${deliveredBy} delivered ${JSON.stringify(message)} ${location}`;
}
