import { limitTexts } from '../base/error-text.ts';
import type { Clock } from '../base/ports/clock.ts';
import { isRecord, recordOf } from '../base/value-checks.ts';
import { formatJson } from './formats/json.ts';
import type { NewOperation, Operation } from './operation.ts';

/** Receives a serialized history. Throws if the text cannot be stored. */
export interface HistorySink {
  append(text: string): void;
  close(): void;
}

/**
 * Records a run's history. Each operation is assigned an index and a time, written to the sink and
 * kept in memory for the checkers.
 */
export class HistoryWriter {
  readonly #sink: HistorySink;
  readonly #clock: Clock;
  readonly #startNs: number;
  readonly #operations: Operation[] = [];
  readonly #redact: (operation: Operation) => Operation;
  readonly #written: Operation[] = [];
  #time = 0;

  /**
   * `startNs` is the run's start time according to `clock`. `redact` removes secrets from each
   * operation before it goes to the sink.
   */
  constructor(sink: HistorySink, clock: Clock, startNs: number, redact = (operation: Operation) => operation) {
    this.#redact = redact;
    this.#sink = sink;
    this.#clock = clock;
    this.#startNs = startNs;
  }

  /** All recorded operations. The array grows during the run. */
  get operations(): readonly Operation[] {
    return this.#operations;
  }

  /** The redacted operations, as written to the sink. Only these may be shown or stored. */
  get written(): readonly Operation[] {
    return this.#written;
  }

  /**
   * Records an operation at the current time. The caller must not modify the operation's value
   * afterwards.
   */
  append(operation: NewOperation): Operation {
    // Recorded times never decrease, even if the clock goes backwards.
    this.#time = Math.max(this.#time, this.#clock.nowNs() - this.#startNs);
    const recorded: Operation = { index: this.#operations.length, time: this.#time, ...withLimitedTexts(operation) };
    this.#operations.push(recorded);
    const written = this.#redact(recorded);
    this.#written.push(written);
    this.#sink.append(formatOperation(written));
    return recorded;
  }

  close(): void {
    this.#sink.close();
  }
}

/**
 * The checkers get the shortened texts too, so that a stored run is checked alike. Clients' keys
 * and values stay whole, because verdicts depend on them, and so does a fault's target, for
 * replays.
 */
function withLimitedTexts(operation: NewOperation): NewOperation {
  const { process, value, error } = operation;
  if (process !== 'nemesis') {
    return error === undefined ? operation : { ...operation, error: limitTexts(error) };
  }
  const limited = limitTexts(operation);
  return limited !== operation && isRecord(value) && 'target' in value
    ? { ...limited, value: { ...recordOf(limited.value), target: value['target'] } }
    : limited;
}

/** Formats an operation as a line of `history.jsonl`, including the line break. */
export function formatOperation(operation: Operation): string {
  const { index, time, type, process, f, key, value, error, node, version, final } = operation;
  return `${formatJson({ index, time, type, process, f, key, value, error, node, version, final })}\n`;
}
