import { assert } from '../../base/assert.ts';
import type { Effect } from './events.ts';

/**
 * An effect that may have to wait for a disk write. Writes are numbered in order. `afterWrite` is
 * the number of the write that must be durable first, or 0 if the effect need not wait.
 */
export type DeferredEffect = Extract<Effect, { readonly afterWrite: number }>;

/**
 * Once this many effects are waiting, further messages are dropped, as the network might drop them.
 * Without a limit, the responses to heartbeats could pile up while the disk hangs.
 */
const maxDeferred = 4096;

/**
 * Performs each effect immediately, or holds it until the write it depends on is durable. Create a
 * new queue at each start of a node.
 */
export class EffectQueue {
  readonly #perform: (effect: Effect) => void;
  readonly #deferred: DeferredEffect[];

  /**
   * `perform` executes one effect, and must not call `step`. `deferred` lists the effects that are
   * already waiting for a write.
   */
  constructor(perform: (effect: Effect) => void, deferred: readonly DeferredEffect[] = []) {
    this.#perform = perform;
    this.#deferred = [...deferred];
  }

  /** The held effects, in write order. */
  get deferred(): readonly DeferredEffect[] {
    return this.#deferred;
  }

  /** Takes the effects that the protocol returned for one step, or at startup. */
  submit(effects: readonly Effect[]): void {
    for (const effect of effects) {
      if ('afterWrite' in effect && effect.afterWrite > 0) {
        const last = this.#deferred.at(-1);
        assert(last === undefined || last.afterWrite <= effect.afterWrite, 'effects must be queued in write order');
        if (effect.type !== 'send' || this.#deferred.length < maxDeferred) {
          this.#deferred.push(effect);
        }
      } else {
        this.#perform(effect);
      }
    }
  }

  /**
   * Performs the effects that were waiting for writes up to and including `write`, which are now
   * durable. Call this before passing the `persisted` event to the protocol.
   */
  onDurable(write: number): void {
    for (let next = this.#deferred[0]; next !== undefined && next.afterWrite <= write; next = this.#deferred[0]) {
      this.#deferred.shift();
      this.#perform(next);
    }
  }
}
