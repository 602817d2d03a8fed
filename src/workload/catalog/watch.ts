// The workload for streams of changes, such as etcd's watches. Every client both updates and
// watches.
//
// The checker assumes that each process has one subscription, but a subscription belongs to the
// connection to one node. So a client requests events only from the node of its last `watch`, and
// watches again after any error that may have ended the subscription.
//
// `watch` opens a subscription, and `events` fetches what it has received. A *watcher* is a
// client's place in the stream, which outlasts broken subscriptions. A generator returns `pending`
// if it has no operation for the client at the moment.

import { type Deadline, nowMs } from '../../base/ports/clock.ts';
import { isNumber, isTexts, recordOf } from '../../base/value-checks.ts';
import { isIntegerFrom } from '../../checker/log/calls.ts';
import { checkWatch, isWatchResponse, type WatchEvent, type WatchResponse } from '../../checker/log/watch.ts';
import { localRead } from '../../history/operation-traits.ts';
import type { Completion, Invocation } from '../../system/tested-node.ts';
import type { WatchClient } from '../../system/typed-clients.ts';
import { mix } from '../generators.ts';
import { type LogScan, scanAll } from '../log-scans.ts';
import { LongLivedReaders } from '../long-lived-readers.ts';
import { expectResult, type ResultType } from '../results.ts';
import { streaming } from '../streaming.ts';
import type { IdleClient, Perform, Subscription, Workload, WorkloadContext, WorkloadRun } from '../workload.ts';

/** The new value of each key. Null deletes the key. */
type Changes = Readonly<Record<string, number | null>>;

interface Update {
  readonly revision: number;
  readonly changes: Changes;
}

export const watch: Workload<WatchClient> = {
  name: 'watch',
  summary: 'updates, compacts and watches keys, as in etcd; checks that watchers get every change, once and in order',
  options: { keys: 6, changes: 3 },
  start: (context) => new WatchRun(context),
  operations: {
    update: async (client, requested: Changes): Promise<Update> => {
      const { revision, deleted } = expectResult('update', await client.update(requested), updateType(requested));
      const made = Object.entries(requested).filter(([key, value]) => value !== null || deleted.includes(key));
      return { revision, changes: Object.fromEntries(made) };
    },
    compact: async (client, revision: number) => void (await client.compact!(revision)),
    watch: async (client, { from, prefix }: { readonly from?: number; readonly prefix: string }) => {
      await (from === undefined ? client.watchFromNow!(prefix) : client.watch(from, prefix));
    },
    events: async (client) => expectResult('events', await client.events(), responsesType),
  },
  traits: {
    // A compaction counts as a read, because it changes no current value.
    compact: { access: 'read' },
    watch: { ...localRead, mayBlock: true },
    events: localRead,
  },
  readersPerNode: 2,
  converges: true,
  checkers: { watch: streaming(checkWatch) },
};

function updateType(requested: Changes): ResultType {
  const isUpdate = (result: unknown): boolean => {
    const { revision, deleted } = recordOf(result);
    if (!isTexts(deleted) || deleted.some((key) => requested[key] !== null)) {
      return false;
    }
    const hasChanges = deleted.length > 0 || Object.values(requested).some(isNumber);
    return isIntegerFrom(hasChanges ? 1 : 0, revision);
  };
  return ['{revision, deleted}: an integer from 1, and a list of the keys that it deleted as requested', isUpdate];
}

const responsesType: ResultType = [
  'a list of {events: [[REVISION, KEY, NUMBER or null], ...]}, {progress: REVISION} and, only last, {compacted: REVISION}',
  (result) =>
    Array.isArray(result) &&
    result.every(isWatchResponse) &&
    !isCancelled(result.slice(0, -1)) &&
    eventsOf(result).every(([, , value]) => value === null || isNumber(value)),
];

const events: Invocation = { f: 'events' };
/** The keys alternate between these prefixes. */
const groups = ['a.', 'b.'];
/**
 * Compactions keep at most this many revisions, so that they remove some that slow watchers still
 * need.
 */
const maxKeptRevisions = 20;
/**
 * Clients compact only during the first `compactingMs` of each period. A compaction cancels lagging
 * watchers, so constant compaction would hide bugs in how they catch up.
 */
const compactionPeriodMs = 60_000;
const compactingMs = 15_000;
/** Half of the clients keep a watch for up to this long, so that it lives through whole faults. */
const maxWatchMs = 30_000;

interface Watcher {
  /** The time at which the client replaces this watcher with a new one. */
  readonly endMs: number;
  readonly prefix: string;
  /** The node of its subscription, or null if that broke. */
  node: string | null;
  /** The revision at which it resumes. */
  next: number;
  /** The time at which the watcher was last opened or last advanced. */
  movedMs: number;
}

