// The `watch` checker models a store such as etcd as a log, which this file reconstructs from the
// history. Each entry is an *update*, which atomically puts or deletes several keys, and its
// position is the store's *revision*.
//
// A watcher receives one event for each changed key under its prefix, so each event must be traced
// back to its update. A put is identified at once by its unique value. Deletes have no value, so
// they are matched by revision once the whole history has been read.

import { IntervalIndex } from '../../base/interval-index.ts';
import { stringify } from '../../base/stringify.ts';
import type { Fields } from '../../base/value-checks.ts';
import type { AnomalyCollector } from '../verdict.ts';
import {
  type Absence,
  claimsOf,
  type Entry,
  type EntryFilter,
  isUnplaced,
  Log,
  none,
  quote,
  type Witness,
} from './log.ts';

interface Update {
  /**
   * The keys that the update is known to change: those that it puts, and those whose deletion some
   * response shows.
   */
  readonly changed: Set<string>;
  /** The keys that the update may have deleted. Deleting a missing key changes nothing. */
  deletes: readonly string[];
}

/** The events that watchers delivered at one revision. */
interface Revision {
  readonly keys: Set<string>;
  readonly deletes: { readonly key: string; readonly witness: Witness }[];
  /**
   * For each watched prefix, the response with the fewest keys at this revision. If any response
   * lacks a part of the update, this response does.
   */
  readonly smallest: Map<string, { readonly keys: readonly string[]; readonly witness: Witness }>;
}

export class Revisions {
  readonly log: Log;
  readonly #updates = new Map<Entry, Update>();
  readonly #byPut = new Map<string, Entry>();
  readonly #delivered = new Map<number, Revision>();
  readonly #filters = new Map<string, EntryFilter>();

  constructor(findings: AnomalyCollector) {
    this.log = new Log({ entry: 'update', position: 'revision', hasHoles: true }, undefined, findings);
  }

  /** Whether a client has already invoked an update that puts this value at this key. */
  wasPut(key: string, value: unknown): boolean {
    return (this.#byPut.get(putId(key, value))?.invoked ?? none) !== none;
  }

  /** Adds an update. `changes` maps each key to its new value, or to null for a delete. */
  add(changes: Fields): Entry {
    const entry = this.log.add(changes);
    const keys = Object.keys(changes);
    const puts = keys.filter((key) => changes[key] !== null);
    this.#updates.set(entry, { changed: new Set(puts), deletes: keys.filter((key) => changes[key] === null) });
    for (const key of puts) {
      this.#byPut.set(putId(key, changes[key]), entry);
    }
    return entry;
  }

  /** Records the keys that an update changed, according to its acknowledgement. */
  confirm(entry: Entry, keys: readonly string[]): void {
    const update = this.#updates.get(entry)!;
    update.deletes = update.deletes.filter((key) => keys.includes(key));
    for (const key of update.deletes) {
      update.changed.add(key);
    }
  }

  /** Records the events of one revision in one response, as values by key. */
  deliver(position: number, events: ReadonlyMap<string, unknown>, prefix: string, witness: Witness): void {
    this.log.highWaterMark.raise(position, witness.index);
    const revision = this.#delivered.getOrInsertComputed(
      position,
      (): Revision => ({ keys: new Set(), deletes: [], smallest: new Map() }),
    );

    for (const [key, value] of events) {
      revision.keys.add(key);
      if (value !== null) {
        this.log.claim(this.#byPut.get(putId(key, value)) ?? this.add({ [key]: value }), position, witness);
      } else if (!revision.deletes.some((event) => event.key === key)) {
        revision.deletes.push({ key, witness });
      }
    }

    if (events.size < (revision.smallest.get(prefix)?.keys.length ?? Number.POSITIVE_INFINITY)) {
      revision.smallest.set(prefix, { keys: [...events.keys()], witness });
    }
  }

  /**
   * Returns a filter for the updates that changed a key with this prefix. Filters are cached,
   * because callers use them as map keys, and so need the same function for the same prefix.
   */
  under(prefix: string): EntryFilter {
    return this.#filters.getOrInsertComputed(
      prefix,
      () => (entry) => this.keysOf(entry).some((key) => key.startsWith(prefix)),
    );
  }

