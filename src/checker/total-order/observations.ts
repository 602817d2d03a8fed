import { UsageError } from '../../base/errors.ts';
import { getOrCreate } from '../../base/multimap.ts';
import { recordOf } from '../../base/value-checks.ts';
import type { BroadcastValue, DeliveriesValue, Operation } from '../../history/operation.ts';
import { checkCall, type Vocabulary } from '../vocabulary.ts';
import { MessageIds } from './message-ids.ts';
import { PositionTable } from './position-table.ts';

export const totalOrderVocabulary: Vocabulary = {
  name: 'total-order',
  functions: ['broadcast', 'deliveries', 'send', 'open-session'],
  needsInvocations: true,
};

/**
 * A history of the `broadcast` workload, preprocessed for checking. Messages are represented by
 * numeric IDs. Invocation and completion times are given as indices into the history.
 */
export interface Observations {
  /**
   * The text of each message, indexed by ID. Messages that were broadcast come first, in the same
   * order as `broadcasts`.
   */
  readonly messages: readonly string[];
  readonly broadcasts: readonly Broadcast[];
  /** The acknowledged broadcasts, sorted by invocation. */
  readonly acks: readonly Ack[];
  /** The acknowledged broadcasts, sorted by completion. */
  readonly completedAcks: readonly Ack[];
  /** Broadcasts that received an acknowledgement for a different message. */
  readonly mismatchedAcks: readonly MismatchedAck[];
  /** The successful `deliveries` reads, sorted by completion. */
  readonly reads: readonly Read[];
  /** All nodes that were read from or that responded, sorted by name. */
  readonly nodes: readonly string[];
  /**
   * Nodes that have permanently left the cluster. They are not required to deliver anything
   * further.
   */
  readonly departed: ReadonlySet<string>;
}

export interface Broadcast {
  readonly id: number;
  readonly message: string;
  readonly invoked: number;
  /** The outcome of the broadcast. It is `info` if there is no completion. */
  readonly outcome: 'ok' | 'fail' | 'info';
  /** The completion index, or null if the broadcast never completed. */
  readonly completed: number | null;
  /** The acknowledged position, or null. */
  readonly position: number | null;
  /** The node that the request was sent to, or null if unknown. */
  readonly node: string | null;
}

export interface Ack extends Broadcast {
  readonly position: number;
  readonly completed: number;
}

interface MismatchedAck {
  readonly broadcast: Broadcast;
  /**
   * The message named in the acknowledgement, which differs from the message that the client
   * broadcast.
   */
  readonly acknowledged: string;
}

export interface Read {
  readonly invoked: number;
  readonly completed: number;
  readonly node: string;
  readonly boot: number;
  /** The first position that the client asked for. Null if unknown. */
  readonly requestedFrom: number | null;
  readonly from: number;
  /** The position of the last message returned, or `from - 1` if the read returned none. */
  readonly end: number;
  /** The IDs of the returned messages. */
  readonly ids: Int32Array;
  readonly final: boolean;
  /**
   * The last position that the node received in a snapshot, or 0 if there was no snapshot. The node
   * is not required to deliver messages up to this position.
   */
  readonly restored: number;
}

export function observe(history: Iterable<Operation>): Observations {
  const observer = new Observer();
  for (const operation of history) {
    observer.add(operation);
  }
  return observer.end();
}

/**
 * The operation that a client process has in progress. `call` is its invocation, or null if the
 * process is idle. If the operation is a broadcast, `broadcast` is the record to fill in when it
 * completes.
 */
interface Client {
  call: Operation | null;
  broadcast: Mutable<Broadcast> | null;
}

const newClient = (): Client => ({ call: null, broadcast: null });

type Mutable<T> = { -readonly [Field in keyof T]: T[Field] };

/**
 * Collects a history's broadcasts and reads, one operation at a time. Allocates only one object per
 * broadcast, because there may be millions.
 */
