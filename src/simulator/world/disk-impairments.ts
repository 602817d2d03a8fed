import { assert, unreachable } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import type { DiskImpairment, DiskOperationKind } from '../../base/ports/conditions.ts';
import type { Random } from '../../base/random.ts';
import { drawDelayNs } from './delays.ts';

/** A disk's active impairments. Their delays are cumulative, and any of them can make an operation fail. */
export class DiskImpairments {
  readonly #inForce = new Map<string, DiskImpairment>();
  readonly #random: Random;

  /** `random` decides which operations fail and how long they are delayed. It is used only while the disk is impaired. */
  constructor(random: Random) {
    this.#random = random;
  }

  add(fault: string, impairment: DiskImpairment): void {
    assert(!this.#inForce.has(fault), () => `a fault impairs a disk once: ${fault}`);
    if (impairment.kind === 'error') {
      assert(impairment.ratio >= 0 && impairment.ratio <= 1, () => `a share is from 0 to 1, not ${impairment.ratio}`);
    }
    this.#inForce.set(fault, impairment);
  }

  remove(fault: string): void {
    assert(this.#inForce.delete(fault), () => `only what impairs a disk can be mended: ${fault}`);
  }

  get isSlow(): boolean {
    return [...this.#inForce.values()].some(({ kind }) => kind === 'slow');
  }

  /** Randomly decides the extra delay for an operation starting now, and whether the operation fails. */
  drawFor(kind: DiskOperationKind): { readonly extraNs: number; readonly error: 'EIO' | null } {
    if (this.#inForce.size === 0) return sound;
    let extraNs = 0;
    let error: 'EIO' | null = null;
    for (const impairment of this.#inForce.values()) {
      switch (impairment.kind) {
        case 'full':
          break;
        case 'error':
          if (!impairment.operations.includes(kind)) break;
          if (this.#random.fraction() < impairment.ratio) error = impairment.code;
          break;
        case 'slow':
          if (impairment.operations.includes(kind)) extraNs += drawDelayNs(impairment.extra, this.#random);
          break;
        default:
          unreachable(impairment);
      }
    }
    return { extraNs, error };
  }

  /** Throws ENOSPC if the disk is full. */
  claimRoom(): void {
    for (const { kind } of this.#inForce.values()) {
      if (kind === 'full') throw new ChaosError('ENOSPC', 'ENOSPC: no space is left on the device');
    }
  }
}

const sound = { extraNs: 0, error: null };
