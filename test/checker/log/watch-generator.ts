import type { Operation } from '../../../src/history/operation.ts';
import { range } from './oracle.ts';
import { type Request, Simulation } from './simulation.ts';
import type { Changes, WatchEvent, WatchResponse } from './watch-oracle.ts';

interface Watcher {
  isOpen: boolean;
  prefix: string;
  cursor: number;
}

const keys = ['a', 'ab', 'b'];

/** A small history of a store like etcd, which may misbehave. */
export function generateWatch(seed: number): Operation[] {
  const store = new Store(seed);
  const watchers = range(0, 2).map((): Watcher => ({ isOpen: false, prefix: '', cursor: 1 }));
  store.run(watchers.map((watcher) => store.client(watcher)));
  store.run(watchers.slice(0, 2).map((watcher) => store.lastReads(watcher)));
  return store.finish();
}

class Store extends Simulation {
  readonly #nodes = this.random.pick([[undefined], ['n1'], ['n1', 'n2']]);
  readonly #prefixes = this.random.pick([[''], ['', '', 'a'], ['', 'a', 'ab', 'b']]);
  readonly #deleteRate = this.random.pick([0.1, 0.4, 0.8]);
  readonly #lastValues = new Map<string, number>();
  readonly #log: WatchEvent[] = [];
  #revision = 0;
  #compacted = 0;

  *client(watcher: Watcher): Generator<Request> {
    for (let left = this.random.integer(1, 3); left > 0; left--) {
      if (this.chance(0.6)) {
        yield this.#update();
      } else if (this.chance(0.25)) {
        yield this.#compact();
      } else {
        yield* this.#read(watcher, this.chance(0.2));
      }
    }
  }

  *lastReads(watcher: Watcher): Generator<Request> {
    for (let left = this.random.pick([0, 1, 1, 2, 2]); left > 0; left--) {
      yield* this.#read(watcher, this.chance(0.6));
    }
  }

