// The workload for logs with offsets, such as Kafka's partitions. Every client both produces and
// consumes.
//
// The checker assumes that each client process in the history has one consumer, but a consumer's
// cursors belong to its connection to one node. So a client polls only on the node of its last
// `assign` or `subscribe`. It assigns or subscribes again after any error that may have moved or
// closed its consumer.

import { type Deadline, nowMs } from '../../base/ports/clock.ts';
import { checkOffsets } from '../../checker/log/offsets.ts';
import { localRead } from '../../history/operation-traits.ts';
import type { Completion, Invocation } from '../../system/tested-node.ts';
import type { LogClient, PolledRecords } from '../../system/typed-clients.ts';
import { mix } from '../generators.ts';
import { type LogScan, scanAll } from '../log-scans.ts';
import { LongLivedReaders } from '../long-lived-readers.ts';
import { streaming } from '../streaming.ts';
import type {
  IdleClient,
  KeyProbes,
  Perform,
  Subscription,
  Workload,
  WorkloadContext,
  WorkloadRun,
} from '../workload.ts';
import { abortedCode, type MicroOp, type MicroOpResult, performMicroOp, performTransaction } from './log-micro-ops.ts';

export const log: Workload<LogClient> = {
  name: 'log',
  summary: 'sends records to logs with offsets, as in Kafka; checks that consumers poll them all, once and in order',
  options: { keys: 4 },
  start: (context) => new LogRun(context),
  operations: {
    send: async (client, [microOp]: readonly [MicroOp]) => [await performMicroOp(client, microOp)],
    txn: performTransaction,
    subscribe: async (client, keys: readonly string[]) => void (await client.subscribe!(keys)),
    assign: async (client, keys: readonly string[]) => void (await client.assign(keys)),
    seek: async (client, offsets: Readonly<Record<string, number>>) => void (await client.seek(offsets)),
    poll: async (client) => [await performMicroOp(client, ['poll'])],
  },
  traits: {
    send: { access: 'transaction' },
    txn: { access: 'transaction', declines: [abortedCode] },
    subscribe: localRead,
    assign: localRead,
    seek: localRead,
    poll: { ...localRead, mayBlock: true },
  },
  optionalGuarantees: ['transactions', 'consumer-groups'],
  readersPerNode: 2,
  converges: true,
  checkers: { log: streaming(checkOffsets) },
};

const poll: Invocation = { f: 'poll', value: [['poll']] };

/** Most seeks go back at most this many offsets from the end, which is where faults do damage. */
const recentOffsets = 10;

const maxTransactionMicroOps = 4;

interface Consumer {
  readonly node: string;
  /**
   * The assigned keys. Empty for a member of a consumer group, whose keys may change at any time.
   */
  readonly keys: readonly string[];
  /** Whether it has done nothing since its `assign`. */
  isNew: boolean;
  /**
   * For each key, the next offset and the time of its last change. A key is absent until a seek or
   * a polled record shows where the consumer is.
   */
  readonly cursors: Map<string, { readonly next: number; readonly movedMs: number }>;
}

