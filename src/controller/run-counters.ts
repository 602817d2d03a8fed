import { recordOf } from '../base/value-checks.ts';
import type { NewOperation } from '../history/operation.ts';
import { nodesDamagedBy } from '../nemesis/faults/disk.ts';

export interface OperationCounts {
  readonly ok: number;
  readonly fail: number;
  readonly info: number;
}

/** Tracks operation outcomes and active faults while a run is in progress. */
export class RunCounters {
  readonly #counts = { ok: 0, fail: 0, info: 0 };
  readonly #activeFaults = new Map<string, string>();
  #lastError = '';
  /** The nodes whose disks a fault has filled up, made fail or corrupted. */
  readonly damagedNodes = new Set<string>();

  /** The message of the most recent client error. Empty if there was none. */
  get lastError(): string {
    return this.#lastError;
  }

  get counts(): OperationCounts {
    return { ...this.#counts };
  }

  /** Descriptions of the active faults, oldest first. */
  get faults(): readonly string[] {
    return [...this.#activeFaults.values()];
  }

  count(operation: NewOperation): void {
    const { process, type, f, value, error } = operation;
    if (process !== 'nemesis') {
      if (type !== 'invoke') {
        this.#counts[type]++;
      }
      this.#lastError = error?.message ?? this.#lastError;
      return;
    }

    const { fault, description } = recordOf(value);
    if (typeof fault !== 'string') {
      return;
    }
    for (const node of nodesDamagedBy(operation)) {
      this.damagedNodes.add(node);
    }

    const suffix = typeof description === 'string' ? ` ${description}` : '';
    if (f.startsWith('start-') && type === 'invoke') {
      this.#activeFaults.set(fault, f.slice('start-'.length) + suffix);
    }
    if (f.startsWith('stop-') && type === 'info') {
      this.#activeFaults.delete(fault);
    }
  }
}
