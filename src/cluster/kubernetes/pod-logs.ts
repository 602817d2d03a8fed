import { serialQueue } from '../agent/promises.ts';
import type { Kubectl } from './kubectl.ts';

/**
 * Accumulates a container's output during a run, with stdout and stderr merged. Fetching it at the
 * end would not be enough: Kubernetes rotates logs, keeps them only for the current and the
 * previous process, and discards them when the pod is deleted.
 */
export class PodLogs {
  readonly #kubectl: Kubectl;
  readonly #args: readonly string[];
  /**
   * The set removes lines that were fetched twice. Lines that were printed twice stay distinct,
   * because each begins with a nanosecond timestamp.
   */
  readonly #lines = new Set<string>();
  /** The first line of each process. */
  readonly #firstLines = new Set<string>();
  readonly #enqueue = serialQueue();
  readonly #startTime: string;
  #lastTime: string;

  constructor(kubectl: Kubectl, pod: string, container: string, since: Date) {
    this.#kubectl = kubectl;
    this.#args = ['logs', pod, `--container=${container}`, '--timestamps'];
    this.#startTime = since.toISOString();
    this.#lastTime = this.#startTime;
  }

  /** All lines that have been fetched, oldest first, each with its timestamp and line break. */
  get lines(): readonly string[] {
    return [...this.#lines].sort();
  }

  /** The same lines, in one list for each process that has printed any. */
  get linesByProcess(): readonly (readonly string[])[] {
    const processes: string[][] = [];
    for (const line of this.lines) {
      if (processes.length === 0 || this.#firstLines.has(line)) {
        processes.push([]);
      }
      processes.at(-1)!.push(line);
    }
    return processes;
  }

  /** Fetches the lines that the most recent process has printed since the last fetch. */
  fetch(): Promise<void> {
    return this.#enqueue(async () => {
      const lines = await this.#read([`--since-time=${this.#lastTime}`]);
      this.#lastTime = lines.at(-1)?.split(' ', 1)[0] ?? this.#lastTime;
    });
  }

  /**
   * Fetches the output of a process that has exited, whether or not the next one has started. Never
   * rejects.
   */
  async fetchAfterExit(): Promise<void> {
    const fetchPrevious = () => this.#read(['--previous', `--since-time=${this.#startTime}`]);
    await Promise.allSettled([this.fetch(), this.#enqueue(fetchPrevious)]);
  }

  /** Fetches lines until the process exits. Never rejects. */
  async follow(timeoutMs: number): Promise<void> {
    const flags = ['--follow', `--since-time=${this.#lastTime}`, `--request-timeout=${timeoutMs}ms`];
    await this.#read(flags, timeoutMs).catch(() => undefined);
  }

  async #read(flags: readonly string[], timeoutMs = 30_000): Promise<readonly string[]> {
    const output = await this.#kubectl.run([...this.#args, ...flags], { timeoutMs });
    // Drop lines without a timestamp, which are the kubelet's own error messages.
    const lines = output.split('\n').filter((line) => /^\d{4}-\S+ /.test(line));
    // A response has the lines of one process, and repeats the last known one. So if it begins with
    // a new line, it is of a new process.
    if (lines.length > 0 && !this.#lines.has(`${lines[0]}\n`)) {
      this.#firstLines.add(`${lines[0]}\n`);
    }
    for (const line of lines) {
      this.#lines.add(`${line}\n`);
    }
    return lines;
  }
}
