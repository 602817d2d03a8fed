// What the generators of small histories share: concurrent clients, outcomes and mutations. Each
// generator models a correct system, which misbehaves wherever `mutates()` says so. A mutation need
// not be a violation; only the oracle knows the verdict.

import { mixBits } from '../../../src/base/mix-bits.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { recordEvent } from '../../../src/history/events.ts';
import type { NewOperation, Operation } from '../../../src/history/operation.ts';
import { convergenceOutcome } from '../../../src/history/settlement.ts';

export type Outcome = 'ok' | 'fail' | 'info';

export interface Request {
  readonly f: string;
  readonly value?: unknown;
  readonly key?: string | undefined;
  readonly node?: string | undefined;
  readonly isFinal?: boolean;
  /** Takes effect, and returns the response. By default, the response is `value`. */
  readonly apply?: () => unknown;
  /** Replaces `apply` if other clients may act meanwhile. It returns the completion's value. */
  readonly perform?: (outcome: Outcome) => Generator<void, unknown>;
  /** Whether it may still take effect after a timeout. */
  readonly isWrite?: boolean;
  /** By default, the outcome is random. */
  readonly outcome?: 'ok' | 'info';
  /** Called if the outcome is not `ok`. */
  readonly onError?: () => void;
}

export class Simulation {
  readonly random: Random;
  readonly #history: Operation[] = [];
  readonly mutationRate: number;
  readonly #writeErrorRate: number;
  readonly #lateWrites: (() => unknown)[] = [];

  constructor(seed: number) {
    this.random = seededRandom(mixBits(seed) >>> 0);
    this.mutationRate = this.random.pick([0, 0.02, 0.04, 0.08]);
    this.#writeErrorRate = this.random.pick([0.1, 0.3, 0.6]);
  }

  chance(probability: number): boolean {
    return this.random.integer(0, 999) < probability * 1000;
  }

  mutates(): boolean {
    return this.chance(this.mutationRate);
  }

  /** The number, or as a mutation one near it. */
  mutateNumber(number: number, min: number): number {
    return this.mutates() ? Math.max(min, number + this.random.pick([-2, -1, -1, 1, 1, 2])) : number;
  }

  /** The list, or as a mutation one with an item dropped, repeated, moved or altered. */
  mutateList<Item>(items: readonly Item[], alter: (item: Item) => Item): Item[] {
    if (items.length === 0 || !(this.mutates() || this.mutates())) {
      return [...items];
    }
    const i = this.random.integer(0, items.length - 1);
    const before = items.slice(0, i);
    const item = items[i]!;
    const after = items.slice(i + 1);
    return this.random.pick([
      [...before, ...after],
      [...before, item, item, ...after],
      [item, ...before, ...after],
      [...before, alter(item), ...after],
    ]);
  }

  /** What a replica returns of `items`: often only the first few, but seldom so in a final read. */
  lag<Item>(items: readonly Item[], isFinal: boolean): Item[] {
    const isBehind = this.chance(isFinal ? 3 * this.mutationRate : 0.3);
    return items.slice(0, isBehind ? this.random.integer(0, items.length) : items.length);
  }

  /** Interleaves the calls of the clients, whose processes are their indices. */
  run(clients: readonly Iterable<Request>[]): void {
    const running = clients.map((requests, process) => this.#steps(process, requests));
    const switchRate = this.random.pick([0.2, 0.5, 1]);
    while (running.length > 0) {
      const i = this.random.integer(0, running.length - 1);
      let isDone: boolean | undefined;
      do {
        isDone = running[i]!.next().done;
      } while (!isDone && !this.chance(switchRate));
      if (isDone) {
        running.splice(i, 1);
      }
      if (this.chance(0.15)) {
        this.#lateWrites.pop()?.();
      }
    }
  }

  /** Ends the history, at times with a call in flight, or with a wait for convergence. */
  finish(): Operation[] {
    const lastOf = this.random.integer(0, 5);
    const last = this.#history.findLast(({ process }) => process === lastOf);
    if (this.chance(0.3)) {
      recordEvent((operation) => this.#record(operation), 'convergence', this.random.pick(convergenceOutcome.options));
    }
    if (last?.type !== 'info') {
      return this.#history;
    }
    return this.#history.filter((operation) => operation !== last).map((operation, index) => ({ ...operation, index }));
  }

  /** Yields wherever another client may take a turn. */
  *#steps(process: number, requests: Iterable<Request>): Generator<void> {
    for (const request of requests) {
      const { f, value, key, node, isFinal, isWrite, outcome, onError, perform } = request;
      const fields = { ...(key && { key }), ...(node && { node }), ...(isFinal && { final: true as const }) };
      this.#record({ type: 'invoke', process, f, value, ...fields });
      yield;

      const type = outcome ?? this.#outcome(isWrite ? this.#writeErrorRate : 0.07);
      const result = perform ? yield* perform(type) : this.#apply(request, type);
      yield;

      this.#record({ type, process, f, value: result, ...fields });
      if (type !== 'ok') {
        onError?.();
      }
      yield;
    }
  }

  #apply({ value, isWrite, apply = () => value }: Request, type: Outcome): unknown {
    const takesEffect = { ok: true, info: this.chance(0.5), fail: this.chance(4 * this.mutationRate) }[type];
    const result = takesEffect ? apply() : undefined;
    if (!takesEffect && isWrite && type === 'info') {
      this.#lateWrites.push(apply);
    }
    return type === 'ok' ? result : value;
  }

  #outcome(errorRate: number): Outcome {
    return this.chance(errorRate) ? this.random.pick(['fail', 'info', 'info'] as const) : 'ok';
  }

  #record(operation: NewOperation): void {
    this.#history.push({ index: this.#history.length, ...operation });
  }
}
