import { assert, present, unreachable } from '../../base/assert.ts';
import { concatBytes } from '../../base/bytes.ts';
import type { Scalar } from '../../base/value-checks.ts';
import type { DeliveredMessage } from '../../raft/deliveries.ts';
import { type Change, type ChangeResult, decodeCommand, type ProcedureCall, type ProcedureResult } from './commands.ts';
import { ListStore } from './list-store.ts';
import { procedures, type Store } from './procedures.ts';

/** The operations from which an application builds its state machine. */
export type ReplicatedState = Pick<NodeState, 'apply' | 'snapshot' | 'restore'>;

const emptyEncoding = { count: 0, bytes: new Uint8Array() };

/**
 * A node's replicated state: all delivered messages, a key-value map, and the lists used by
 * transactions. Each message is a command: either plain text, or a change to the map or the lists.
 * A message's position is its number in the order of delivery, starting at 1.
 */
export class NodeState {
  readonly lists = new ListStore();
  readonly #values: Store = new Map();
  /** The text of every applied command, in order, starting at position 1. */
  #messages: string[] = [];
  /**
   * The first `count` messages, as already encoded for an earlier snapshot. Every snapshot contains
   * all messages, so the next one reuses these bytes and encodes only the newer messages.
   */
  #encoded: { readonly count: number; readonly bytes: Uint8Array } = emptyEncoding;

  /** The position of the last message that was applied. */
  get position(): number {
    return this.#messages.length;
  }

  /** Returns a key's value, or null if the key was never written. */
  value(key: string): Scalar | readonly Scalar[] {
    return this.#values.get(key) ?? null;
  }

  /** Runs one of the named operations in `procedures.ts` on the key-value map. */
  call({ procedure, key, argument }: ProcedureCall): ProcedureResult {
    return present(procedures[procedure], 'the procedure must exist').run(this.#values, key, argument);
  }

  /**
   * Returns the result and the changes that a call would produce, without applying them. A removed
   * key has the value null.
   */
  preview(call: ProcedureCall): { readonly result: ProcedureResult; readonly changes: Entries } {
    const copy = new NodeState();
    for (const [key, value] of this.#values) {
      copy.#values.set(key, value);
    }
    const result = copy.call(call);
    const keys = new Set([...copy.#values.keys(), ...this.#values.keys()]);
    const changed = [...keys].filter((key) => copy.value(key) !== this.value(key));
    return { result, changes: changed.map((key) => [key, copy.value(key)]) };
  }

  /** Returns up to `limit` messages, starting at position `from`. */
  messages(from: number, limit: number): readonly string[] {
    return this.#messages.slice(from - 1, from - 1 + limit);
  }

  apply({ position, payload }: DeliveredMessage): ChangeResult {
    assert(position === this.#messages.length + 1, () => `position ${position} follows ${this.#messages.length}`);
    const command = decodeCommand(payload);
    if (command.kind === 'message') {
      this.#messages.push(command.text);
      return { kind: 'delivered', position };
    }
    this.#messages.push(JSON.stringify(command.change));
    return this.#change(command.change);
  }

  /** The snapshot includes every message, because clients can read any message from any node. */
  snapshot(): Uint8Array {
    const { count, bytes } = this.#encoded;
    if (count < this.#messages.length) {
      // The items of a JSON array, without its brackets.
      const added = JSON.stringify(this.#messages.slice(count)).slice(1, -1);
      this.#encoded = {
        count: this.#messages.length,
        bytes: concatBytes([bytes, utf8(count === 0 ? added : `,${added}`)]),
      };
    }

    // Build `{"messages":[...],"values":...,"lists":...}` around the cached bytes. `slice(1)` drops
    // the opening brace of `rest`.
    const rest: Omit<Snapshot, 'messages'> = { values: [...this.#values], lists: this.lists.entries() };
    return concatBytes([utf8('{"messages":['), this.#encoded.bytes, utf8(`],${JSON.stringify(rest).slice(1)}`)]);
  }

  /**
   * Clears the map and the lists before a snapshot is restored from a stream. The messages stay,
   * because `GET /deliveries` may read them at any time, even during a restore.
   */
  clearValues(): void {
    this.#values.clear();
    this.lists.restore([]);
  }

  restore(data: Uint8Array): void {
    const { messages, values, lists } = decodeSnapshot(data);
    this.#messages = [...messages];
    this.#encoded = emptyEncoding;
    this.#values.clear();
    for (const [key, value] of values) {
      this.#values.set(key, value);
    }
    this.lists.restore(lists);
  }

  #change(change: Change): ChangeResult {
    switch (change.f) {
      case 'write':
        this.#values.set(change.key, change.value);
        return { kind: 'done' };
      case 'cas': {
        const actual = this.value(change.key);
        if (actual !== change.from) {
          return { kind: 'mismatch', actual };
        }
        this.#values.set(change.key, change.to);
        return { kind: 'done' };
      }
      case 'txn':
        return { kind: 'transaction', operations: this.lists.apply(change.operations) };
      case 'call':
        return { kind: 'called', result: this.call(change) };
      default:
        return unreachable(change);
    }
  }
}

export function encodeSnapshot(snapshot: Snapshot): Uint8Array {
  return utf8(JSON.stringify(snapshot));
}

function utf8(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export function decodeSnapshot(data: Uint8Array): Snapshot {
  return JSON.parse(new TextDecoder().decode(data)) as Snapshot;
}

export interface Snapshot {
  readonly messages: readonly string[];
  readonly values: Entries;
  readonly lists: Entries;
}

type Entries = readonly (readonly [key: string, value: Scalar | readonly Scalar[]])[];