class WatchRun implements WorkloadRun {
  readonly next = mix(
    [50, (client) => this.#update(client)],
    [50, (client) => this.#read(client)],
    [1, () => this.#compact()],
  );
  readonly #context: WorkloadContext;
  /**
   * Picks one read-only client per node that reads rarely, and only just after its node has
   * acknowledged a write. It thus avoids timeouts, and keeps its subscription through faults.
   */
  readonly #longLived: LongLivedReaders;
  readonly #keys: readonly string[];
  /** Each client's watcher, by client number. */
  readonly #watchers = new Map<number, Watcher>();
  /** The progress of the final reads on each node. */
  readonly #scans = new Map<string, LogScan>();
  /** Whether each client keeps a watcher until its `endMs`, instead of replacing it at random. */
  readonly #keepsWatches = new Map<number, boolean>();
  /** For each key, the highest revision at which a response has shown a change. */
  readonly #lastByKey = new Map<string, number>();
  #firstCompactionMs: number | undefined;
  #lastValue = 0;
  /**
   * The lowest revision of a change that a response has shown. No watch starts below it, because an
   * earlier run on the same cluster may have compacted those revisions without the checker's
   * knowledge.
   */
  #first = Number.POSITIVE_INFINITY;
  /** The highest such revision, or 0 if there is none yet. */
  #last = 0;
  /** The highest revision of a compaction that may have taken effect. */
  #compacted = 0;
  #isCompacting = false;
  /**
   * Counts the new watchers that start at the next revision. Every second one uses `watchFromNow`
   * instead of naming the revision.
   */
  #currentStarts = 0;

  constructor(context: WorkloadContext) {
    const { keyPrefix, options } = context;
    this.#context = context;
    this.#longLived = new LongLivedReaders(context.clock);
    this.#keys = Array.from(
      { length: options['keys']! },
      (_, index) => `${keyPrefix}${groups[index % groups.length]}k${index + 1}`,
    );
  }

  /** Generates the next operation of a read-only client. */
  nextRead(client: IdleClient): Invocation | 'pending' {
    if (!this.#longLived.includes(client) || this.#last === 0) {
      return this.#read(client);
    }
    const { number, node } = client;
    const watcher = this.#watchers.getOrInsertComputed(number, () => ({
      ...this.#createWatcher(),
      next: this.#last + 1,
    }));
    if (watcher.node === null) {
      return this.#open(watcher, node);
    }
    return watcher.node === node && this.#longLived.takeTurn(node) ? events : 'pending';
  }

  #read({ number, node, random }: IdleClient): Invocation | 'pending' {
    if (this.#last === 0) {
      return 'pending';
    }
    const keepsWatches = this.#keepsWatches.getOrInsertComputed(number, () => this.#keepsWatches.size % 2 === 1);
    const isDue = nowMs(this.#context.clock) >= (this.#watchers.get(number)?.endMs ?? 0);
    if (keepsWatches ? isDue : random.fraction() < 0.1) {
      this.#watchers.delete(number);
    }

    const isNew = !this.#watchers.has(number);
    const watcher = this.#watchers.getOrInsertComputed(number, () => this.#createWatcher());
    if (watcher.node === null) {
      const isFromNow = isNew && watcher.next === this.#last + 1 && this.#currentStarts++ % 2 === 1;
      return this.#open(watcher, node, isFromNow && !this.#context.clientLacks?.('watchFromNow'));
    }
    return watcher.node === node ? events : 'pending';
  }

  #open(watcher: Watcher, node: string, isFromNow = false): Invocation {
    watcher.node = node;
    watcher.movedMs = nowMs(this.#context.clock);
    return { f: 'watch', value: { ...(!isFromNow && { from: watcher.next }), prefix: watcher.prefix } };
  }

  /** Returns a write with which the harness tests whether a node has recovered. */
  probe(): Invocation {
    // Probes follow faults and restarts, after which the final reads must start over.
    this.#scans.clear();
    return this.#put(this.#context.random.pick(this.#keys));
  }

  completed(invocation: Invocation, { type, value }: Completion, client: number): void {
    const { f } = invocation;
    const watcher = this.#watchers.get(client);
    const isBroken = type === 'info' || (type === 'fail' && (f === 'watch' || f === 'events'));
    if (watcher !== undefined && isBroken) {
      watcher.node = null;
    }

    if (f === 'compact') {
      this.#isCompacting = false;
      this.#compacted = type === 'fail' ? this.#compacted : Math.max(this.#compacted, Number(invocation.value));
    } else if (f === 'events' && type === 'ok') {
      this.#receive(watcher, value as readonly WatchResponse[]);
    } else if (f === 'update' && type === 'ok') {
      this.#longLived.noteAck(client);
      const { revision, changes } = value as Update;
      for (const key of Object.keys(changes)) {
        this.#noteChange(revision, key);
      }
    }
  }

  /** Performs the final reads: watches each node from the oldest revision up to the latest. */
  async settle(perform: Perform, deadline: Deadline, nodes: readonly string[]): Promise<boolean> {
    if (this.#last === 0) {
      return true;
    }
    const scans = nodes.map((node) => this.#scans.getOrInsertComputed(node, () => this.#startScan(node)));
    return scanAll(scans, this.#context.clock, perform, deadline);
  }

  /**
   * Lists the open subscriptions. The harness tests that each is still alive by making a last
   * write, a *marker*, which the subscription must deliver.
   */
  subscriptions(): Subscription[] {
    return [...this.#watchers].flatMap(([client, { node, prefix, next, movedMs }]) => {
      const key = this.#keys.find((candidate) => candidate.startsWith(prefix));
      if (node === null || key === undefined) {
        return [];
      }
      const last = this.#lastUnder(prefix);
      return {
        client,
        node,
        read: events,
        markers: { [key]: () => this.#put(key) },
        remaining: Math.max(0, last + 1 - next),
        description: `a watch of ${prefix === '' ? 'all keys' : `"${prefix}"`} at revision ${next} of ${last}`,
        idleMs: nowMs(this.#context.clock) - movedMs,
      };
    });
  }

  #lastUnder(prefix: string): number {
    return [...this.#lastByKey].reduce((last, [key, at]) => (key.startsWith(prefix) ? Math.max(last, at) : last), 0);
  }

  /** The lowest revision of this run that the system must still have. */
  get #oldest(): number {
    return Math.max(this.#first, this.#compacted);
  }

  #put(key: string): Invocation {
    return { f: 'update', value: { [key]: ++this.#lastValue } };
  }

  #update(client: IdleClient): Invocation {
    this.#longLived.noteWrite(client);
    const { random, options } = this.#context;
    const keys = random.shuffle(this.#keys).slice(0, random.integer(1, options['changes']!));
    const changes = keys.map((key) => [key, random.fraction() < 0.3 ? null : ++this.#lastValue]);
    return { f: 'update', value: Object.fromEntries(changes) };
  }

  #compact(): Invocation | 'pending' {
    const revision = this.#last - this.#context.random.integer(0, maxKeptRevisions - 1);
    const timeMs = nowMs(this.#context.clock);
    this.#firstCompactionMs ??= timeMs;
    const isPaused = (timeMs - this.#firstCompactionMs) % compactionPeriodMs > compactingMs;
    if (this.#context.clientLacks?.('compact') || this.#isCompacting || isPaused || revision <= this.#oldest) {
      return 'pending';
    }
    this.#isCompacting = true;
    return { f: 'compact', value: revision };
  }

  #createWatcher(): Watcher {
    const { random, keyPrefix, clock } = this.#context;
    const starts = {
      compacted: Math.max(this.#first, this.#oldest - 1),
      oldest: this.#oldest,
      old: random.integer(this.#oldest, this.#last),
      current: this.#last + 1,
      future: this.#last + random.integer(2, random.pick([10, 100, 1000])),
    };
    const endMs = nowMs(clock) + random.integer(0, maxWatchMs);
    return {
      endMs,
      prefix: keyPrefix + random.pick(['', ...groups]),
      node: null,
      next: random.pick(Object.values(starts)),
      movedMs: nowMs(clock),
    };
  }

  #receive(watcher: Watcher | undefined, responses: readonly WatchResponse[]): void {
    for (const [revision, key] of eventsOf(responses)) {
      this.#noteChange(revision, key);
    }
    // The response may reveal a compaction that an operator's action made, and not this workload.
    const last = responses.at(-1);
    if (last !== undefined && 'compacted' in last) {
      this.#compacted = Math.max(this.#compacted, Math.min(last.compacted, this.#last));
    }
    if (watcher !== undefined) {
      const next = revisionAfter(watcher.next, responses);
      watcher.movedMs = next > watcher.next ? nowMs(this.#context.clock) : watcher.movedMs;
      watcher.next = next;
      watcher.node = isCancelled(responses) ? null : watcher.node;
    }
  }

  #noteChange(revision: number, key: string): void {
    this.#lastByKey.set(key, Math.max(this.#lastByKey.get(key) ?? 0, revision));
    this.#first = Math.min(this.#first, revision);
    this.#last = Math.max(this.#last, revision);
  }

  #startScan(node: string): LogScan {
    let from = this.#oldest;
    return {
      node,
      open: () => [{ f: 'watch', value: { from, prefix: this.#context.keyPrefix } }],
      read: events,
      advance: (responses: readonly WatchResponse[]) => {
        from = revisionAfter(from, responses);
        return !isCancelled(responses);
      },
      remaining: () => Math.max(0, this.#last + 1 - from),
    };
  }
}

function eventsOf(responses: readonly WatchResponse[]): WatchEvent[] {
  return responses.flatMap((response) => ('events' in response ? response.events : []));
}

function isCancelled(responses: readonly WatchResponse[]): boolean {
  return responses.some((response) => 'compacted' in response);
}

/** The revision at which a watcher that was at `from` continues after these responses. */
function revisionAfter(from: number, responses: readonly WatchResponse[]): number {
  let next = eventsOf(responses).reduce((highest, [revision]) => Math.max(highest, revision + 1), from);
  for (const response of responses) {
    if ('progress' in response) {
      next = Math.max(next, response.progress + 1);
    } else if ('compacted' in response) {
      next = Math.max(next, response.compacted);
    }
  }
  return next;
}
