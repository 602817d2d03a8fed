import { faultTitle } from '../checker/health/faults.ts';
import { isEventEnd, isEventStart } from '../history/events.ts';
import type { NewOperation } from '../history/operation.ts';
import { FaultMonitor } from './monitors/fault-monitor.ts';

export interface OperationCounts {
  readonly ok: number;
  readonly fail: number;
  readonly info: number;
}

/** Tracks operation outcomes and active faults while a run is in progress. */
export class RunCounters {
  /** The message of the most recent client error. Empty if there was none. */
  lastError = '';
  /** How many episodes have begun. */
  episodes = 0;
  /** The nodes that have crashed, and were restarted as by a supervisor. */
  readonly supervisedNodes = new Set<string>();
  readonly #counts = { ok: 0, fail: 0, info: 0 };
  readonly #faults = new FaultMonitor();

  get counts(): OperationCounts {
    return { ...this.#counts };
  }

  /** Descriptions of the active faults, oldest first. */
  get faults(): readonly string[] {
    return [...this.#faults.active.values()].map(faultTitle);
  }

  /** The nodes whose disks have been full, failing or corrupted because of a fault. */
  get damagedNodes(): ReadonlySet<string> {
    return this.#faults.damagedNodes;
  }

  count(operation: NewOperation): void {
    const { process, type, error } = operation;
    if (process !== 'nemesis') {
      if (type !== 'invoke') {
        this.#counts[type]++;
      }
      this.lastError = error?.message ?? this.lastError;
      return;
    }

    this.episodes += Number(isEventStart(operation, 'episode'));
    this.#faults.observe(operation);
    if (
      isEventEnd(operation, 'node-crash') &&
      operation.value.restart !== undefined &&
      operation.value.cause === 'itself'
    ) {
      this.supervisedNodes.add(operation.value.node);
    }
  }
}
