// Checks etcd-style watches, using the shared model of a log in `log.ts`. This file follows the
// watchers, and `revisions.ts` keeps the log of updates.
//
// A *subscription* is an open watch on a key prefix. Its *cursor* is the next revision that it must
// receive. A *watch from now* names no start revision, so its start must be inferred from the
// updates that began after it was opened.
//
// In the shared model, an *entry* is an update, and its *position* is its revision. A reader is a
// watcher. The fields `invoked`, `acknowledged` and `failed` are history indices, or `none` (-1).

import { formatCount, plural } from '../../base/format.ts';
import { stringify } from '../../base/stringify.ts';
import { type Fields, isRecord, ownValue, recordOf } from '../../base/value-checks.ts';
import { declarationOf, faultEventOf } from '../../history/fault-events.ts';
import { type Operation, sessionOf } from '../../history/operation.ts';
import { isMarkedFinal } from '../invariants/values.ts';
import { AnomalyCollector, type CheckerResult } from '../verdict.ts';
import type { Vocabulary } from '../vocabulary.ts';
import { type Cursor, memberOf, Readers, readBy } from './agreement.ts';
import { isIntegerFrom, malformed, type OnCompletion, streamCalls } from './calls.ts';
import { HighWaterMark } from './high-water-mark.ts';
import { type Absence, type Entry, none, quote, responseTo, type Witness } from './log.ts';
import { reportMismatchedAck } from './order.ts';
import { Revisions } from './revisions.ts';

export const watchVocabulary: Vocabulary = {
  name: 'watch',
  functions: ['update', 'compact', 'watch', 'events'],
  needsInvocations: true,
};

/** A change to one key. The value is null for a delete. */
export type WatchEvent = readonly [revision: number, key: string, value: unknown];

/** One message from the server to a watcher. */
export type WatchResponse =
  | { readonly events: readonly WatchEvent[] }
  /** All events up to this revision have been delivered. */
  | { readonly progress: number }
  /** The watch has ended, because the revisions below this one are gone. */
  | { readonly compacted: number };

/**
 * Checks that watches are ordered, unique, reliable, atomic, resumable and bookmarkable, as etcd
 * defines these. The section "Ordered logs" in docs/concepts/checkers.md describes the format of
 * the operations.
 *
 * Reads the history once. Throws a `bad-history` UsageError for a malformed operation.
 */
export function checkWatch(history: Iterable<Operation>): CheckerResult {
  const store = new WatchedStore();
  const cutShort = streamCalls(
    history,
    watchVocabulary,
    (invocation) => store.begin(invocation),
    (operation) => store.noteAction(operation),
  );
  const late = store.check(cutShort);
  const { delivered, compacted, unseen, updates } = store.countAcknowledgedEvents();
  store.findings.acknowledgedWrites = updates;

  return store.findings.verdict({ delivered, compacted, unseen, missing: Math.max(late, unseen) }, () => {
    if (cutShort !== undefined) {
      return ['unknown', `the final reads are incomplete: ${cutShort}`];
    }
    if (unseen > 0) {
      return ['unknown', `no watcher reached ${plural(unseen, 'acknowledged event')}`];
    }
    if (delivered === 0) {
      return ['unknown', 'no acknowledged event was delivered, so there is nothing to check'];
    }
    const note =
      compacted === 0
        ? ''
        : `; ${formatCount(compacted)} more were removed by compaction before a watcher received them`;
    return [true, `watchers got ${plural(delivered, 'acknowledged event')} once, in order and without gaps${note}`];
  });
}

interface Subscription {
  readonly prefix: string;
  cursor: Cursor;
  /**
   * The revision of the latest event or progress notification. Initially, the start revision minus
   * 1.
   */
  latest: number;
  /**
   * For a watch from now, the number of updates that began before it was opened. Undefined for
   * other watches, and once the first response has set the cursor.
   */
  earlierEntries: number | undefined;
}

interface Compaction {
  readonly revision: number;
  readonly invoked: number;
}

/** A `compacted` response, which ended a subscription at `cursor`. */
interface Cancellation {
  readonly revision: number;
  readonly cursor: Cursor;
  readonly witness: Witness;
}

/**
 * Processes the calls, and records in the log which updates were acknowledged or delivered at which
 * revisions.
 */