  #update(): Request {
    const value: Changes = {};
    for (const key of this.random.shuffle(keys).slice(0, this.random.pick([1, 1, 2, 2, 3]))) {
      const next = (this.#lastValues.get(key) ?? 0) + 1;
      this.#lastValues.set(key, next);
      value[key] = this.chance(this.#deleteRate) ? null : next;
    }

    const apply = () => {
      const effect = Object.entries(value).filter(([, put]) => put !== null || this.chance(0.7));
      this.#revision += this.chance(0.2) ? 1 : 0;
      if (effect.length === 0) {
        return { revision: this.mutateNumber(this.mutateNumber(this.#revision, 0), 0), changes: {} };
      }

      const revision = this.mutateNumber(this.#revision + 1, 1);
      const events = effect.map(([key, put]): WatchEvent => [revision, key, put]);
      this.#revision = Math.max(this.#revision, revision);
      this.#log.push(...(this.chance(0.3) ? this.#mutateEvents(events) : events));
      if (this.chance(0.3) && this.mutates()) {
        const again = ++this.#revision;
        this.#log.push(...effect.map(([key, put]): WatchEvent => [again, key, put]));
      }

      const named = this.chance(0.2) ? this.#mutateEvents(events) : events;
      return { revision, changes: Object.fromEntries(named.map(([, key, put]) => [key, put])) };
    };
    return { f: 'update', value, isWrite: true, apply };
  }

  #compact(): Request {
    const value = this.random.integer(1, this.#revision + 1);
    const apply = () => {
      this.#compacted = Math.max(this.#compacted, value);
      return value;
    };
    return { f: 'compact', value, isWrite: true, apply };
  }

  *#read(watcher: Watcher, isFinal: boolean): Generator<Request> {
    const node = this.random.pick(this.#nodes);
    const onError = () => {
      watcher.isOpen = false;
    };
    if (!watcher.isOpen || this.chance(0.2)) {
      const from = this.random.pick([1, 1, Math.max(1, this.#compacted), watcher.cursor, this.random.integer(1, 5)]);
      const prefix = this.random.pick(this.#prefixes);
      Object.assign(watcher, { isOpen: true, prefix, cursor: from });
      yield { f: 'watch', value: prefix === '' ? { from } : { from, prefix }, node, onError };
    }
    if (watcher.isOpen) {
      yield { f: 'events', node, isFinal, onError, apply: () => this.#responses(watcher, isFinal) };
    }
  }

  #responses(watcher: Watcher, isFinal: boolean): WatchResponse[] {
    const responses: WatchResponse[] = [];
    const prefix = this.mutates() ? this.random.pick(this.#prefixes) : watcher.prefix;
    let batch: WatchEvent[] = [];
    const flush = () => {
      const events = this.#mutateEvents(batch);
      const cut = this.mutates() ? 1 : 0;
      const parts = [events.slice(0, cut), events.slice(cut)].filter((part) => part.length > 0);
      responses.push(...parts.map((part) => ({ events: part })));
      batch = [];
    };

    for (const revision of this.lag(range(this.mutateNumber(watcher.cursor, 1), this.#revision), isFinal)) {
      if (revision < this.mutateNumber(this.#compacted, 0) && this.chance(0.6)) {
        flush();
        watcher.isOpen = false;
        return [...responses, { compacted: this.mutateNumber(Math.max(1, this.#compacted), 1) }];
      }
      batch.push(...this.random.shuffle(this.#log.filter(([at, key]) => at === revision && key.startsWith(prefix))));
      watcher.cursor = revision + 1;
      if (this.chance(0.3)) {
        flush();
      }
      if (batch.length === 0 && this.chance(0.25)) {
        responses.push({ progress: this.mutateNumber(revision, 1) });
      }
    }
    flush();

    // A watch that starts in the future gets no progress yet.
    const reached = watcher.cursor - 1;
    return reached > 0 && reached <= this.#revision && this.chance(0.3)
      ? [...responses, { progress: this.mutateNumber(reached, 1) }]
      : responses;
  }

  #mutateEvents(events: readonly WatchEvent[]): WatchEvent[] {
    return this.mutateList(events, ([revision, key, value]) =>
      this.random.pick<WatchEvent>([
        [this.random.integer(1, revision + 1), key, value],
        [revision, this.random.pick(keys), value],
        [revision, key, this.random.pick([null, 1, 2])],
      ]),
    );
  }
}

/**
 * The hardest case, which `generateWatch` seldom reaches: a delete's event does not name its write.
 * Here all updates time out, most only delete, and watchers see parts of a log that is made up of
 * parts of random updates. The history is invalid unless each revision can have a write of its own.
 */
export function generateAmbiguousDeletes(seed: number): Operation[] {
  const simulation = new Simulation(seed);
  const { random } = simulation;
  const updates = range(1, random.integer(2, 5)).map((put): Changes => {
    const changed = random.shuffle(keys).slice(0, random.integer(1, 3));
    return Object.fromEntries(changed.map((key) => [key, simulation.chance(0.75) ? null : put]));
  });
  const log = range(1, random.integer(1, 4)).flatMap((revision) =>
    Object.entries(random.pick(updates))
      .filter(() => simulation.chance(0.7))
      .map(([key, value]): WatchEvent => [revision, key, value]),
  );

  function* watcher(): Generator<Request> {
    const from = random.pick([1, 1, 2]);
    const prefix = random.pick(['', ...keys, 'b']);
    const last = random.integer(0, 4);
    const events = log.filter(([revision, key]) => revision >= from && revision <= last && key.startsWith(prefix));
    const responses: WatchResponse[] = events.length > 0 ? [{ events }] : [];
    if (last > 0 && simulation.chance(0.5)) {
      responses.push({ progress: last });
    }
    yield { f: 'watch', value: { from, prefix }, outcome: 'ok' };
    yield { f: 'events', isFinal: simulation.chance(0.4), apply: () => responses };
  }

  const writes = updates.map((value): Request => ({ f: 'update', value, outcome: 'info' }));
  simulation.run([writes.slice(1)]);
  simulation.run([writes.slice(0, 1), watcher(), watcher()]);
  simulation.run([watcher(), watcher()]);
  return simulation.finish();
}
