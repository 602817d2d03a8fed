import { addToList, entryOf } from '../../base/multimap.ts';
import { type Operation, type RecordedPlace, RefusedOperation, sessionOf } from '../../history/operation.ts';
import { IntList } from '../int-list.ts';
import { textOf } from '../linearizability/values.ts';
import { type StatedVersion, toStatedVersion } from './registers/stated.ts';
import { none, toValue, Versions } from './registers/versions.ts';

/** Transaction outcomes. An `info` transaction may have taken effect, and definitely did if another transaction read its writes. */
export const outcomes = { ok: 0, info: 1, fail: 2 } as const;

/**
 * A transaction history stored as integer columns. For transactions that did not complete with `ok`, only the writes are stored, because their read
 * results are unknown.
 */
export interface Transactions {
  readonly count: number;
  readonly outcomes: Int32Array;
  /** For each transaction, the positions of its invocation and completion in the history, or `none` if missing. */
  readonly invocations: Int32Array;
  readonly completions: Int32Array;
  /** For each transaction, its process as an index into `processNames`. */
  readonly processes: Int32Array;
  readonly processNames: readonly Operation['process'][];
  /** For each position in the history, the operation's index. */
  readonly indices: Int32Array;
  /** For each position in the history, the transaction invoked or completed there, or `none`. */
  readonly atPlace: Int32Array;
  /** For each position in the history, the time in nanoseconds, or NaN. */
  readonly times: readonly number[];
  /**
   * If the history was reordered to allow for clock skew, each operation's original position, process and node, indexed by its new position.
   * Otherwise empty.
   */
  readonly recorded: readonly RecordedPlace[];
  /**
   * The position in the history from which reads count as final, so that they must see all acknowledged writes. This is where the system recovered
   * from all faults or, if that is not recorded, the first operation marked `final`. It is `none` if there is neither.
   */
  readonly end: number;
  /** The micro-operations of transaction `t` are numbered `begins[t]` through `begins[t + 1] - 1`. */
  readonly begins: Int32Array;
  /** For each micro-operation, `owners` holds its transaction, `writes` holds 1 if it is a write, and `keys` holds its key. */
  readonly owners: Int32Array;
  readonly writes: Int32Array;
  readonly keys: Int32Array;
  /**
   * For a write, the ID of the version it wrote. For a read, an ID for its result: the version read from a register, or the number under which a list
   * was stored.
   */
  readonly operands: Int32Array;
  readonly versions: Versions;
  readonly stated: Stated;
}

/** The versions that the database reported for writes and reads. */
export interface Stated {
  readonly byMicro: ReadonlyMap<number, StatedVersion>;
  readonly byTransaction: ReadonlyMap<number, StatedVersion>;
}

/** The format of a workload's micro-operations: the name used for writes, and a function that encodes read results. */
export interface Grammar {
  readonly write: 'append' | 'w';
  /** Encodes a read result. Throws a BadValue if no read could return this result. */
  operandOf(key: number, read: unknown): number;
}

/** Thrown for a value that no read could have returned. */
export class BadValue extends Error {}

/**
 * Reads a history one operation at a time, without retaining it. Throws a UsageError with code `bad-history` for any operation that is not a
 * transaction in the given grammar.
 */
export function readTransactions(
  history: Iterable<Operation>,
  grammarOf: (versions: Versions) => Grammar,
): Transactions {
  const reader = new Reader(grammarOf, Array.isArray(history) ? history.length : 0);
  for (const operation of history) reader.take(operation);
  return reader.end();
}

class Reader {
  readonly #versions = new Versions();
  readonly #grammar: Grammar;
  /** Each process's pending invocations. This project's clients have at most one at a time, but other histories may have several. */
  readonly #underWay = new Map<Operation['process'], Begun[]>();
  readonly #processIds = new Map<Operation['process'], number>();
  readonly #indices: IntList;
  readonly #atPlace: IntList;
  readonly #times: number[] = [];
  readonly #recorded: RecordedPlace[] = [];
  #end: number = none;
  readonly #outcomes: IntList;
  readonly #invocations: IntList;
  readonly #completions: IntList;
  readonly #processes: IntList;
  readonly #begins: IntList;
  readonly #owners: IntList;
  readonly #writes: IntList;
  readonly #keys: IntList;
  readonly #operands: IntList;
  readonly #stated = { byMicro: new Map<number, StatedVersion>(), byTransaction: new Map<number, StatedVersion>() };