class WatchedStore {
  readonly findings = new AnomalyCollector();
  readonly #revisions = new Revisions(this.findings);
  readonly #log = this.#revisions.log;
  readonly #readers = new Readers(this.#log);
  readonly #subscriptions = new Map<Operation['process'], Subscription>();
  /** The compactions that have not failed, in the order of their invocations. */
  readonly #compactions = new Set<Compaction>();
  readonly #cancellations: Cancellation[] = [];
  /**
   * For each watch from now, the range of revisions that its first response skipped. They are
   * checked at the end, when the acknowledgements show where the watch had to start.
   */
  readonly #firstMoves: { readonly earlierEntries: number; readonly passed: Absence }[] = [];
  /**
   * The history index at which the first operator action, such as a snapshot, began. Any action may
   * have compacted the log.
   */
  #firstActionIndex = Number.POSITIVE_INFINITY;
  /** The acknowledged update with the highest revision. */
  #lastUpdate = { invoked: none, revision: none };

  noteAction(operation: Operation): void {
    if (faultEventOf(operation)?.phase === 'injecting' && declarationOf(operation).action !== undefined) {
      this.#firstActionIndex = Math.min(this.#firstActionIndex, operation.index);
    }
  }

  begin(invocation: Operation): OnCompletion {
    if (invocation.key !== undefined) {
      throw malformed(invocation, 'keys belong in the value, because they all share one sequence of revisions');
    }
    switch (invocation.f) {
      case 'update':
        return this.#update(invocation);
      case 'compact':
        return this.#compact(invocation);
      case 'watch':
        return this.#watch(invocation);
      default:
        return (completion) => this.#events(invocation, completion);
    }
  }

  /**
   * Reports the anomalies, and returns how many updates the final reads lack. `cutShort` is the
   * reason why the run did not wait long enough for the watchers to catch up, if any.
   */
  check(cutShort: string | undefined): number {
    const readers = this.#readers;
    for (const { earlierEntries, passed } of this.#firstMoves) {
      readers.skip({ ...passed, first: this.#latestStart(earlierEntries) });
    }
    this.#revisions.check([...readers.skips(), ...(cutShort === undefined ? readers.shortfalls() : [])]);
    const compacted = this.#compacted();
    for (const cancellation of this.#cancellations) {
      const { index } = cancellation.witness;
      this.#checkCancellation(
        cancellation,
        Math.max(compacted.before(index).position, this.#compactedByActions(index)),
      );
    }
    return readers.check(cutShort);
  }

  /**
   * Counts the acknowledged updates, and the events of those that are not reported as lost. An
   * event that no watcher received is `compacted` if a compaction may have removed it, and
   * otherwise `unseen`.
   */
  countAcknowledgedEvents() {
    const counts = { delivered: 0, compacted: 0, unseen: 0 };
    const oldest = this.#cancellations.reduce(
      (max, { revision }) => Math.max(max, revision),
      this.#compacted().position,
    );
    const acknowledged = this.#log.entries.filter((entry) => entry.acknowledged !== none);
    for (const entry of acknowledged.filter((candidate) => !this.#readers.isLost(candidate))) {
      const ifUndelivered = entry.position < oldest ? 'compacted' : 'unseen';
      for (const key of this.#revisions.keysOf(entry)) {
        counts[this.#revisions.wasDelivered(entry.position, key) ? 'delivered' : ifUndelivered]++;
      }
    }
    return { ...counts, updates: acknowledged.length };
  }

  /**
   * Returns a lookup from a history index to the highest revision that `compact` calls may have
   * compacted by then.
   */
  #compacted(): HighWaterMark {
    const mark = new HighWaterMark();
    for (const { revision, invoked } of this.#compactions) {
      mark.raise(revision, invoked);
    }
    return mark;
  }

  /** The highest revision that actions may have compacted before the operation at `index`. */
  #compactedByActions(index: number): number {
    if (index < this.#firstActionIndex) {
      return none;
    }
    // An action may compact any revision that exists, even that of an update that timed out. Only
    // an update that began after the operation at `index` proves which revisions did not exist yet.
    return this.#lastUpdate.invoked > index ? this.#lastUpdate.revision : Number.POSITIVE_INFINITY;
  }

  #update(invocation: Operation): OnCompletion {
    const { value: requested } = invocation;
    if (!isRecord(requested)) {
      throw malformed(invocation, 'the value must be {KEY: VALUE}, with null for a delete');
    }
    const repeated = Object.keys(requested).find((key) => this.#revisions.wasPut(key, requested[key]));
    if (repeated !== undefined) {
      throw malformed(invocation, `${quote(requested[repeated])} is put to key ${quote(repeated)} twice`);
    }
    const entry = this.#revisions.add(requested);
    entry.invoked = invocation.index;

    return (completion) => {
      if (completion.type === 'fail') {
        entry.failed = completion.index;
      } else if (completion.type === 'ok') {
        this.#acknowledge(entry, invocation, completion);
      }
    };
  }

  #acknowledge(entry: Entry, invocation: Operation, completion: Operation): void {
    const { revision, changes } = recordOf(completion.value);
    const keys = Object.keys(recordOf(changes));
    if (!isRecord(changes) || !isIntegerFrom(keys.length === 0 ? 0 : 1, revision)) {
      throw malformed(completion, 'the value must be {"revision","changes"}, with revisions starting at 1');
    }
    const witness = responseTo(invocation, completion);
    if (!isOutcomeOf(recordOf(invocation.value), changes)) {
      reportMismatchedAck(this.#log, entry, { ...witness, value: changes, position: revision });
      return;
    }

    if (revision > this.#lastUpdate.revision) {
      this.#lastUpdate = { invoked: invocation.index, revision };
    }
    this.#revisions.confirm(entry, keys);
    if (keys.length === 0) {
      // An update that changed nothing creates no revision, so it acts as a read of the current
      // one.
      this.#log.readEnd(revision, invocation.index, witness);
    } else {
      this.#log.claim(entry, revision, witness);
    }
  }

  #compact(invocation: Operation): OnCompletion {
    if (!isIntegerFrom(1, invocation.value)) {
      throw malformed(invocation, 'the value must be a revision');
    }
    const compaction = { revision: invocation.value, invoked: invocation.index };
    this.#compactions.add(compaction);

    return ({ type }) => {
      if (type === 'fail') {
        this.#compactions.delete(compaction);
      }
    };
  }

