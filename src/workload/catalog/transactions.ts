import { checkListAppend, checkRwRegister } from '../../checker/elle/check.ts';
import { consistencyModelNames } from '../../checker/elle/models.ts';
import type { TransactionOptions } from '../../checker/elle/request.ts';
import type { Invocation } from '../../system/tested-node.ts';
import type { ListClient, ListOperation, RegisterOperation, TransactionClient } from '../../system/typed-clients.ts';
import { readAt } from '../final-reads.ts';
import { type Key, Keys } from '../keys.ts';
import { transactionResult } from '../results.ts';
import type { FinalRead, Workload, WorkloadContext, WorkloadRun } from '../workload.ts';

/**
 * `keys` is the number of keys in use at a time, and `length` the most reads and writes in a transaction. A key is replaced with a new one after
 * `writes` writes, because lists are read often and must stay short.
 */
const defaults = { keys: 4, writes: 40, length: 4 };

/**
 * Transactions that read and append to lists. Each value is appended only once, so a read reveals the order of the appends. This is Jepsen's workload
 * of the same name, from which Elle infers dependencies.
 */
export const append: Workload<ListClient> = {
  name: 'append',
  summary: 'transactions that read and append to lists; judged by the consistency model that the system promises',
  options: defaults,
  start: (context) => new TransactionRun(context, 'append'),
  operations: {
    txn: async (client, operations: readonly ListOperation[]) =>
      transactionResult(operations, await client.transact(operations), true),
  },
  promises: ['strong-serializable', ...consistencyModelNames],
  checkers: { 'list-append': (history, { promise }) => checkListAppend(history, promised(promise)) },
};

/**
 * Transactions that read and write registers. Each value is written only once. Reads reveal less about the write order than they do in the `append`
 * workload.
 */
export const rwRegister: Workload<TransactionClient> = {
  name: 'rw-register',
  summary: 'transactions that read and write registers; judged by the consistency model that the system promises',
  options: defaults,
  start: (context) => new TransactionRun(context, 'w'),
  operations: {
    txn: async (client, operations: readonly RegisterOperation[]) =>
      transactionResult(operations, await client.transact(operations), false),
  },
  promises: ['strong-serializable', ...consistencyModelNames],
  checkers: {
    'rw-register': (history, { promise, budget }) => checkRwRegister(history, { ...promised(promise), budget }),
  },
};

function promised(model: string | undefined): TransactionOptions {
  return model === undefined ? {} : { consistencyModels: [model] };
}

type Part = ListOperation | RegisterOperation;

const shareOfReads = 0.5;
const keysPerFinalRead = 8;

class TransactionRun implements WorkloadRun {
  readonly #context: WorkloadContext;
  readonly #writing: 'append' | 'w';
  readonly #keys: Keys;
  readonly #mostParts: number;

  constructor(context: WorkloadContext, write: 'append' | 'w') {
    this.#context = context;
    this.#writing = write;
    const { keys, writes, length } = { ...defaults, ...context.options };
    this.#keys = new Keys(context, keys, ({ lastValue }) => lastValue >= writes);
    this.#mostParts = length;
  }

  next(): Invocation {
    const { random } = this.#context;
    const parts = Array.from({ length: random.integer(1, this.#mostParts) }, () => this.#nextPart());
    return { f: 'txn', value: parts };
  }

  nextRead(): Invocation {
    return readOf(this.#keys.namesInUse);
  }

  probe(): Invocation {
    return { f: 'txn', value: [this.#write(this.#keys.draw())] };
  }

  /** Reads every key on every node, so that a lagging node does not make a write look lost. */
  finalReads(nodes: readonly string[]): readonly FinalRead[] {
    return inGroups(this.#keys.names).flatMap((keys) => readAt(nodes, readOf(keys)));
  }

  #nextPart(): Part {
    const key = this.#keys.draw();
    return this.#context.random.fraction() < shareOfReads ? ['r', key.name, null] : this.#write(key);
  }

  #write(key: Key): Part {
    return [this.#writing, key.name, ++key.lastValue];
  }
}

function readOf(keys: readonly string[]): Invocation {
  return { f: 'txn', value: keys.map((key) => ['r', key, null]) };
}

function inGroups(keys: readonly string[]): string[][] {
  const groups: string[][] = [];
  for (let at = 0; at < keys.length; at += keysPerFinalRead) groups.push(keys.slice(at, at + keysPerFinalRead));
  return groups;
}