  /** The keys that an update is known to have changed. */
  keysOf(entry: Entry): string[] {
    return [...this.#updates.get(entry)!.changed];
  }

  wasDelivered(position: number, key: string): boolean {
    return this.#delivered.get(position)?.keys.has(key) ?? false;
  }

  /**
   * Traces each delete event to its update, and checks that watchers received each update whole.
   * `absences` lists all ranges of revisions in which some watcher received nothing.
   */
  check(absences: readonly Absence[]): void {
    const matched = this.#matchUnknownRevisions(absences);
    for (const [position, revision] of this.#delivered) {
      const entry = this.log.at(position) ?? matched.get(position);
      for (const { key, witness } of revision.deletes) {
        this.#traceDelete(key, position, entry, witness);
      }
      // Skip the atomicity check if responses disagree about the update at this revision, because
      // the events may then belong to different updates.
      if (entry !== undefined && !this.log.conflicts.has(position)) {
        this.#checkAtomic(entry, revision);
      }
    }
  }

  #traceDelete(key: string, position: number, entry: Entry | undefined, witness: Witness): void {
    const update = entry && this.#updates.get(entry);
    if (entry && update?.deletes.includes(key)) {
      update.changed.add(key);
      this.log.claim(entry, position, witness);
      return;
    }

    this.log.report('phantom', witness.index, () => {
      const claim = entry && claimsOf(entry)[0];
      const problem = claim ? `but ${this.log.describe(claim)}` : 'which no update can have made';
      return {
        sentence: `${witness.reader} delivered a delete of ${quote(key)} at revision ${position} (operation #${witness.index}), ${problem}`,
        operations: [witness.index, claim?.index ?? none],
        nodes: [witness.node],
        details: { position, message: { [key]: null } },
      };
    });
  }

  #checkAtomic(entry: Entry, { smallest }: Revision): void {
    for (const [prefix, { keys, witness }] of smallest) {
      const absent = this.keysOf(entry).find((key) => key.startsWith(prefix) && !keys.includes(key));
      if (absent === undefined) {
        continue;
      }
      this.log.report('fractured-revision', witness.index, () => ({
        sentence: `${witness.reader} got only a part of the update ${quote(entry.value)} at revision ${entry.position}: its response has ${quote(keys[0])}, but not ${quote(absent)} (operation #${witness.index})`,
        operations: [entry.invoked, entry.acknowledged, witness.index],
        nodes: [witness.node],
        details: { position: entry.position, message: entry.value },
      }));
      return;
    }
  }

  /**
   * Finds an update of unknown outcome for each revision at which only deletes were seen. An update
   * fits if it deletes those keys, began before the store reached the revision, and has no put that
   * a watcher would have received at that revision.
   */
  #matchUnknownRevisions(absences: readonly Absence[]): Map<number, Entry> {
    const byDeletedKey = new Map<string, Entry[]>();
    for (const entry of this.log.entries.filter(isUnplaced)) {
      for (const key of this.#updates.get(entry)!.deletes) {
        byDeletedKey.getOrInsert(key, []).push(entry);
      }
    }

    const byPosition = new IntervalIndex(absences, ({ first, last }) => [first, last]);
    const candidates = new Map<number, readonly Entry[]>();
    for (const [position, { deletes, smallest }] of this.#delivered) {
      if (this.log.at(position) !== undefined || !byDeletedKey.has(deletes[0]!.key)) {
        continue;
      }
      const reachedIndex = this.log.highWaterMark.firstReaching(position).index;
      // Collect the filters (see `under`) of the watchers that have read this revision, whether
      // they received nothing or only deletes.
      const covering = byPosition.overlapping(position, position);
      const watcherFilters = [
        ...covering.map(({ concerns }) => concerns),
        ...[...smallest.keys()].map((prefix) => this.under(prefix)),
      ];
      const fits = (entry: Entry): boolean =>
        entry.invoked < reachedIndex &&
        deletes.every(({ key }) => this.#updates.get(entry)!.deletes.includes(key)) &&
        !watcherFilters.some((concerns) => concerns(entry));
      // Try the latest update first, because it is the likeliest match.
      candidates.set(position, byDeletedKey.get(deletes[0]!.key)!.filter(fits).reverse());
    }
    return maxMatching(candidates);
  }
}

function putId(key: string, value: unknown): string {
  return stringify([key, value]);
}

/**
 * Computes a maximum bipartite matching of revisions to their candidate updates, by augmenting
 * paths (Kuhn, 1955). For example, revision 5 fits the updates A and B, and is matched with A. If
 * revision 6 fits only A, then 6 gets A, and 5 moves to B.
 */
function maxMatching(candidates: ReadonlyMap<number, readonly Entry[]>): Map<number, Entry> {
  const positions = new Map<Entry, number>();
  const assign = (position: number, visited: Set<number>): boolean => {
    if (visited.has(position)) {
      return false;
    }
    visited.add(position);
    const entries = candidates.get(position)!;
    const free = entries.find((entry) => !positions.has(entry));
    const chosen = free ?? entries.find((entry) => assign(positions.get(entry)!, visited));
    if (chosen !== undefined) {
      positions.set(chosen, position);
    }
    return chosen !== undefined;
  };

  for (const position of candidates.keys()) {
    assign(position, new Set());
  }
  return new Map([...positions].map(([entry, position]) => [position, entry]));
}
