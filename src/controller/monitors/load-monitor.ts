// Measures how overloaded the machine that runs the test is. An overloaded machine *stalls* the
// nodes and the controller, which runs the clients. Such time counts as lost.

import { type CancellableSleep, cancellableSleep, type Deadline } from '../../base/ports/clock.ts';
import { type DelayTolerance, stalledFraction } from '../../checker/health/machine.ts';
import type { Cluster, MachineMeter } from '../../cluster/cluster.ts';
import { beginEvent, endEvent } from '../../history/events.ts';
import type { RecordOperation } from '../../history/operation.ts';
import type { RunSpec } from '../spec/run-spec.ts';

const periodMs = 1000;
/** On a busy machine, a timeout may grow to this multiple of its normal length. */
const maxTimeoutFactor = 4;

/**
 * Thresholds for stalls caused by machine load when testing a user's system, in milliseconds. The
 * system's timeouts are unknown, so typical ones are assumed. Nodes exchange messages about every
 * 100 ms, so longer stalls slow them down. Stalls of a second or more may trigger an election.
 */
const defaultTolerance = { slowThresholdMs: 100, nodesMs: 1000 };

/**
 * Returns the longest node and controller stalls that a run can tolerate. If the leader stalled for
 * longer, its followers would elect a new one. If the controller stalled for longer, operations
 * would time out.
 */
export function delayToleranceOf({ system: { timing }, nodes, opTimeoutMs: [opTimeoutMs] }: RunSpec): DelayTolerance {
  const fewerNodes = nodes.length > 3 ? ' use fewer nodes (--nodes 3),' : '';
  if (timing === null) {
    return {
      ...defaultTolerance,
      controllerMs: opTimeoutMs / 2,
      remedy: `Reduce the load on this machine,${fewerNodes} or increase the node timeouts.`,
    };
  }
  const [minMs, maxMs] = timing.electionTimeoutMs;
  const nodesMs = minMs - timing.heartbeatIntervalMs;
  return {
    nodesMs,
    // A vote or an acknowledgement involves two nodes, the requester and the responder, whose
    // stalls add up. So the run counts as slowed down from half the limit on.
    slowThresholdMs: nodesMs / 2,
    controllerMs: opTimeoutMs / 2,
    remedy:
      `Election timeouts are ${minMs} to ${maxMs} ms. Increase them (for raft: --option election-timeout=2s..4s),${fewerNodes} ` +
      'or use the simulator (--backend sim), which machine load does not affect.',
  };
}

/**
 * Measures machine load during a run, and records the results as `machine-load` operations. Does
 * nothing in simulations.
 */
export class LoadMonitor {
  readonly #cluster: Cluster;
  readonly #tolerance: DelayTolerance;
  readonly #sleeper: CancellableSleep;
  #finished = Promise.resolve();
  #record: RecordOperation = () => {};
  /** Total time lost because the machine was too busy. */
  #stalledNs = 0;

  constructor(cluster: Cluster, tolerance: DelayTolerance) {
    this.#cluster = cluster;
    this.#tolerance = tolerance;
    this.#sleeper = cancellableSleep(cluster.clock);
  }

  /** Starts measuring. The cluster must be up. Nothing is recorded before `recordTo` is called. */
  start(): void {
    const { machine } = this.#cluster;
    if (machine !== null) {
      this.#finished = this.#measureLoop(machine);
    }
  }

  get wasOverloaded(): boolean {
    return this.#stalledNs > 0;
  }

  get lostMs(): number {
    return this.#stalledNs / 1e6;
  }

  /** Starts recording measurements in the history. */
  recordTo(record: RecordOperation): void {
    this.#record = record;
  }

  /**
   * Creates a deadline `timeoutMs` from now. Time lost to machine overload extends the deadline, by
   * up to three times `timeoutMs`.
   */
  deadline(timeoutMs: number): Deadline {
    const { clock } = this.#cluster;
    const startNs = clock.nowNs();
    const stalledBeforeNs = this.#stalledNs;
    const timeoutNs = timeoutMs * 1e6;
    return {
      isExpired: () => {
        const extensionNs = Math.min(this.#stalledNs - stalledBeforeNs, (maxTimeoutFactor - 1) * timeoutNs);
        return clock.nowNs() - startNs - extensionNs > timeoutNs;
      },
    };
  }

  /** Stops measuring. Resolves when the last result has been recorded. */
  stop(): Promise<void> {
    this.#sleeper.cancel();
    return this.#finished;
  }

  async #measureLoop(meter: MachineMeter): Promise<void> {
    const { clock } = this.#cluster;
    while (!this.#sleeper.isCancelled) {
      const record = this.#record;
      const startNs = clock.nowNs();
      beginEvent(record, 'machine-load');
      await this.#sleeper.sleep(periodMs);
      const load = await meter.measure();
      endEvent(record, 'machine-load', load);
      this.#stalledNs += stalledFraction(load, this.#tolerance) * (clock.nowNs() - startNs);
    }
  }
}
