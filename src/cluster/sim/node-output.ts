import { type LastOutput, lastOutputOf } from '../last-lines.ts';
import { withoutHarnessFrames } from './harness-frames.ts';
import { bufferedChars, Spool } from './spool.ts';

/** The output of a simulated node's processes. */
export class NodeOutput {
  readonly all: Spool;
  /** The true time and the source location of each line, as JSON. Empty if tracing is off. */
  readonly origins = new Spool();
  /** The end of the latest process's output. */
  tail = '';
  /** Whether the unfinished lines of a process are being printed. */
  isEnding = false;
  readonly #traceTime: (() => number) | null;
  #flushes: (() => void)[] = [];

  /** `traceTime` returns the true time in nanoseconds. It is null if tracing is off. */
  constructor(traceTime: (() => number) | null) {
    this.#traceTime = traceTime;
    // A run that is not stored, as in a swarm, spends no time on files.
    this.all = new Spool({ usesDisk: traceTime !== null });
  }

  /** `flush` must print what the latest process has written after its last line break. */
  onEnd(flush: () => void): void {
    this.#flushes.push(flush);
  }

  /** Call this before the output is read at the end of a run. */
  flush(): void {
    this.isEnding = true;
    for (const flush of this.#flushes) {
      flush();
    }
    this.isEnding = false;
  }

  onProcessStart(): void {
    this.flush();
    this.#flushes = [];
    this.tail = '';
  }

  print(text: string, source?: string): void {
    this.all.append(`${text}\n`);
    if (this.tail.length > 2 * bufferedChars) {
      const dropped = this.tail.lastIndexOf('\n', this.tail.length - bufferedChars) + 1;
      this.tail = this.tail.slice(dropped);
    }
    this.tail += `${text}\n`;
    const time = this.#traceTime?.();
    if (time !== undefined) {
      this.origins.append(`${JSON.stringify({ time, source })}\n`.repeat(text.split('\n').length));
    }
  }

  /** The end of the output, as it goes into the history, where line numbers must not. */
  last(): LastOutput {
    const { source: _, ...last } = lastOutputOf(withoutHarnessFrames(this.tail));
    return last;
  }

  close(): void {
    this.all.close();
    this.origins.close();
  }
}
