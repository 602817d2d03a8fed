import { assert } from '../../base/assert.ts';
import type { Effect } from './events.ts';

export type HeldEffect = Extract<Effect, { readonly afterWrite: number }>;

/** Performs each effect immediately, or holds it until the write it depends on is durable. Used by both the driver and the model checker. */
export class HeldEffects {
  readonly #perform: (effect: Effect) => void;
  readonly #held: HeldEffect[];

  /** `held` lists the effects that are already waiting for a write. */
  constructor(perform: (effect: Effect) => void, held: readonly HeldEffect[] = []) {
    this.#perform = perform;
    this.#held = [...held];
  }

  /** The held effects, in write order. */
  get held(): readonly HeldEffect[] {
    return this.#held;
  }

  take(effects: readonly Effect[]): void {
    for (const effect of effects) {
      if ('afterWrite' in effect && effect.afterWrite > 0) {
        const last = this.#held.at(-1);
        assert(last === undefined || last.afterWrite <= effect.afterWrite, 'effects wait in the order of their writes');
        this.#held.push(effect);
      } else {
        this.#perform(effect);
      }
    }
  }

  /**
   * Performs the effects that were waiting for writes up to and including `write`, which are now durable. Call this before passing the `persisted`
   * event to the protocol.
   */
  durable(write: number): void {
    for (let next = this.#held[0]; next !== undefined && next.afterWrite <= write; next = this.#held[0]) {
      this.#held.shift();
      this.#perform(next);
    }
  }
}
