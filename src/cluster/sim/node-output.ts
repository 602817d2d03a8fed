import { lastLines, reportedCause } from '../last-lines.ts';
import { withoutHarnessFrames } from './harness-frames.ts';
import { bufferedChars, Spool } from './spool.ts';

/** The output of a simulated node's processes. */
export class NodeOutput {
  readonly all: Spool;
  /** The true time and the source location of each line, as JSON. Empty if tracing is off. */
  readonly origins = new Spool();
  /** The end of `all`. */
  tail = '';
  /** The start of the latest process's output in `tail`. */
  #processStart = 0;
  readonly #traceTime: (() => number) | null;

  /** `traceTime` returns the true time in nanoseconds. It is null if tracing is off. */
  constructor(traceTime: (() => number) | null) {
    this.#traceTime = traceTime;
    // A run that is not stored, as in a swarm, spends no time on files.
    this.all = new Spool({ usesDisk: traceTime !== null });
  }

  onProcessStart(): void {
    this.#processStart = this.tail.length;
  }

  print(text: string, source?: string): void {
    this.all.append(`${text}\n`);
    if (this.tail.length > 2 * bufferedChars) {
      const dropped = this.tail.lastIndexOf('\n', this.tail.length - bufferedChars) + 1;
      this.tail = this.tail.slice(dropped);
      this.#processStart = Math.max(0, this.#processStart - dropped);
    }
    this.tail += `${text}\n`;
    const time = this.#traceTime?.();
    if (time !== undefined) {
      this.origins.append(`${JSON.stringify({ time, source })}\n`.repeat(text.split('\n').length));
    }
  }

  /** The end of the output, as it goes into the history. */
  lastLines(): string {
    // The crash report of an earlier process says nothing about this one.
    const output = reportedCause(this.tail) === null ? this.tail : this.tail.slice(this.#processStart);
    return lastLines(withoutHarnessFrames(output));
  }

  close(): void {
    this.all.close();
    this.origins.close();
  }
}
