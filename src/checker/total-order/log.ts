import { type AnomalyCollector, sortedIndices } from '../verdict.ts';
import type { Observations, Read } from './observations.ts';
import { PositionTable } from './position-table.ts';

/**
 * The log that all nodes should agree on, reconstructed from the reads. Each position holds the
 * first message that any read returned for it. The positions seen may have large gaps, so entries
 * are stored and numbered in the order in which they were first read, rather than by position.
 */
export class Log {
  /** For each entry, its position and the ID of its message. */
  readonly positions: number[] = [];
  readonly ids: number[] = [];
  /** For each entry, the index of the first read that returned it. */
  readonly reads: number[] = [];
  /** Number of positions at which two different messages were delivered. */
  conflictCount = 0;
  readonly #entries: PositionTable;
  /**
   * For each entry, the index of the first read that returned a different message at the same
   * position, or -1 if there is none.
   */
  readonly #conflictingReads: number[] = [];
  /**
   * For each message ID, the index of the first read that returned the message, and the position at
   * which it appeared. The index is -1 if no read returned the message.
   */
  readonly #firstReads: Int32Array;
  readonly #firstPositions: Float64Array;

  constructor({ reads, messages }: Observations) {
    this.#entries = new PositionTable(messages.length);
    this.#firstReads = new Int32Array(messages.length).fill(-1);
    this.#firstPositions = new Float64Array(messages.length);
    for (const [readIndex, read] of reads.entries()) {
      this.#addRead(read, readIndex);
    }
  }

  #addRead({ ids, from }: Read, readIndex: number): void {
    for (let offset = 0; offset < ids.length; offset++) {
      const id = ids[offset]!;
      const position = from + offset;
      const entry = this.#entries.get(position);
      if (entry < 0) {
        this.#append(position, id, readIndex);
      } else if (this.ids[entry] !== id && this.#conflictingReads[entry] === -1) {
        this.#conflictingReads[entry] = readIndex;
        this.conflictCount++;
      }

      if (this.#firstReads[id] === -1) {
        this.#firstReads[id] = readIndex;
        this.#firstPositions[id] = position;
      }
    }
  }

  #append(position: number, id: number, read: number): void {
    this.#entries.set(position, this.positions.length);
    this.positions.push(position);
    this.ids.push(id);
    this.reads.push(read);
    this.#conflictingReads.push(-1);
  }

  /**
   * Returns the index of the entry stored for a log position, or -1 if no read covered that
   * position.
   */
  entryAt(position: number): number {
    return this.#entries.get(position);
  }

  hasConflict(position: number): boolean {
    const entry = this.#entries.get(position);
    return entry >= 0 && this.#conflictingReads[entry] !== -1;
  }

  conflictPositions(): number[] {
    return this.positions.filter((_, entry) => this.#conflictingReads[entry] !== -1);
  }

  /**
   * Returns the index of the first read that found a different message at this position than an
   * earlier read did. Such a read must exist.
   */
  conflictingReadAt(position: number): number {
    return this.#conflictingReads[this.#entries.get(position)]!;
  }

  /** Returns the first observed delivery of a message, or null if there is none. */
  firstDelivery(id: number): FirstDelivery | null {
    const read = this.#firstReads[id] ?? -1;
    return read === -1 ? null : { read, position: this.#firstPositions[id]! };
  }
}

interface FirstDelivery {
  readonly read: number;
  readonly position: number;
}

/** Checks agreement (`split-brain`) and integrity (`phantom`, `failed-but-delivered`). */
export function checkLog(observations: Observations, log: Log, findings: AnomalyCollector): void {
  for (const [first, last] of toRanges(log.conflictPositions())) {
    findings.add('split-brain', observations.reads[log.conflictingReadAt(first)]?.completed, () =>
      splitBrain(observations, log, first, last),
    );
  }

  for (let id = 0; id < observations.messages.length; id++) {
    const delivery = log.firstDelivery(id);
    if (delivery !== null) {
      checkIntegrity(observations, id, delivery, findings);
    }
  }
}

function checkIntegrity(
  observations: Observations,
  id: number,
  delivery: FirstDelivery,
  findings: AnomalyCollector,
): void {
  const read = observations.reads[delivery.read]!;
  const broadcast = observations.broadcasts[id];
  const describe = (problem: string, operations: number[]) => {
    const message = observations.messages[id]!;
    const { position } = delivery;
    const delivered = `${read.node} delivered ${JSON.stringify(message)} at position ${position} (operation #${read.completed})`;
    return { sentence: `${delivered}, ${problem}.`, operations, nodes: [read.node], details: { message, position } };
  };

  if (broadcast === undefined) {
    findings.add('phantom', read.completed, () => describe('which was never broadcast', [read.completed]));
  } else if (broadcast.invoked > read.completed) {
    const problem = `before it was broadcast (operation #${broadcast.invoked})`;
    findings.add('phantom', read.completed, () => describe(problem, sortedIndices(read.completed, broadcast.invoked)));
  } else if (broadcast.outcome === 'fail' && broadcast.completed !== null) {
    const failed = broadcast.completed;
    const problem = `although its broadcast had definitely failed (operation #${failed})`;
    findings.add('failed-but-delivered', failed, () =>
      describe(problem, sortedIndices(broadcast.invoked, failed, read.completed)),
    );
  }
}

/** Whether a message was delivered before it was broadcast. */
export function isPremature(observations: Observations, log: Log, id: number): boolean {
  const delivery = log.firstDelivery(id);
  const broadcast = observations.broadcasts[id];
  if (delivery === null || broadcast === undefined) {
    return false;
  }
  return broadcast.invoked > observations.reads[delivery.read]!.completed;
}

/**
 * Groups adjacent positions into ranges, so that each range is reported once. Once two logs
 * diverge, they usually differ at all later positions for the same reason.
 */
function toRanges(positions: readonly number[]): (readonly [first: number, last: number])[] {
  const ranges: [number, number][] = [];
  for (const position of Float64Array.from(positions).sort()) {
    const range = ranges.at(-1);
    if (range !== undefined && range[1] === position - 1) {
      range[1] = position;
    } else {
      ranges.push([position, position]);
    }
  }
  return ranges;
}

/** Describes the conflict at `position`, the first of a range that ends at `last`. */
function splitBrain({ reads, messages }: Observations, log: Log, position: number, last: number) {
  const first = reads[log.reads[log.entryAt(position)]!]!;
  const other = reads[log.conflictingReadAt(position)]!;
  const messageOf = (read: Read): string => messages[read.ids[position - read.from]!]!;
  const describe = (read: Read): string =>
    `${JSON.stringify(messageOf(read))} (boot ${read.boot}, operation #${read.completed})`;

  const second =
    first.node === other.node ? `and then ${describe(other)}` : `but ${other.node} delivered ${describe(other)}`;
  const more = last === position ? '' : `; nodes differ at every position from there to ${last}`;
  return {
    sentence: `At position ${position} ${first.node} delivered ${describe(first)}, ${second}${more}.`,
    operations: sortedIndices(first.completed, other.completed),
    nodes: [...new Set([first.node, other.node])],
    details: { position, last, messages: [messageOf(first), messageOf(other)] },
  };
}