class Observer {
  readonly #clients = new Map<Operation['process'], Client>();
  readonly #ids = new MessageIds();
  readonly #broadcasts: Mutable<Broadcast>[] = [];
  readonly #completedAcks: Ack[] = [];
  readonly #mismatchedAcks: MismatchedAck[] = [];
  readonly #reads: { readonly invocation: Operation; readonly completion: Operation }[] = [];
  readonly #nodes = new Set<string>();
  readonly #joined = new Set<string>();
  readonly #departed = new Set<string>();

  add(operation: Operation): void {
    const { process, type } = operation;
    if (process === 'nemesis') {
      this.#trackMembership(operation);
      return;
    }

    const client = this.#clients.get(process);
    if (type === 'invoke') {
      this.#begin(operation, getOrCreate(this.#clients, process, newClient));
    } else if (client !== undefined && client.call !== null) {
      this.#complete(client.call, operation, type, client.broadcast);
      client.call = null;
    }
  }

  end(): Observations {
    const { messages } = this.#ids;
    const acks = this.#broadcasts.filter(isAck);

    // The message expected at each position, which helps to convert the reads to IDs.
    const expected = new PositionTable(messages.length);
    for (const { position, id } of acks) {
      expected.set(position, id);
    }

    // Process the reads only now, when every broadcast message already has its ID. A message's ID
    // then equals its index in `broadcasts`, and any higher ID marks a message that was delivered
    // but never broadcast.
    const reads = this.#reads
      .sort((a, b) => a.invocation.index - b.invocation.index)
      .map(({ invocation, completion }) => toRead(invocation, completion, this.#ids, expected))
      .sort((a, b) => a.completed - b.completed);
    for (const { node } of reads) {
      this.#nodes.add(node);
    }

    return {
      messages,
      broadcasts: this.#broadcasts,
      acks,
      completedAcks: this.#completedAcks,
      mismatchedAcks: this.#mismatchedAcks.sort((a, b) => a.broadcast.id - b.broadcast.id),
      reads: inferSnapshots(reads, this.#joined),
      nodes: [...this.#nodes].sort(),
      departed: this.#departed,
    };
  }

  #begin(invocation: Operation, client: Client): void {
    const { index, f, node, value: message } = invocation;
    client.call = invocation;
    client.broadcast = null;
    checkCall({ invocation, completion: null }, totalOrderVocabulary);
    if (node !== undefined) {
      this.#nodes.add(node);
    }
    if (f === 'deliveries' || f === 'open-session') {
      return;
    }

    if (typeof message !== 'string') {
      throw malformed(invocation, 'the value of a broadcast must be a string');
    }
    const id = this.#broadcasts.length;
    if (!this.#ids.add(message)) {
      throw malformed(invocation, `message ${JSON.stringify(message)} is broadcast twice`);
    }

    client.broadcast = {
      id,
      message,
      invoked: index,
      outcome: 'info',
      completed: null,
      position: null,
      node: node ?? null,
    };
    this.#broadcasts.push(client.broadcast);
  }

  #complete(
    invocation: Operation,
    completion: Operation,
    type: Broadcast['outcome'],
    broadcast: Mutable<Broadcast> | null,
  ): void {
    if (broadcast === null) {
      if (type === 'ok' && invocation.f === 'deliveries') {
        this.#reads.push({ invocation, completion });
      }
      return;
    }

    broadcast.outcome = type;
    broadcast.completed = completion.index;
    if (type !== 'ok') {
      return;
    }

    const { message, position } = broadcastValue(completion);
    if (message !== broadcast.message) {
      this.#mismatchedAcks.push({ broadcast, acknowledged: message });
      return;
    }
    broadcast.position = position;
    broadcast.node = completion.node ?? broadcast.node;
    if (isAck(broadcast)) {
      this.#completedAcks.push(broadcast);
    }
  }

  /**
   * Tracks which nodes join and leave the cluster, based on the `join` and `leave` nemesis
   * operations.
   */
  #trackMembership({ f, value }: Operation): void {
    if (f !== 'join' && f !== 'leave') {
      return;
    }
    for (const node of parseNodeNames(value)) {
      if (f === 'leave') {
        this.#departed.add(node);
      } else {
        this.#departed.delete(node);
      }
      if (f === 'join') {
        this.#joined.add(node);
      }
    }
  }
}

function isAck(broadcast: Broadcast): broadcast is Ack {
  return broadcast.position !== null;
}

/**
 * Infers snapshots that the nodes did not report. A node that restarts or joins late may receive
 * the start of the log as a snapshot. Asked for messages from position 1, it may then answer from
 * position 50. The skipped positions are treated as a snapshot rather than a gap, unless the node
 * delivered one of them during the same boot.
 */
function inferSnapshots(reads: readonly Read[], joined: ReadonlySet<string>): Read[] {
  const bootOf = ({ node, boot }: Read): string => `${boot} ${node}`;
  const firstPositions = new Map<string, number>();
  for (const read of reads) {
    if (read.ids.length === 0) {
      continue;
    }
    firstPositions.set(bootOf(read), Math.min(read.from, firstPositions.get(bootOf(read)) ?? read.from));
  }

  return reads.map((read) => {
    const { requestedFrom, from, boot, node, restored } = read;
    // The response starts later than asked, and no read of this boot returned anything earlier.
    const skipsPrefix =
      requestedFrom !== null && from > requestedFrom && (firstPositions.get(bootOf(read)) ?? from) >= from;
    return skipsPrefix && (boot > 1 || joined.has(node)) ? { ...read, restored: Math.max(restored, from - 1) } : read;
  });
}

function parseNodeNames(value: unknown): readonly string[] {
  const { node, nodes } = recordOf(value);
  // The value may be a name, a list of names, `{node}` or `{nodes}`.
  return [value, node, nodes].flat().filter((name) => typeof name === 'string');
}

/**
 * Converts a `deliveries` response to a `Read`. `expected` holds the message previously
 * acknowledged or read at each position.
 */
function toRead(invocation: Operation, completion: Operation, messageIds: MessageIds, expected: PositionTable): Read {
  const { node, boot, from, messages, snapshot = 0 } = deliveriesValue(completion);
  const request = recordOf(invocation.value);
  return {
    invoked: invocation.index,
    completed: completion.index,
    node,
    boot,
    requestedFrom: isPosition(request['from']) ? request['from'] : null,
    from,
    end: from + messages.length - 1,
    ids: messageIds.toIds(messages, from, expected),
    final: request['final'] === true,
    restored: snapshot,
  };
}

function broadcastValue(completion: Operation): BroadcastValue {
  const { message, position } = recordOf(completion.value);
  if (typeof message === 'string' && isPosition(position)) {
    return { message, position };
  }
  throw malformed(
    completion,
    'the value of an acknowledgement must be {"message","position"}, with positions starting at 1',
  );
}

function deliveriesValue(completion: Operation): DeliveriesValue {
  const { node, boot, from, messages, snapshot } = recordOf(completion.value);
  const wellFormed = Array.isArray(messages) && messages.every((message) => typeof message === 'string');
  if (wellFormed && typeof node === 'string' && isPosition(boot) && isPosition(from)) {
    if (snapshot === undefined) {
      return { node, boot, from, messages };
    }
    if (snapshot === 0 || isPosition(snapshot)) {
      return { node, boot, from, messages, snapshot };
    }
  }
  throw malformed(
    completion,
    'the value of a read of deliveries must be {"node","boot","from","messages"}, optionally with "snapshot"',
  );
}

function isPosition(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 1;
}

function malformed({ index }: Operation, message: string): UsageError {
  return new UsageError('bad-history', `operation ${index}: ${message}`, {
    remedy: 'The broadcast workload sends unique strings. See docs/concepts/checkers.md for its operations.',
  });
}
