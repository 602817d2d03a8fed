// Transactions that read rows by a predicate, while others insert, change and delete them.
//
// The checker must infer which version of a row a read saw without returning it. So rows come in
// small *batches*, each with its own range of keys and of values. One transaction creates a batch,
// and then each row changes at most once. Every later transaction first reads a row that never
// changes, which shows that it sees the batch. So any other row has two states left, and a read
// that does not return it has seen the one that does not match.

import type { Random } from '../../base/random.ts';
import type { Completion, Invocation } from '../../system/tested-node.ts';
import type { PredicateClient, RowOperation } from '../../system/typed-clients.ts';
import { readAt } from '../final-reads.ts';
import { validateTransaction } from '../results.ts';
import type { FinalRead, Workload, WorkloadContext, WorkloadRun } from '../workload.ts';
import { rwRegister } from './transactions.ts';

export const predicates: Workload<PredicateClient> = {
  name: 'predicates',
  summary: 'runs transactions that insert, delete and read ranges of rows; also checks for phantoms',
  start: (context) => new PredicateRun(context),
  operations: {
    txn: async (client, operations: readonly RowOperation[]) =>
      validateTransaction(operations, await client.transact(operations), 'number'),
  },
  traits: rwRegister.traits!,
  guarantees: rwRegister.guarantees!,
  checkers: rwRegister.checkers,
};

/** The transactions are the same. Its client answers them from an index of the values. */
export const indexedPredicates: Workload<PredicateClient> = {
  ...predicates,
  name: 'indexed-predicates',
  summary: 'like predicates, but reads through a secondary index',
};

/** The last letters of a batch's keys. Collations agree on their order. */
const letters = { fixed: 'a', deleted: 'bcd', updated: 'efg', inserted: 'hijklm', end: 'n' };

/** A batch has this many bands of values, and a predicate covers one or more. */
const bandCount = 3;
const bandWidth = 10;
const valuesPerBatch = 100;

const readOnlyRatio = 0.2;
/** How many batches are created ahead, so that the changes need not wait. */
const spareBatches = 2;
const batchesPerFinalRead = 8;

class Batch {
  /** The transaction that creates it. */
  readonly creation: Invocation;
  /** The changes that no transaction has tried yet. */
  readonly changes: (readonly RowOperation[])[];
  readonly #prefix: string;
  readonly #firstValue: number;

  constructor(number: number, { keyPrefix, random }: WorkloadContext) {
    this.#prefix = `${keyPrefix}k${number}`;
    this.#firstValue = number * valuesPerBatch;
    const keysOf = (ends: string): string[] => Array.from(ends, (letter) => this.#prefix + letter);
    const anyBand = (): number => random.integer(0, bandCount - 1);
    const valueIn = (band: number): number => this.#edge(band % bandCount) + random.integer(0, bandWidth - 1);
    const insert = (key: string, band = anyBand()): RowOperation => ['insert', key, valueIn(band)];

    const updated = keysOf(letters.updated).map((key) => ({ key, band: anyBand() }));
    const rows = keysOf(letters.fixed + letters.deleted).map((key) => insert(key));
    this.creation = { f: 'txn', value: [...rows, ...updated.map(({ key, band }) => insert(key, band))] };
    // Reading a row before the change shows the order of its versions.
    this.changes = random.shuffle<readonly RowOperation[]>([
      ...keysOf(letters.inserted).map((key) => [insert(key)]),
      ...keysOf(letters.deleted).map((key) => [read(key), ['delete', key, null]] as const),
      ...updated.map(
        ({ key, band }) => [read(key), ['w', key, valueIn(band + random.integer(1, bandCount - 1))]] as const,
      ),
    ]);
  }

  /** Returns a transaction with these changes, and one or two predicate reads. */
  transaction(changes: readonly (readonly RowOperation[])[], random: Random): Invocation {
    const someBands = (): RowOperation => {
      const first = random.integer(0, bandCount - 1);
      return this.readBands(first, random.integer(first + 1, bandCount));
    };
    const first = someBands();
    const second = random.pick([[], [first], [someBands()]]);
    const steps = random.shuffle([[first], second, ...changes]);
    return { f: 'txn', value: [read(this.#prefix + letters.fixed), ...steps.flat()] };
  }

  readBands(from = 0, below = bandCount): RowOperation {
    const key = [this.#prefix + letters.fixed, this.#prefix + letters.end] as const;
    return ['rp', { key, value: [this.#edge(from), this.#edge(below)] }, null];
  }

  #edge(band: number): number {
    return this.#firstValue + band * bandWidth;
  }
}

function read(key: string): RowOperation {
  return ['r', key, null];
}

class PredicateRun implements WorkloadRun {
  readonly #context: WorkloadContext;
  /** The reads that cover all batches. */
  readonly #finalReads: RowOperation[] = [];
  /** The batches that are being created, by the first key of their creation. */
  readonly #pending = new Map<unknown, Batch>();
  /** The batches that exist. The first is in use. */
  readonly #created: Batch[] = [];

  constructor(context: WorkloadContext) {
    this.#context = context;
  }

  next(): Invocation {
    const { random } = this.#context;
    if (this.#created[0]?.changes.length === 0) {
      this.#created.shift();
    }
    const [batch] = this.#created;
    if (batch === undefined || this.#created.length + this.#pending.size <= spareBatches) {
      const next = this.#newBatch();
      this.#pending.set(firstKeyOf(next.creation), next);
      return next.creation;
    }
    const count = random.fraction() < readOnlyRatio ? 0 : random.integer(1, 2);
    return batch.transaction(batch.changes.splice(0, count), random);
  }

  nextRead(): Invocation | 'pending' {
    return this.#created[0]?.transaction([], this.#context.random) ?? 'pending';
  }

  /** A batch whose creation has an unknown outcome is not used. */
  completed(invocation: Invocation, { type }: Completion): void {
    const batch = this.#pending.get(firstKeyOf(invocation));
    this.#pending.delete(firstKeyOf(invocation));
    if (batch !== undefined && type === 'ok') {
      this.#created.push(batch);
    }
  }

  probe(): Invocation {
    return this.#newBatch().creation;
  }

  finalReads(nodes: readonly string[]): readonly FinalRead[] {
    const all = this.#finalReads;
    return Array.from({ length: Math.ceil(all.length / batchesPerFinalRead) }, (_, i) =>
      all.slice(i * batchesPerFinalRead, (i + 1) * batchesPerFinalRead),
    ).flatMap((value) => readAt(nodes, { f: 'txn', value }));
  }

  #newBatch(): Batch {
    const batch = new Batch(this.#finalReads.length + 1, this.#context);
    this.#finalReads.push(batch.readBands());
    return batch;
  }
}

function firstKeyOf({ value }: Invocation): unknown {
  return (value as readonly RowOperation[])[0]?.[1];
}