  #watch(invocation: Operation): OnCompletion {
    const value = invocation.value ?? {};
    const { from, prefix = '', ...others } = recordOf(value);
    if (
      !isRecord(value) ||
      (from !== undefined && !isIntegerFrom(1, from)) ||
      typeof prefix !== 'string' ||
      Object.keys(others).length > 0
    ) {
      throw malformed(
        invocation,
        'the value must be {"from":REVISION}, or {} to watch from now, and may also have a "prefix"',
      );
    }

    return ({ type, index }) => {
      this.#unsubscribe(sessionOf(invocation));
      if (type === 'ok') {
        this.#subscriptions.set(sessionOf(invocation), {
          prefix,
          cursor: { next: from ?? 0, since: index },
          latest: (from ?? 0) - 1,
          earlierEntries: from === undefined ? this.#log.entries.length : undefined,
        });
      }
    };
  }

  #unsubscribe(process: Operation['process']): void {
    this.#subscriptions.delete(process);
    this.#readers.close(process);
  }

  #events(invocation: Operation, completion: Operation): void {
    const process = sessionOf(invocation);
    if (completion.type !== 'ok') {
      this.#unsubscribe(process);
      return;
    }
    const witness = readBy('watcher', invocation, completion);
    const memberFor = ({ prefix }: Subscription) =>
      this.#readers.member(stringify([memberOf(invocation), prefix]), this.#revisions.under(prefix));

    for (const response of parseResponses(completion)) {
      const subscription = this.#subscriptions.get(process);
      if (subscription === undefined) {
        throw malformed(completion, 'the process has no open watch');
      }
      if ('compacted' in response) {
        this.#cancellations.push({ revision: response.compacted, cursor: subscription.cursor, witness });
        this.#unsubscribe(process);
      } else if ('progress' in response) {
        this.#progress(subscription, response.progress, witness);
        this.#readers.advance(process, memberFor(subscription), response.progress);
      } else {
        for (const events of groupByRevision(response.events)) {
          this.#deliver(subscription, events, witness);
          this.#readers.advance(process, memberFor(subscription), subscription.latest);
        }
      }
    }

    const open = this.#subscriptions.get(process);
    if (open !== undefined && isMarkedFinal({ invocation, completion })) {
      const next = open.earlierEntries === undefined ? open.cursor.next : this.#latestStart(open.earlierEntries);
      if (Number.isFinite(next)) {
        this.#readers.finish(invocation, memberFor(open), next - 1, witness);
      }
    }
  }

  /**
   * Returns the latest revision at which a watch from now may have started: the lowest acknowledged
   * revision among the updates after the first `earlierEntries`. Returns Infinity if there is none.
   */
  #latestStart(earlierEntries: number): number {
    const { entries } = this.#log;
    let lowest = { position: Number.POSITIVE_INFINITY, acknowledged: Number.POSITIVE_INFINITY };
    // Stop at the first update that began after `lowest` was acknowledged, because all updates from
    // there on must have higher revisions.
    for (let index = earlierEntries; index < entries.length && entries[index]!.invoked < lowest.acknowledged; index++) {
      const entry = entries[index]!;
      if (entry.acknowledged !== none && entry.position !== none && entry.position < lowest.position) {
        lowest = entry;
      }
    }
    return lowest.position;
  }

  /** Records that a subscription has passed the revisions up to `last` without an event. */
  #pass(subscription: Subscription, last: number, witness: Witness): void {
    const { cursor, prefix, earlierEntries } = subscription;
    const passed = { first: cursor.next, last, witness, concerns: this.#revisions.under(prefix) };
    if (earlierEntries === undefined) {
      this.#readers.skip(passed);
    } else {
      this.#firstMoves.push({ earlierEntries, passed });
      subscription.earlierEntries = undefined;
    }
  }

  #progress(subscription: Subscription, revision: number, witness: Witness): void {
    const { cursor, latest } = subscription;
    this.#log.highWaterMark.raise(revision, witness.index);
    subscription.latest = revision;
    if (revision < latest) {
      this.#readers.reportWentBack(revision, cursor, witness);
    } else if (revision >= cursor.next) {
      this.#pass(subscription, revision, witness);
      subscription.cursor = { next: revision + 1, since: witness.index };
    }
  }

  /** Checks and records the events that one response delivered for one revision. */
  #deliver(subscription: Subscription, events: readonly WatchEvent[], witness: Witness): void {
    const { cursor, prefix } = subscription;
    const [revision] = events[0]!;
    if (revision < cursor.next) {
      this.#readers.reportWentBack(revision, cursor, witness);
    }
    this.#pass(subscription, revision - 1, witness);
    subscription.cursor = { next: revision + 1, since: witness.index };
    subscription.latest = revision;

    const values = new Map<string, unknown>();
    for (const [, key, value] of events) {
      const describe = (problem: string) => () => ({
        sentence: `${witness.reader} got an event for ${quote(key)} at revision ${revision} ${problem} (operation #${witness.index})`,
        operations: [witness.index],
        nodes: [witness.node],
        details: { position: revision, message: { [key]: value } },
      });
      if (values.has(key)) {
        this.#log.report('duplicated', witness.index, describe('twice'));
      } else if (!key.startsWith(prefix)) {
        this.#log.report('phantom', witness.index, describe(`although it watches the prefix ${quote(prefix)}`));
      }
      values.set(key, value);
    }
    this.#revisions.deliver(revision, values, prefix, witness);
  }

  /**
   * Reports a cancellation unless it was justified: the watcher still needed a revision below
   * `revision`, and the log may really have been compacted that far.
   */
  #checkCancellation({ revision, cursor, witness }: Cancellation, maxCompacted: number): void {
    if (cursor.next < revision && revision <= maxCompacted) {
      return;
    }
    const problem =
      revision > maxCompacted ? 'nobody had compacted that far' : `it needed only the revisions from ${cursor.next} on`;
    this.#log.report('false-compaction', witness.index, () => ({
      sentence: `${witness.reader} was cancelled because of a compaction at revision ${revision} (operation #${witness.index}), but ${problem}`,
      operations: [cursor.since, witness.index],
      nodes: [witness.node],
      details: { position: cursor.next, compacted: revision },
    }));
  }
}

