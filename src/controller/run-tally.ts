import { isTexts, recordOf } from '../base/value-checks.ts';
import type { NewOperation } from '../history/operation.ts';

export interface OperationCounts {
  readonly ok: number;
  readonly fail: number;
  readonly info: number;
}

/** Tracks operation outcomes and active faults while a run is in progress. */
export class RunTally {
  readonly #counts = { ok: 0, fail: 0, info: 0 };
  readonly #faults = new Map<string, string>();
  #lastError = '';
  /** The nodes whose disks were made full or faulty, or had a bit flipped. */
  readonly damagedNodes = new Set<string>();

  /** The message of the latest error of a client. Empty if there was none. */
  get lastError(): string {
    return this.#lastError;
  }

  get counts(): OperationCounts {
    return { ...this.#counts };
  }

  /** Descriptions of the active faults, oldest first. */
  get faults(): readonly string[] {
    return [...this.#faults.values()];
  }

  count(operation: NewOperation): void {
    const { process, type, f, value, error } = operation;
    if (process !== 'nemesis') {
      if (type !== 'invoke') this.#counts[type]++;
      this.#lastError = error?.message ?? this.#lastError;
      return;
    }
    const { fault, description } = recordOf(value);
    if (typeof fault !== 'string') return;
    for (const node of damagedBy(operation)) this.damagedNodes.add(node);
    const words = typeof description === 'string' ? ` ${description}` : '';
    if (f.startsWith('start-') && type === 'invoke') this.#faults.set(fault, f.slice('start-'.length) + words);
    if (f.startsWith('stop-') && type === 'info') this.#faults.delete(fault);
  }
}

/** Returns the nodes whose disks this operation makes full or faulty, or flips a bit of. */
export function damagedBy({ process, f, value }: NewOperation): readonly string[] {
  if (process !== 'nemesis' || f !== 'start-disk') return [];
  const { hit, target } = recordOf(value);
  return isTexts(hit) && recordOf(target)['fault'] !== 'slow' ? hit : [];
}
