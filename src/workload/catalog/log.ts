// The workload for logs with offsets, such as Kafka's partitions. Every client both produces and
// consumes.
//
// The checker attributes cursors to a process, but they live in the client of one node. So a client
// polls only on the node of its last `assign`, and assigns again after any error that may have
// moved or closed its consumer.

import { getOrCreate } from '../../base/multimap.ts';
import { type Deadline, nowMs } from '../../base/ports/clock.ts';
import { isNumber, isRecord } from '../../base/value-checks.ts';
import { isIntegerFrom } from '../../checker/log/calls.ts';
import { checkOffsets } from '../../checker/log/offsets.ts';
import { localRead } from '../../history/operation-traits.ts';
import type { Completion, Invocation } from '../../system/tested-node.ts';
import type { LogClient, PolledRecords } from '../../system/typed-clients.ts';
import { mix } from '../generators.ts';
import { type LogScan, scanAll } from '../log-scans.ts';
import { LongLivedReaders } from '../long-lived-readers.ts';
import { expectResult, type ResultType } from '../results.ts';
import type { IdleClient, Perform, Subscription, Workload, WorkloadContext, WorkloadRun } from '../workload.ts';

type Send<Value> = readonly [readonly ['send', key: string, value: Value]];
type Poll = readonly [readonly ['poll', PolledRecords]];

const offsetType: ResultType = ['an offset, which is an integer from 0', (value) => isIntegerFrom(0, value)];
const recordsType: ResultType = [
  '{KEY: [[OFFSET, VALUE], ...]}, in which offsets and values are numbers',
  (value) => isRecord(value) && Object.values(value).every((list) => Array.isArray(list) && list.every(isPolledRecord)),
];

function isPolledRecord(value: unknown): boolean {
  return Array.isArray(value) && value.length === 2 && isIntegerFrom(0, value[0]) && isNumber(value[1]);
}

export const log: Workload<LogClient> = {
  name: 'log',
  summary: 'sends records to logs with offsets, as in Kafka; checks that consumers poll them all, once and in order',
  options: { keys: 4 },
  start: (context) => new LogRun(context),
  operations: {
    send: async (client, [[, key, value]]: Send<number>) => {
      const offset = expectResult('send', await client.send(key, value), offsetType);
      return [['send', key, [offset, value]]];
    },
    assign: async (client, keys: readonly string[]) => void (await client.assign(keys)),
    seek: async (client, offsets: Readonly<Record<string, number>>) => void (await client.seek(offsets)),
    poll: async (client) => [['poll', expectResult('poll', await client.poll(), recordsType)]],
  },
  traits: {
    send: { access: 'transaction' },
    assign: localRead,
    seek: localRead,
    poll: { ...localRead, mayBlock: true },
  },
  readersPerNode: 2,
  converges: true,
  checkers: { log: checkOffsets },
};

const poll: Invocation = { f: 'poll', value: [['poll']] };

/** Most seeks go back at most this many offsets from the end, which is where faults do damage. */
const recentOffsets = 10;

interface Consumer {
  readonly node: string;
  readonly keys: readonly string[];
  /** Whether it has done nothing since its `assign`. */
  isNew: boolean;
  /** By key. Before a seek or a record it may start anywhere, even after a later write. */
  readonly cursors: Map<string, { readonly next: number; readonly movedMs: number }>;
}

class LogRun implements WorkloadRun {
  readonly next = mix([1, (client) => this.#write(client)], [1, (client) => this.#read(client)]);
  readonly #context: WorkloadContext;
  readonly #longLived: LongLivedReaders;
  readonly #keys: readonly string[];
  /** For each key, the offset after the highest that any response has shown. */
  readonly #ends = new Map<string, number>();
  /** By client number. */
  readonly #consumers = new Map<number, Consumer>();
  /** By node. */
  readonly #scans = new Map<string, LogScan>();
  #lastValue = 0;

  constructor(context: WorkloadContext) {
    const { keyPrefix, options } = context;
    this.#context = context;
    this.#longLived = new LongLivedReaders(context.clock);
    this.#keys = Array.from({ length: options['keys']! }, (_, index) => `${keyPrefix}k${index + 1}`);
  }

  nextRead(client: IdleClient): Invocation | 'pending' {
    const consumer = this.#consumers.get(client.number);
    if (!this.#longLived.includes(client) || consumer?.node !== client.node || consumer.cursors.size === 0) {
      return this.#read(client);
    }
    return this.#longLived.takeTurn(client.node) ? poll : 'pending';
  }

  #read({ number, node, random }: IdleClient): Invocation | 'pending' {
    const consumer = this.#consumers.get(number);
    if (consumer === undefined || random.fraction() < 0.05) {
      const keys = random.shuffle(this.#keys).slice(0, random.integer(1, this.#keys.length));
      this.#consumers.set(number, { node, keys, isNew: true, cursors: new Map() });
      return { f: 'assign', value: keys };
    }
    if (consumer.node !== node) {
      return 'pending';
    }

    const seekProbability = consumer.isNew ? 0.8 : 0.1;
    const keys = consumer.isNew ? consumer.keys : [random.pick(consumer.keys)];
    consumer.isNew = false;
    return random.fraction() < seekProbability ? seek(keys, (key) => this.#pickOffset(key)) : poll;
  }

  #write(client: IdleClient): Invocation {
    this.#longLived.noteWrite(client);
    return this.#send();
  }

  probe(): Invocation {
    // Probes follow faults and restarts, after which the logs must be read again from the start.
    this.#scans.clear();
    return this.#send();
  }

  completed({ f, value: requested }: Invocation, { type, value }: Completion, client: number): void {
    const consumer = this.#consumers.get(client);
    if (type === 'info' || (type === 'fail' && f !== 'send')) {
      this.#consumers.delete(client);
    } else if (type === 'ok' && f === 'send') {
      this.#longLived.noteAck(client);
      const [[, key, record]] = value as Send<readonly [number, number]>;
      movePast(this.#ends, { [key]: [record] });
    } else if (f === 'poll') {
      movePast(this.#ends, recordsOf(value));
      if (consumer !== undefined) {
        const offsets = new Map<string, number>();
        movePast(offsets, recordsOf(value));
        this.#moveCursors(consumer, offsets);
      }
    } else if (f === 'seek' && consumer !== undefined) {
      this.#moveCursors(consumer, Object.entries(requested as Record<string, number>));
    }
  }

  settle(perform: Perform, deadline: Deadline, nodes: readonly string[]): Promise<boolean> {
    const scans = nodes.map((node) => getOrCreate(this.#scans, node, () => this.#startScan(node)));
    return scanAll(scans, this.#context.clock, perform, deadline);
  }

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

  #moveCursors({ keys, cursors }: Consumer, offsets: Iterable<readonly [string, number]>): void {
    for (const [key, next] of offsets) {
      // A driver may still return what it had fetched for an earlier assignment.
      if (keys.includes(key)) {
        cursors.set(key, { next, movedMs: nowMs(this.#context.clock) });
      }
    }
  }

  #laggingCursors({ cursors }: Consumer) {
    return [...cursors]
      .map(([key, cursor]) => ({ key, ...cursor, end: this.#ends.get(key) ?? 0 }))
      .filter(({ next, end }) => next < end);
  }

  #send(key = this.#context.random.pick(this.#keys)): Invocation {
    return { f: 'send', value: [['send', key, ++this.#lastValue]] };
  }

  /** The offset may be a hole or the log's end, but never lies beyond that. */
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
  const [[, records]] = pollResult as Poll;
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