/** Whether `changes` has all the requested puts, any of the deletes, and nothing else. */
function isOutcomeOf(requested: Fields, changes: Fields): boolean {
  return (
    Object.keys(changes).every((key) => Object.hasOwn(requested, key)) &&
    Object.entries(requested).every(([key, value]) => stringify(value) === stringify(ownValue(changes, key) ?? null))
  );
}

/** Groups adjacent events of one revision. */
function groupByRevision(events: readonly WatchEvent[]): WatchEvent[][] {
  const groups: WatchEvent[][] = [];
  let previous = none;
  for (const event of events) {
    const [revision] = event;
    if (revision !== previous) {
      groups.push([]);
    }
    groups.at(-1)!.push(event);
    previous = revision;
  }
  return groups;
}

export function parseResponses(completion: Operation): readonly WatchResponse[] {
  const { value } = completion;
  if (Array.isArray(value) && value.every(isWatchResponse)) {
    return value;
  }
  const shapes = '{"events":[[REVISION,KEY,VALUE],...]}, {"progress":REVISION} and {"compacted":REVISION}';
  throw malformed(completion, `the value must be a list of ${shapes}`);
}

export function isWatchResponse(value: unknown): value is WatchResponse {
  if (!isRecord(value) || Object.keys(value).length !== 1) {
    return false;
  }
  const { events, progress, compacted } = value;
  return Array.isArray(events) ? events.every(isWatchEvent) : isIntegerFrom(0, progress ?? compacted);
}

function isWatchEvent(value: unknown): value is WatchEvent {
  return Array.isArray(value) && value.length === 3 && isIntegerFrom(1, value[0]) && typeof value[1] === 'string';
}
