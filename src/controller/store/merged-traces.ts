import { ownValue } from '../../base/value-checks.ts';
import type { TracedEvent, TraceObserver } from '../../system/observer.ts';
import { machinesOf, type RunSpec } from '../spec/run-spec.ts';

export interface MergedLine {
  readonly node: string;
  /** The line's timestamp, in nanoseconds since the start of the run. */
  readonly timeNs: number;
  /**
   * The parsed event. Null if the line could not be parsed, or if this entry marks a gap in the
   * trace.
   */
  readonly event: TracedEvent | null;
  /**
   * Whether this entry marks a gap in the trace. Gaps are caused by overlong lines, an oversized
   * trace or a disk error.
   */
  readonly isGap: boolean;
}

export type TracedRun = { readonly options: RunSpec; readonly traceOffsetsNs: Readonly<Record<string, number>> };
/**
 * Returns a node's whole trace, or its lines in batches with null for a gap. Returns null if the
 * node has no trace.
 */
export type TraceSource = (node: string) => string | LineBatches | null;
type LineBatches = AsyncIterator<readonly string[] | null> | Iterator<readonly string[]>;

/**
 * A run's traces, merged in time order. Clocks differ slightly, so lines from different nodes may
 * be out of order.
 */
export class MergedTraces {
  readonly nodes: readonly string[];
  readonly #readers: readonly TraceReader[];

  constructor(source: TraceSource, { options, traceOffsetsNs }: TracedRun, { parse }: TraceObserver) {
    this.#readers = machinesOf(options).flatMap((node) => {
      const trace = source(node);
      const offsetNs = ownValue(traceOffsetsNs, node);
      if (trace === null || offsetNs === undefined) {
        return [];
      }
      const batches = typeof trace === 'string' ? asOneBatch(trace) : trace;
      return [new TraceReader(batches, node, offsetNs, parse)];
    });
    this.nodes = this.#readers.map(({ node }) => node);
  }

  /** Returns the earliest remaining line from any node, or null if there are no more. */
  async next(): Promise<MergedLine | null> {
    let earliest: TraceReader | null = null;
    for (const reader of this.#readers) {
      if (reader.isEmpty && !reader.isDone) {
        await reader.fill();
      }
      if (!reader.isEmpty && (earliest === null || reader.timeNs < earliest.timeNs)) {
        earliest = reader;
      }
    }
    return earliest?.take() ?? null;
  }
}

function asOneBatch(trace: string): LineBatches {
  const lines = trace.match(/.+/g) ?? [];
  return [lines].values();
}

/** Reads ahead in one node's trace, and converts its timestamps to the run's clock. */
class TraceReader {
  readonly node: string;
  /** The next line's timestamp, in nanoseconds since the start of the run. */
  timeNs = 0;
  isDone = false;
  readonly #lines: LineBatches;
  readonly #offsetNs: number;
  readonly #parse: TraceObserver['parse'];
  #events: readonly (TracedEvent | null)[] = [];
  #isGap = false;
  #index = 0;

  constructor(lines: LineBatches, node: string, offsetNs: number, parse: TraceObserver['parse']) {
    this.node = node;
    this.#parse = parse;
    this.#lines = lines;
    this.#offsetNs = offsetNs;
  }

  get isEmpty(): boolean {
    return this.#index === this.#events.length;
  }

  /** Reads batches until one has a line, or the trace ends. */
  async fill(): Promise<void> {
    while (this.isEmpty) {
      const { value, done } = await this.#lines.next();
      if (done) {
        this.isDone = true;
        return;
      }
      this.#isGap = value === null;
      this.#events = value === null ? [null] : value.map((line: string) => this.#parse(line, this.node));
      this.#index = 0;
    }
    this.#updateTime();
  }

  take(): MergedLine {
    const { node, timeNs } = this;
    const isGap = this.#isGap;
    const event = this.#events[this.#index++] ?? null;
    this.#updateTime();
    return { node, timeNs, event, isGap };
  }

  #updateTime(): void {
    const event = this.#events[this.#index];
    // An unparsable line has no timestamp, so it inherits the previous line's.
    if (event) {
      this.timeNs = event.time + this.#offsetNs;
    }
  }
}
