// Checks the traces of containers while the run goes on, and the rest once they are collected.
//
// The lines reach the checker in the same order as if the whole files were read after the run: the
// merge waits for the next line of every node. So a trace that arrives late cannot cause a
// violation. The price is that the check pauses while a node is down or writes nothing.

import { setTimeout as sleep } from 'node:timers/promises';
import type { RuleViolation } from '../../checker/protocol.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { machinesOf } from '../spec/run-spec.ts';
import { findTrace, readTraceBytes, splitLines, traceFilesIn } from '../store/trace-files.ts';
import { checkTraces, type RecordedRun, violationRecorder } from './check-traces.ts';

/** Checking this much takes a few milliseconds, for which the clients must wait. */
const sliceBytes = 64 * 1024;
/** Each read repeats this much of the last one, to detect that a fault has replaced the file. */
const overlapBytes = 256;

/** Starts at once, so the history must have begun. */
export class LiveTraceCheck {
  readonly #cluster: Pick<Cluster, 'system' | 'readTrace'>;
  readonly #run: RecordedRun;
  readonly #pollMs: number;
  readonly #record: (violation: RuleViolation) => void;
  readonly #stopped = new AbortController();
  readonly #result: Promise<void>;
  #onCollected: (folder: string) => void = () => {};
  readonly #collected = new Promise<string>((resolve) => {
    this.#onCollected = resolve;
  });
  /**
   * Whether the lines so far are no prefix of the collected traces, which are then checked anew.
   */
  #isAbandoned = false;

  constructor(cluster: Pick<Cluster, 'system' | 'readTrace'>, run: RecordedRun, pollMs = 500) {
    this.#cluster = cluster;
    this.#run = run;
    this.#pollMs = pollMs;
    this.#record = violationRecorder(run);

    const source = (node: string) => (run.test.options.nodes.includes(node) ? splitLines(this.#follow(node)) : null);
    const live: RecordedRun = { ...run, record: (operation) => this.#isAbandoned || run.record(operation) };
    const onViolation = (violation: RuleViolation) => this.#isAbandoned || this.#record(violation);
    this.#result = checkTraces(source, live, cluster.system.observer, onViolation).catch(() => {
      // If the observer throws, it will do so again in `finish`.
      this.#isAbandoned = true;
    });
  }

  /** Checks the rest of the traces in `folder`, and records how much could be checked. */
  async finish(folder: string): Promise<void> {
    const { options } = this.#run.test;
    const isAsExpected = (node: string) => options.nodes.includes(node) === (findTrace(folder, node) !== null);
    this.#isAbandoned ||= !machinesOf(options).every(isAsExpected);
    this.stop();
    this.#onCollected(folder);

    await this.#result;
    if (this.#isAbandoned) {
      await checkTraces(traceFilesIn(folder), this.#run, this.#cluster.system.observer, this.#record);
    }
  }

  /** Stops reading from the nodes. Must be called before their traces are collected. */
  stop(): void {
    this.#stopped.abort();
  }

  /** Yields a node's trace as it grows, and then the rest of the collected file. */
  async *#follow(node: string): AsyncGenerator<Buffer> {
    const { signal } = this.#stopped;
    let start = 0;
    let overlap: Buffer = Buffer.alloc(0);
    const newPartOf = (bytes: Buffer): Buffer => {
      if (!overlap.equals(bytes.subarray(0, overlap.length))) {
        this.#isAbandoned = true;
        this.stop();
      }
      const added = bytes.subarray(overlap.length);
      overlap = bytes.subarray(-overlapBytes);
      start += bytes.length - overlap.length;
      return added;
    };

    while (!signal.aborted) {
      const bytes = await this.#cluster.readTrace?.(node, start, sliceBytes);
      // The node may have written these bytes after its trace was collected.
      if (signal.aborted) {
        break;
      }
      const dueMs = performance.now() + (bytes?.length === sliceBytes ? 0 : this.#pollMs);
      if (bytes) {
        yield newPartOf(bytes);
      }
      await sleep(Math.max(0, dueMs - performance.now()), null, { signal }).catch(() => null);
    }

    const path = findTrace(await this.#collected, node);
    if (path !== null && !this.#isAbandoned) {
      const rest = readTraceBytes(path, start);
      yield newPartOf((await rest.next()).value ?? Buffer.alloc(0));
      yield* rest;
    }
  }
}