  /** `length` is the number of operations in the history, or 0 if unknown. It is used to preallocate the columns. */
  constructor(grammarOf: (versions: Versions) => Grammar, length: number) {
    this.#grammar = grammarOf(this.#versions);
    [this.#indices, this.#atPlace] = [new IntList(length), new IntList(length)];
    [this.#outcomes, this.#processes] = [new IntList(length / 2), new IntList(length / 2)];
    [this.#invocations, this.#completions] = [new IntList(length / 2), new IntList(length / 2)];
    this.#begins = new IntList(length / 2 + 1);
    [this.#owners, this.#writes] = [new IntList(2 * length), new IntList(2 * length)];
    [this.#keys, this.#operands] = [new IntList(2 * length), new IntList(2 * length)];
  }

  take(operation: Operation): void {
    const place = this.#indices.length;
    this.#indices.push(operation.index);
    this.#atPlace.push(none);
    const { process, type, time = Number.NaN } = operation;
    this.#times.push(time);
    if (operation.recorded !== undefined) this.#recorded[place] = operation.recorded;
    if (process === 'nemesis') {
      if (operation.f === 'recovery') this.#end = place;
      return;
    }
    if (operation.final === true && this.#end === none) this.#end = place;
    if (type === 'invoke') {
      addToList(this.#underWay, process, { place, operation });
      return;
    }
    const open = this.#underWay.get(process) ?? [];
    const same = open.length < 2 ? 0 : open.findIndex((each) => isSameTransaction(each.operation, operation));
    const [begun] = open.splice(Math.max(0, same), 1);
    // An `info` with no invocation and no micro-operations is a Jepsen-style note, not a transaction.
    if (type === 'info' && begun === undefined && !Array.isArray(operation.value)) return;
    // Whether the completion contains the micro-operations. A `fail` or `info` may omit them, in which case they are taken from the invocation.
    const isSaid = type === 'ok' || Array.isArray(operation.value) || begun === undefined;
    this.#take(outcomes[type], begun?.place ?? none, place, isSaid ? operation : begun.operation);
  }

  end(): Transactions {
    const left = [...this.#underWay.values()].flat().sort((a, b) => a.place - b.place);
    for (const { place, operation } of left) {
      this.#take(outcomes.info, place, none, operation);
    }
    this.#begins.push(this.#owners.length);
    return {
      count: this.#outcomes.length,
      outcomes: this.#outcomes.view(),
      invocations: this.#invocations.view(),
      completions: this.#completions.view(),
      processes: this.#processes.view(),
      processNames: [...this.#processIds.keys()],
      indices: this.#indices.view(),
      atPlace: this.#atPlace.view(),
      times: this.#times,
      recorded: this.#recorded,
      end: this.#end,
      begins: this.#begins.view(),
      owners: this.#owners.view(),
      writes: this.#writes.view(),
      keys: this.#keys.view(),
      operands: this.#operands.view(),
      versions: this.#versions,
      stated: this.#stated,
    };
  }

  /** Adds a transaction. `operation` is its invocation or completion, whichever contains the micro-operations. */
  #take(outcome: number, invoked: number, completed: number, operation: Operation): void {
    const transaction = this.#outcomes.length;
    this.#outcomes.push(outcome);
    this.#invocations.push(invoked);
    this.#completions.push(completed);
    this.#processes.push(entryOf(this.#processIds, sessionOf(operation), () => this.#processIds.size));
    this.#begins.push(this.#owners.length);
    if (invoked !== none) this.#atPlace.set(invoked, transaction);
    if (completed !== none) this.#atPlace.set(completed, transaction);
    const { value, version } = operation;
    if (version !== undefined && outcome !== outcomes.fail) {
      this.#stated.byTransaction.set(transaction, this.#statedVersion(operation, version));
    }
    if (!Array.isArray(value)) {
      throw this.#bad(operation, `expected an array of micro-operations, found ${textOf(value)}`);
    }
    for (let at = 0; at < value.length; at++) this.#takeMicroOperation(operation, value[at], transaction, outcome);
  }

  #takeMicroOperation(operation: Operation, micro: unknown, transaction: number, outcome: number): void {
    const { write } = this.#grammar;
    if (!Array.isArray(micro) || (micro[0] !== write && micro[0] !== 'r') || micro.length < 2) {
      throw this.#bad(operation, `expected ["${write}", key, value] or ["r", key, value], found ${textOf(micro)}`);
    }
    const stated: unknown = micro[3] ?? null;
    if (
      write === 'w' &&
      stated !== null &&
      outcome !== outcomes.fail &&
      (micro[0] === write || outcome === outcomes.ok)
    ) {
      this.#stated.byMicro.set(this.#owners.length, this.#statedVersion(operation, stated));
    }
    if (micro[0] === write) this.#takeWrite(operation, micro, transaction, outcome);
    else if (outcome === outcomes.ok) this.#takeRead(operation, micro, transaction);
  }

  #takeWrite(operation: Operation, micro: readonly unknown[], transaction: number, outcome: number): void {
    const value = micro[2];
    if (value === undefined || value === null) {
      throw this.#bad(operation, `${textOf(micro)} writes nothing, which no read could tell from the initial state`);
    }
    const key = this.#versions.keyOf(micro[1]);
    const version = this.#versions.idOf(key, toValue(value));
    this.#versions.written(version, this.#owners.length, outcome === outcomes.fail);
    this.#push(transaction, 1, key, version);
  }

  #takeRead(operation: Operation, micro: readonly unknown[], transaction: number): void {
    const key = this.#versions.keyOf(micro[1]);
    try {
      this.#push(transaction, 0, key, this.#grammar.operandOf(key, micro[2]));
    } catch (thrown) {
      if (thrown instanceof BadValue) throw this.#bad(operation, `${textOf(micro)}: ${thrown.message}`);
      throw thrown;
    }
  }

  #statedVersion(operation: Operation, raw: unknown): StatedVersion {
    const version = toStatedVersion(raw);
    if (version !== null) return version;
    throw this.#bad(
      operation,
      `expected a version, which is a number from 0 on or its digits as text, found ${textOf(raw)}`,
    );
  }

  #push(transaction: number, write: number, key: number, operand: number): void {
    this.#owners.push(transaction);
    this.#writes.push(write);
    this.#keys.push(key);
    this.#operands.push(operand);
  }

  #bad(operation: Operation, found: string): RefusedOperation {
    const { write } = this.#grammar;
    const remedy = `Each operation must be a transaction such as [["${write}","x",1],["r","y",null]]; correct it, or judge the history by another model.`;
    return new RefusedOperation(operation, found, remedy);
  }
}

/** Returns a flag for each micro-operation: 1 if it is a write that the same transaction follows with another write to the same key. */
export function intermediateWrites({ owners, writes, keys, versions }: Transactions): Uint8Array {
  const intermediate = new Uint8Array(owners.length);
  const writtenBy = new Int32Array(versions.keyCount).fill(none);
  for (let micro = owners.length - 1; micro >= 0; micro--) {
    if (writes[micro] === 0) continue;
    const key = keys[micro] as number;
    if (writtenBy[key] === owners[micro]) intermediate[micro] = 1;
    writtenBy[key] = owners[micro] as number;
  }
  return intermediate;
}

interface Begun {
  readonly place: number;
  readonly operation: Operation;
}

/** Whether two operations have the same micro-operations, ignoring read results. */
function isSameTransaction({ value: asked }: Operation, { value }: Operation): boolean {
  if (!Array.isArray(asked) || !Array.isArray(value) || asked.length !== value.length) return false;
  return asked.every((micro: readonly unknown[], at) => {
    const done = value[at] as readonly unknown[];
    const compared = micro[0] === 'r' ? 2 : 3;
    return textOf(micro.slice(0, compared)) === textOf(done.slice(0, compared));
  });
}
