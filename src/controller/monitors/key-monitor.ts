import { isServed } from '../../history/operation-traits.ts';
import type { CallObserver, ClientCall } from './call-monitor.ts';

/**
 * Finds the keys that may be on a dead shard: their last writes have failed, and meanwhile a write
 * of another key was served. A workload moves on to fresh keys, so its load may never show more.
 */
export class DeadKeys implements CallObserver {
  /** For each key whose latest write has failed, when its series of failures began. */
  readonly #failingSinceNs = new Map<string, number>();
  readonly #dead = new Set<string>();
  /** When the latest write that was served began. */
  #servedNs = -1;

  get all(): string[] {
    return [...this.#dead];
  }

  onCompletion({ isWrite, keys, outcome, beginNs }: ClientCall): void {
    for (const key of isWrite ? keys : []) {
      if (isServed(outcome)) {
        this.#servedNs = Math.max(this.#servedNs, beginNs);
        this.#failingSinceNs.delete(key);
        this.#dead.delete(key);
      } else if (outcome === 'failed' && this.#failingSinceNs.getOrInsert(key, beginNs) < this.#servedNs) {
        this.#dead.add(key);
      }
    }
  }
}
