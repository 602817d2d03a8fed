import { createReadStream } from 'node:fs';
import { resolveFile } from '../../base/real/folder-files.ts';
import { ownValue } from '../../base/value-checks.ts';
import type { TracedEvent, TraceObserver } from '../../system/observer.ts';
import { machinesOf } from '../spec/run-spec.ts';
import { runFiles, type TestRecord } from './run-folder.ts';

/** The maximum number of bytes to read from each trace. This keeps the reading time to a few seconds. */
const maxTraceBytes = 512 * 1024 * 1024;
const maxLineChars = 1024 * 1024;

export interface MergedLine {
  readonly node: string;
  /** The line's timestamp, in nanoseconds since the start of the run. */
  readonly timeNs: number;
  /** The parsed event. Null if the line could not be parsed, or if this entry marks a gap in the trace. */
  readonly event: TracedEvent | null;
  /** Whether this entry marks a gap in the trace. Gaps are caused by overlong lines, an oversized trace or a disk error. */
  readonly isGap: boolean;
}

/** A run's traces, merged in time order. Clocks differ slightly, so lines from different nodes may be out of order. */
export class MergedTraces {
  readonly nodes: readonly string[];
  readonly #readers: readonly TraceReader[];

  constructor(
    folder: string,
    { options, traceOffsetsNs }: Pick<TestRecord, 'options' | 'traceOffsetsNs'>,
    { parse }: TraceObserver,
  ) {
    this.#readers = machinesOf(options).flatMap((node) => {
      const path = resolveFile(folder, `${runFiles.nodes}/${node}/trace.jsonl`);
      const offsetNs = ownValue(traceOffsetsNs, node);
      return path === null || offsetNs === undefined ? [] : [new TraceReader(path, node, offsetNs, parse)];
    });
    this.nodes = this.#readers.map(({ node }) => node);
  }

  /** Returns the earliest remaining line from any node, or null if there are no more. */
  async next(): Promise<MergedLine | null> {
    let earliest: TraceReader | null = null;
    for (const reader of this.#readers) {
      if (reader.isEmpty && !reader.isDone) await reader.fill();
      if (!reader.isEmpty && (earliest === null || reader.timeNs < earliest.timeNs)) earliest = reader;
    }
    return earliest?.take() ?? null;
  }
}

/** Reads ahead in one node's trace, and converts its timestamps to the run's clock. */
class TraceReader {
  readonly node: string;
  /** The next line's timestamp, in nanoseconds since the start of the run. */
  timeNs = 0;
  isDone = false;
  readonly #lines: AsyncGenerator<readonly string[] | null>;
  readonly #offsetNs: number;
  readonly #parse: TraceObserver['parse'];
  #events: readonly (TracedEvent | null)[] = [];
  #isGap = false;
  #index = 0;

  constructor(path: string, node: string, offsetNs: number, parse: TraceObserver['parse']) {
    this.node = node;
    this.#parse = parse;
    this.#lines = readLineBatches(path);
    this.#offsetNs = offsetNs;
  }

  get isEmpty(): boolean {
    return this.#index === this.#events.length;
  }

  async fill(): Promise<void> {
    while (this.isEmpty) {
      const { value, done } = await this.#lines.next();
      if (done) {
        this.isDone = true;
        return;
      }
      this.#isGap = value === null;
      this.#events = value === null ? [null] : value.map(this.#parse);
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
    if (event) this.timeNs = event.time + this.#offsetNs;
  }
}

/** Reads a file's lines in batches. Yields null to mark a gap caused by an overlong line, an oversized file or a disk error. */
export async function* readLineBatches(
  path: string,
  maxBytes = maxTraceBytes,
): AsyncGenerator<readonly string[] | null> {
  const decoder = new TextDecoder();
  let remainingBytes = maxBytes;
  let partialLine = '';
  try {
    for await (const chunk of createReadStream(path) as AsyncIterable<Buffer>) {
      const bytes = chunk.subarray(0, remainingBytes);
      remainingBytes -= bytes.length;
      const lines = (partialLine + decoder.decode(bytes, { stream: true })).split('\n');
      partialLine = lines.pop() ?? '';
      yield lines.filter((line) => line !== '');
      if (bytes.length < chunk.length) {
        yield null;
        return;
      }
      // The unfinished line is too long to be a trace line. Discard what has been buffered and mark a gap. The rest of that line is yielded later as
      // a line of its own, which will fail to parse.
      if (partialLine.length > maxLineChars) {
        partialLine = '';
        yield null;
      }
    }
  } catch {
    // After a disk error, treat the rest of the trace as missing. An incomplete report is better than none.
    yield null;
  }
  if (partialLine !== '') yield [partialLine];
}
