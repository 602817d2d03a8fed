import { checkListAppend, checkRwRegister } from '../../checker/elle/check.ts';
import { consistencyModelNames } from '../../checker/elle/models.ts';
import type { TransactionOptions } from '../../checker/elle/request.ts';
import type { OperationTraits } from '../../history/operation-traits.ts';
import type { Invocation } from '../../system/tested-node.ts';
import type { ListClient, ListOperation, RegisterOperation, TransactionClient } from '../../system/typed-clients.ts';
import { readAt } from '../final-reads.ts';
import { type Key, Keys } from '../keys.ts';
import { validateTransaction } from '../results.ts';
import { streaming } from '../streaming.ts';
import type { FinalRead, KeyProbes, Workload, WorkloadContext, WorkloadRun } from '../workload.ts';

/**
 * `keys` is the number of keys in use at a time, and `length` the maximum number of reads and
 * writes in a transaction. A key is replaced after `writes` writes, because lists are read often
 * and must stay short.
 */
const defaults = { keys: 4, writes: 40, length: 4 };

/** SQL's serialization failure and deadlock, by name and by SQLSTATE. */
export const abortCodes: readonly string[] = ['serialization-failure', 'deadlock', '40001', '40P01'];

/** An abort *declines* the transaction: it is a normal response, and no sign of an outage. */
export const transactionTraits: OperationTraits = { access: 'transaction', declines: abortCodes };

/**
 * Transactions that read and append to lists. Each value is appended only once, so a read reveals
 * the order of the appends. This is Jepsen's workload of the same name, from which Elle infers
 * dependencies.
 */
export const append: Workload<ListClient> = {
  name: 'append',
  summary: "runs transactions that read and append to lists; checks the system's consistency model",
  options: defaults,
  start: (context) => new TransactionRun(context, 'append'),
  operations: {
    txn: async (client, operations: readonly ListOperation[]) =>
      validateTransaction(operations, await client.transact(operations), 'numbers'),
  },
  traits: { txn: transactionTraits },
  guarantees: ['strong-serializable', ...consistencyModelNames],
  checkers: {
    'list-append': streaming((history, { guarantee, budget, isPrefix }) => {
      const result = checkListAppend(history, { ...modelOptions(guarantee), budget });
      // An append that no read has shown so far may still appear.
      return isPrefix ? { ...result, anomalies: result.anomalies.filter(({ kind }) => kind !== 'lost') } : result;
    }),
  },
};

/**
 * Transactions that read and write registers. Each value is written only once. Reads reveal less
 * about the write order than they do in the `append` workload.
 */
export const rwRegister: Workload<TransactionClient> = {
  name: 'rw-register',
  summary: "runs transactions that read and write registers; checks the system's consistency model",
  options: defaults,
  start: (context) => new TransactionRun(context, 'w'),
  operations: {
    txn: async (client, operations: readonly RegisterOperation[]) =>
      validateTransaction(operations, await client.transact(operations), 'number'),
  },
  traits: { txn: transactionTraits },
  guarantees: ['strong-serializable', ...consistencyModelNames],
  checkers: {
    'rw-register': streaming((history, { guarantee, budget }) =>
      checkRwRegister(history, { ...modelOptions(guarantee), budget }),
    ),
  },
};

function modelOptions(model: string | undefined): TransactionOptions {
  return model === undefined ? {} : { consistencyModels: [model] };
}

type MicroOp = ListOperation | RegisterOperation;

const readRatio = 0.5;
const keysPerFinalRead = 8;

class TransactionRun implements WorkloadRun {
  readonly #context: WorkloadContext;
  readonly #writeOp: 'append' | 'w';
  readonly #keys: Keys;
  readonly #maxLength: number;
  /** The keys that the final reads have covered. */
  #finalKeys: readonly string[] = [];
  /** The keys that must not be written again (see `probe`). */
  #retiredKeys: readonly string[] = [];

  constructor(context: WorkloadContext, write: 'append' | 'w') {
    this.#context = context;
    this.#writeOp = write;
    const { keys, writes, length } = { ...defaults, ...context.options };
    // The callback says when to replace a key with a fresh one. A failing key stays in use, to
    // reveal whether it remains broken.
    this.#keys = new Keys(
      context,
      keys,
      ({ name, lastValue }) =>
        (lastValue >= writes && !context.isKeyFailing?.(name)) || this.#retiredKeys.includes(name),
    );
    this.#maxLength = length;
  }

  next(): Invocation {
    const { random } = this.#context;
    const microOps = Array.from({ length: random.integer(1, this.#maxLength) }, () => this.#nextMicroOp());
    return { f: 'txn', value: microOps };
  }

  nextRead(): Invocation {
    return readTransaction(this.#keys.activeNames);
  }

  /**
   * Returns a write that tests whether the system has recovered. After the final reads, the harness
   * may restart all nodes, probe them, and read again. Such a probe must use a fresh key, because
   * overwriting an old one could hide that the restart has lost a write.
   */
  probe(): Invocation {
    this.#retiredKeys = this.#finalKeys;
    return { f: 'txn', value: [this.#write(this.#keys.pick())] };
  }

  readonly keyProbes: KeyProbes = {
    safeKeys: () => this.#keys.unusedNames(),
    probe: (key) => ({ f: 'txn', value: [this.#write(this.#keys.get(key))] }),
  };

  /** Reads every key on every node, so that a lagging node does not make a write look lost. */
  finalReads(nodes: readonly string[]): readonly FinalRead[] {
    this.#finalKeys = this.#keys.names;
    return batchKeys(this.#finalKeys).flatMap((keys) => readAt(nodes, readTransaction(keys)));
  }

  #nextMicroOp(): MicroOp {
    const key = this.#keys.pick();
    return this.#context.random.fraction() < readRatio ? ['r', key.name, null] : this.#write(key);
  }

  #write(key: Key): MicroOp {
    return [this.#writeOp, key.name, ++key.lastValue];
  }
}

function readTransaction(keys: readonly string[]): Invocation {
  return { f: 'txn', value: keys.map((key) => ['r', key, null]) };
}

function batchKeys(keys: readonly string[]): string[][] {
  const groups: string[][] = [];
  for (let start = 0; start < keys.length; start += keysPerFinalRead) {
    groups.push(keys.slice(start, start + keysPerFinalRead));
  }
  return groups;
}
