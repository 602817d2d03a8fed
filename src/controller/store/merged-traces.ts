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
 * Returns the lines of a node's trace in batches, with null for a gap. Returns null if the
 * node has no trace.
 */
export type TraceSource = (node: string) => LineBatches | null;
type LineBatches = AsyncIterable<readonly string[] | null> | Iterable<readonly string[]>;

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
      return [{ node, batches: parseBatches(trace, node, offsetNs, parse), lines: [] }];
    });
    this.nodes = this.#readers.map(({ node }) => node);
  }

  /** Returns the earliest remaining line from any node, or null if there are no more. */
  async next(): Promise<MergedLine | null> {
    let earliest: MergedLine[] | null = null;
    for (const reader of this.#readers) {
      while (reader.lines?.length === 0) {
        reader.lines = (await reader.batches.next()).value?.reverse();
      }
      if (reader.lines !== undefined && (earliest === null || reader.lines.at(-1)!.timeNs < earliest.at(-1)!.timeNs)) {
        earliest = reader.lines;
      }
    }
    return earliest?.pop() ?? null;
  }
}

interface TraceReader {
  readonly node: string;
  readonly batches: AsyncIterator<MergedLine[], void>;
  /** The rest of the current batch, with the next line last. Undefined once the trace has ended. */
  lines: MergedLine[] | undefined;
}

/** Parses one node's trace, and converts its timestamps to the run's clock. */
async function* parseBatches(batches: LineBatches, node: string, offsetNs: number, parse: TraceObserver['parse']) {
  let timeNs = 0;
  for await (const batch of batches) {
    const events = batch?.map((line) => parse(line, node)) ?? [null];
    yield events.map((event): MergedLine => {
      // An unparsable line has no timestamp, so it inherits the previous line's.
      timeNs = event ? event.time + offsetNs : timeNs;
      return { node, timeNs, event, isGap: batch === null };
    });
  }
}