class LogRun implements WorkloadRun {
  readonly next = mix([1, (client) => this.#write(client)], [1, (client) => this.#read(client)]);
  readonly keyProbes: KeyProbes = { safeKeys: () => this.#keys, probe: (key) => this.#probe(key) };
  readonly #context: WorkloadContext;
  readonly #longLived: LongLivedReaders;
  readonly #keys: readonly string[];
  /** For each key, the offset after the highest that any response has shown. */
  readonly #ends = new Map<string, number>();
  /** Each client's consumer, by client number. */
  readonly #consumers = new Map<number, Consumer>();
  /** The progress of the final reads on each node. */
  readonly #scans = new Map<string, LogScan>();
  #lastValue = 0;

  constructor(context: WorkloadContext) {
    const { keyPrefix, options } = context;
    this.#context = context;
    this.#longLived = new LongLivedReaders(context.clock);
    this.#keys = Array.from({ length: options['keys']! }, (_, index) => `${keyPrefix}k${index + 1}`);
  }

  /**
   * Returns the next operation of a read-only client, or `pending` if it must wait. Some of these
   * clients are long-lived: they poll seldom, so that no timeout closes their consumer in a fault.
   */
  nextRead(client: IdleClient): Invocation | 'pending' {
    const consumer = this.#consumers.get(client.number);
    if (!this.#longLived.includes(client) || consumer?.node !== client.node || consumer.cursors.size === 0) {
      return this.#read(client);
    }
    return this.#longLived.takeTurn(client.node) ? poll : 'pending';
  }

  #read({ number, node, random }: IdleClient): Invocation | 'pending' {
    const consumer = this.#consumers.get(number);
    // Wait until the client is back on its consumer's node. An `assign` on another node would start
    // without the consumer's cursors, which the checker expects to be kept.
    if (consumer !== undefined && consumer.node !== node) {
      return 'pending';
    }
    if (consumer === undefined || random.fraction() < 0.05) {
      const keys = random.shuffle(this.#keys).slice(0, random.integer(1, this.#keys.length));
      const subscribes = this.#isClaimed('consumer-groups') && random.fraction() < 0.4;
      this.#consumers.set(number, { node, keys: subscribes ? [] : keys, isNew: true, cursors: new Map() });
      return { f: subscribes ? 'subscribe' : 'assign', value: keys };
    }
    if (consumer.keys.length === 0) {
      return poll;
    }

    const seekProbability = consumer.isNew ? 0.8 : 0.1;
    const keys = consumer.isNew ? consumer.keys : [random.pick(consumer.keys)];
    consumer.isNew = false;
    return random.fraction() < seekProbability ? seek(keys, (key) => this.#pickOffset(key)) : poll;
  }

  #write(client: IdleClient): Invocation {
    this.#longLived.noteWrite(client);
    return this.#isClaimed('transactions') && client.random.fraction() < 0.7 ? this.#transaction(client) : this.#send();
  }

  /** Every transaction has a send, so that its success shows that the cluster accepts writes. */
  #transaction({ number, node, random }: IdleClient): Invocation {
    const canPoll = this.#consumers.get(number)?.node === node;
    const microOps = Array.from(
      { length: random.integer(1, maxTransactionMicroOps) },
      (_, index): MicroOp => (index > 0 && canPoll && random.fraction() < 0.4 ? ['poll'] : this.#sendMicroOp()),
    );
    return { f: 'txn', value: random.shuffle(microOps) };
  }

  /** Whether the system under test says that it provides this optional guarantee. */
  #isClaimed(guarantee: string): boolean {
    return this.#context.optionalGuarantees?.includes(guarantee) === true;
  }

  /** Returns an operation with which the harness tests whether the system has recovered. */
  probe(): Invocation {
    return this.#probe();
  }

  #probe(key?: string): Invocation {
    // Probes follow faults and restarts, after which the logs must be read again from the start.
    this.#scans.clear();
    return this.#send(key);
  }

  completed({ f, value: requested }: Invocation, { type, value = requested }: Completion, client: number): void {
    const hasMicroOps = ['send', 'poll', 'txn'].includes(f);
    const microOps = hasMicroOps ? (value as readonly (MicroOp | MicroOpResult)[]) : [];
    const polls = microOps.flatMap((microOp) => (microOp[0] === 'poll' ? [microOp[1]] : []));
    const reached = new Map<string, number>(f === 'seek' ? Object.entries(requested as Record<string, number>) : []);
    for (const records of polls) {
      movePast(this.#ends, records ?? {});
      movePast(reached, records ?? {});
    }

    if (type === 'ok') {
      this.#noteSends(microOps as readonly MicroOpResult[], client);
      this.#moveCursors(client, reached);
    } else if (type === 'info' || !hasMicroOps || polls.includes(undefined)) {
      // The outcome is unknown, or an assign, subscribe or seek failed, or a poll has no result.
      // The consumer's position is now uncertain, so the client must assign or subscribe again.
      this.#consumers.delete(client);
    }
  }

  #noteSends(results: readonly MicroOpResult[], client: number): void {
    for (const [, key, record] of results.filter((result) => result[0] === 'send')) {
      this.#longLived.noteAck(client);
      movePast(this.#ends, { [key]: [record] });
    }
  }

  /** Reads all logs to their ends on each node, after the faults have been healed. */
  settle(perform: Perform, deadline: Deadline, nodes: readonly string[]): Promise<boolean> {
    const scans = nodes.map((node) => this.#scans.getOrInsertComputed(node, () => this.#startScan(node)));
    return scanAll(scans, this.#context.clock, perform, deadline);
  }

  /**
   * Describes the open consumers, so that the harness can check at the end that none is stuck. It
   * sends one last record to each key (`markers`), which the consumer must then receive.
   */
  subscriptions(): Subscription[] {
    const timeMs = nowMs(this.#context.clock);
    return [...this.#consumers].map(([client, consumer]) => {
      const lagging = this.#laggingCursors(consumer);
      const positions = lagging.map(({ key, next, end }) => `"${key}" at offset ${next} of ${end - 1}`);
      return {
        client,
        node: consumer.node,
        read: poll,
        markers: Object.fromEntries(consumer.keys.map((key) => [key, () => this.#send(key)])),
        remaining: lagging.reduce((sum, { next, end }) => sum + end - next, 0),
        description: `a consumer of ${positions.join(', ')}`,
        idleMs: timeMs - Math.max(0, ...lagging.map(({ movedMs }) => movedMs)),
      };
    });
  }

  #moveCursors(client: number, offsets: ReadonlyMap<string, number>): void {
    const consumer = this.#consumers.get(client);
    for (const [key, next] of offsets) {
      // A client library may still return what it had fetched for an earlier assignment.
      if (consumer?.keys.includes(key)) {
        consumer.cursors.set(key, { next, movedMs: nowMs(this.#context.clock) });
      }
    }
  }

  #laggingCursors({ cursors }: Consumer) {
    return [...cursors]
      .map(([key, cursor]) => ({ key, ...cursor, end: this.#ends.get(key) ?? 0 }))
      .filter(({ next, end }) => next < end);
  }

  #send(key?: string): Invocation {
    return { f: 'send', value: [this.#sendMicroOp(key)] };
  }

  #sendMicroOp(key = this.#context.random.pick(this.#keys)): MicroOp {
    return ['send', key, ++this.#lastValue];
  }

  /**
   * Picks an offset to seek to. It may be an offset without a record, or the log's end, but never
   * lies beyond the end.
   */
  #pickOffset(key: string): number {
    const { random } = this.#context;
    const end = this.#ends.get(key) ?? 0;
    const lowest = random.fraction() < 0.1 ? 0 : Math.max(0, end - recentOffsets);
    return random.integer(lowest, end);
  }

  #startScan(node: string): LogScan {
    const cursors = new Map<string, number>();
    const cursorOf = (key: string) => cursors.get(key) ?? 0;
    return {
      node,
      open: () => [{ f: 'assign', value: this.#keys }, seek(this.#keys, cursorOf)],
      read: poll,
      advance: (result) => {
        movePast(cursors, recordsOf(result));
        return true;
      },
      remaining: () => this.#keys.reduce((sum, key) => sum + (this.#ends.get(key) ?? 0) - cursorOf(key), 0),
    };
  }
}

function seek(keys: readonly string[], offsetOf: (key: string) => number): Invocation {
  return { f: 'seek', value: Object.fromEntries(keys.map((key) => [key, offsetOf(key)])) };
}

function recordsOf(pollResult: unknown): PolledRecords {
  const [[, records]] = pollResult as readonly [readonly ['poll', PolledRecords]];
  return records;
}

/** Raises each key's offset in `offsets` past its records. */
function movePast(offsets: Map<string, number>, records: PolledRecords): void {
  for (const [key, list] of Object.entries(records)) {
    for (const [offset] of list) {
      offsets.set(key, Math.max(offsets.get(key) ?? 0, offset + 1));
    }
  }
}
