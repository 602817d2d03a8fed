import { assert } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import type { DiskFault, DiskOperationKind } from '../../base/ports/conditions.ts';
import type { Random } from '../../base/random.ts';
import { sampleDelayNs } from './delays.ts';

/**
 * A disk's active faults. Their delays are cumulative, and any of them can make an operation fail.
 */
export class ActiveDiskFaults {
  readonly #active = new Map<string, DiskFault>();
  /** The faults with `isOnce` that have failed their call. */
  readonly #spent = new WeakSet<DiskFault>();
  readonly #random: Random;

  /**
   * `random` decides which disk operations fail and how long they are delayed. It is used only
   * while a fault is active.
   */
  constructor(random: Random) {
    this.#random = random;
  }

  add(fault: string, diskFault: DiskFault): void {
    assert(!this.#active.has(fault), () => `disk fault ${fault} is already active`);
    if (diskFault.kind === 'error') {
      assert(diskFault.ratio >= 0 && diskFault.ratio <= 1, () => `ratio must be from 0 to 1, got ${diskFault.ratio}`);
    }
    this.#active.set(fault, diskFault);
  }

  remove(fault: string): void {
    assert(this.#active.delete(fault), () => `disk fault ${fault} is not active`);
  }

  get isSlow(): boolean {
    return [...this.#active.values()].some(({ kind }) => kind === 'slow');
  }

  /**
   * Randomly decides the extra delay for an operation starting now, and whether the operation
   * fails.
   */
  sampleEffect(kind: DiskOperationKind): { readonly extraNs: number; readonly error: 'EIO' | null } {
    if (this.#active.size === 0) {
      return noEffect;
    }
    let extraNs = 0;
    let error: 'EIO' | null = null;
    for (const diskFault of this.#active.values()) {
      if (diskFault.kind === 'full' || !diskFault.operations.includes(kind)) {
        continue;
      }
      if (diskFault.kind === 'slow') {
        extraNs += sampleDelayNs(diskFault.extra, this.#random);
      } else if (this.#random.fraction() < diskFault.ratio && this.#spend(diskFault)) {
        error = diskFault.code;
      }
    }
    return { extraNs, error };
  }

  /** Throws ENOSPC if the disk is full. */
  checkSpace(): void {
    for (const diskFault of this.#active.values()) {
      if (diskFault.kind === 'full' && this.#spend(diskFault)) {
        throw new ChaosError('ENOSPC', 'ENOSPC: no space left on device');
      }
    }
  }

  /** Returns whether the fault may fail one more call. */
  #spend(diskFault: Exclude<DiskFault, { kind: 'slow' }>): boolean {
    const isSpent = this.#spent.has(diskFault);
    if (diskFault.isOnce) {
      this.#spent.add(diskFault);
    }
    return !isSpent;
  }
}

const noEffect = { extraNs: 0, error: null };
