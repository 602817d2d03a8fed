// The section "Watches" of the specification, as claims for oracle.ts.

import type { Validity } from '../../../src/checker/verdict.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { type Call, Claims, callsOf, range, verdictOf } from './oracle.ts';

export type Changes = Record<string, number | null>;
export type WatchEvent = [revision: number, key: string, value: number | null];
export type WatchResponse = { events: WatchEvent[] } | { progress: number } | { compacted: number };

/** The events of one revision, each as `key=value`. */
type Entry = readonly string[];

interface Subscription {
  readonly prefix: string;
  cursor: number;
  /** The revision of the latest event or progress. */
  latest: number;
}

export function watchOracle(history: readonly Operation[]): Validity {
  const store = new Store(callsOf(history));
  return verdictOf(history, [store.claims], store.wasReadCompletely());
}

class Store {
  readonly claims = new Claims<Entry>({ firstPosition: 1, mayHaveHoles: true });
  readonly #acknowledged: { revision: number; key: string }[] = [];
  readonly #delivered: WatchEvent[] = [];
  readonly #compactions: { revision: number; began: number }[];

  constructor(calls: readonly Call[]) {
    this.#compactions = calls
      .filter(({ invocation, outcome }) => invocation.f === 'compact' && outcome !== 'fail')
      .map(({ invocation, began }) => ({ revision: invocation.value as number, began }));

    // Responses without a subscription are refused, not checked, so none are generated.
    const subscriptions = new Map<Operation['process'], Subscription>();
    for (const call of calls) {
      const { f, process, value } = call.invocation;
      if (f === 'watch' || (f === 'events' && call.outcome !== 'ok')) {
        this.claims.finalReads.delete(`reader ${process}`);
      }
      if (f === 'update' && call.outcome !== 'fail') {
        this.#update(call);
      } else if (f === 'watch' && call.outcome === 'ok') {
        const { from, prefix = '' } = value as { from: number; prefix?: string };
        subscriptions.set(process, { prefix, cursor: from, latest: from - 1 });
      } else if (f === 'events' && call.outcome === 'ok') {
        this.#events(call, subscriptions.get(process)!);
      }
    }
  }

  wasReadCompletely(): boolean {
    const unseen = this.#acknowledged.filter(
      ({ revision, key }) => !this.#delivered.some((event) => event[0] === revision && event[1] === key),
    );
    return (
      unseen.length < this.#acknowledged.length &&
      unseen.every((event) => this.#compactions.some(({ revision }) => event.revision < revision))
    );
  }

  #update(call: Call): void {
    const effects = possibleEffects(call.invocation.value as Changes);
    const write = { began: call.began, entries: effects.filter((effect) => effect.length > 0) };
    if (call.outcome !== 'ok') {
      this.claims.writes.push(write);
      return;
    }

    const { revision, changes } = call.result as { revision: number; changes: Changes };
    const entry = Object.entries(changes).map(([key, value]) => `${key}=${value}`);
    this.claims.require(effects.some((effect) => areSame(effect, entry)));
    if (entry.length === 0) {
      this.claims.showEnd(call, revision);
      return;
    }

    // Two deletes can have equal events, so the log must have this very write.
    this.claims.writes.push({ began: call.began, entries: [entry] });
    this.claims.showEntry(call, revision, entry);
    this.#acknowledged.push(...Object.keys(changes).map((key) => ({ revision, key })));
  }

  #events(call: Call, subscription: Subscription): void {
    const { node, process, final } = call.invocation;
    const { prefix } = subscription;
    const members = [`${prefix} at ${node ?? process}`, `reader ${process}`];
    for (const response of call.result as WatchResponse[]) {
      if ('compacted' in response) {
        const { compacted } = response;
        this.claims.require(compacted > subscription.cursor);
        this.claims.require(
          this.#compactions.some(({ revision, began }) => revision >= compacted && began < call.ended),
        );
        this.claims.finalReads.delete(`reader ${process}`);
        return;
      }

      const events = 'events' in response ? response.events : [];
      const revisions = 'events' in response ? events.map(([revision]) => revision) : [response.progress];
      for (const position of revisions) {
        this.claims.require(position >= subscription.latest);
        this.claims.shown.push({ position, call });
        this.claims.advances.push(...members.map((member) => ({ member, position, call })));
        subscription.latest = position;
      }
      this.#deliver(subscription, events);
    }

    if (final) {
      const concerns = (entry: Entry) => under(prefix, entry).length > 0;
      for (const member of members) {
        this.claims.finalReads.set(member, { call, end: subscription.cursor - 1, concerns });
      }
    }
  }

  /** Moves the cursor past the latest revision. It must pass exactly these events. */
  #deliver(subscription: Subscription, events: readonly WatchEvent[]): void {
    const { prefix, cursor, latest } = subscription;
    this.claims.require(events.every(([revision]) => revision >= cursor));
    for (const passed of range(cursor, latest)) {
      const got = events.filter(([revision]) => revision === passed).map(([, key, value]) => `${key}=${value}`);
      this.claims.requireAt(passed, (slot) => areSame(under(prefix, slot?.entry ?? []), got));
    }
    subscription.cursor = Math.max(cursor, latest + 1);
    this.#delivered.push(...events);
  }
}

/** All the puts of an update, with each subset of its deletes. */
function possibleEffects(changes: Changes): Entry[] {
  let effects: Entry[] = [[]];
  for (const [key, value] of Object.entries(changes)) {
    const applied = effects.map((effect) => [...effect, `${key}=${value}`]);
    effects = value === null ? effects.concat(applied) : applied;
  }
  return effects;
}

function under(prefix: string, entry: Entry): Entry {
  return entry.filter((event) => event.startsWith(prefix));
}

function areSame(entry: Entry, events: readonly string[]): boolean {
  return entry.length === events.length && entry.every((event) => events.includes(event));
}
