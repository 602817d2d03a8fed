// Reads a history of transactions into the integer columns on which the whole checker works. A
// million transactions fit in memory this way, because no operation is kept as an object.
//
// These things are each numbered from 0: transactions, their reads and writes (micro-operations, or
// *mops*), keys, and written values (*versions*). For example, the register transactions `[w x 5, w
// y 6]` and `[r y 6]` have these columns:
//
//   mop        0   1   2
//   owners     0   0   1    the transaction
//   writes     1   1   0    1 for a write, 0 for a read
//   keys       0   1   1    x is key 0, and y is key 1
//   operands   0   1   1    x = 5 is version 0, and y = 6 is version 1

import { IntList } from '../../base/int-list.ts';
import { stringify } from '../../base/stringify.ts';
import { precedesFinalReads } from '../../history/events.ts';
import { hasResult, isInit, isPredicateRead, isRowOp } from '../../history/micro-ops.ts';
import { type Operation, type RecordedPosition, RejectedOperationError, sessionOf } from '../../history/operation.ts';
import { parseRevision, type Revision } from '../revision.ts';
import { rejectVersion } from '../vocabulary.ts';
import { absenceOf, type PredicateRead, parsePredicateRead, parseRows } from './predicates/predicate-reads.ts';
import { InvalidValueError, none, toValue, Versions } from './versions.ts';

/**
 * Transaction outcomes. An `info` transaction may have taken effect, and definitely did if another
 * transaction read its writes.
 */
export const outcomes = { ok: 0, info: 1, fail: 2 } as const;

/**
 * A transaction history stored as integer columns. For transactions that did not complete with
 * `ok`, only the writes are stored, because their read results are unknown.
 */
export interface Transactions {
  readonly count: number;
  readonly outcomes: Int32Array;
  /**
   * For each transaction, the positions of its invocation and completion in the history, or `none`
   * if missing.
   */
  readonly invocations: Int32Array;
  readonly completions: Int32Array;
  /** For each transaction, its process as an index into `processNames`. */
  readonly processes: Int32Array;
  readonly processNames: readonly Operation['process'][];
  /**
   * For each position in the history (0 for the first operation read, and so on), the operation's
   * own `index` field, which may differ.
   */
  readonly indices: Int32Array;
  /** For each position in the history, the transaction invoked or completed there, or `none`. */
  readonly txnAt: Int32Array;
  /** For each position in the history, the time in nanoseconds, or NaN. */
  readonly times: readonly number[];
  /**
   * If the history was reordered to allow for clock skew, each operation's original position,
   * process and node, indexed by its new position. Otherwise empty.
   */
  readonly recorded: readonly RecordedPosition[];
  /**
   * The position in the history from which reads count as final, so that they must see all
   * acknowledged writes. This is where the system recovered from all faults or, if that is not
   * recorded, the first operation marked `final`. It is `none` if there is neither.
   */
  readonly finalReadsFrom: number;
  /**
   * The micro-operations of transaction `t` are numbered `starts[t]` through `starts[t + 1] - 1`.
   */
  readonly starts: Int32Array;
  /**
   * For each micro-operation (mop, as in Elle), `owners` holds its transaction, `writes` holds 1 if
   * it is a write, and `keys` holds its key.
   */
  readonly owners: Int32Array;
  readonly writes: Int32Array;
  readonly keys: Int32Array;
  /**
   * For a write, the ID of the version it wrote. For a read, an ID for its result: the version read
   * from a register, or the number that `OperandParser.operandOf` gave to the list that was read.
   */
  readonly operands: Int32Array;
  readonly versions: Versions;
  readonly revisions: Revisions;
  /** Those of committed transactions, sorted by transaction. */
  readonly predicateReads: readonly PredicateRead[];
  /** The versions that an `init` operation gives the rows at the start. Null without one. */
  readonly initialRows: readonly number[] | null;
}

/**
 * A *revision* is a version number that the database itself reported for a write or a read. The
 * history calls it `version`, but it is unrelated to the IDs that this checker gives to values.
 */
export interface Revisions {
  readonly byMop: Map<number, Revision>;
  readonly byTransaction: ReadonlyMap<number, Revision>;
}

/**
 * The format of a workload's micro-operations: the name used for writes, and a function that
 * encodes read results.
 */
export interface OperandParser {
  readonly write: 'append' | 'w';
  /** Encodes a read result. Throws an InvalidValueError if no read could return this result. */
  operandOf(key: number, read: unknown): number;
}

/**
 * Reads a history one operation at a time, without retaining it. Throws a UsageError with code
 * `bad-history` for any operation that is not a transaction in the format that the `OperandParser`
 * describes.
 */
export function readTransactions(
  history: Iterable<Operation>,
  createOperandParser: (versions: Versions) => OperandParser,
): Transactions {
  const reader = new TransactionReader(createOperandParser, Array.isArray(history) ? history.length : 0);
  for (const operation of history) {
    reader.add(operation);
  }
  return reader.finish();
}

interface PendingInvocation {
  readonly position: number;
  readonly operation: Operation;
}

class TransactionReader {
  readonly #versions = new Versions();
  readonly #parser: OperandParser;
  /**
   * Each process's pending invocations. This project's clients have at most one at a time, but
   * other histories may have several.
   */
  readonly #pending = new Map<Operation['process'], PendingInvocation[]>();
  readonly #processIds = new Map<Operation['process'], number>();
  readonly #indices: IntList;
  readonly #txnAt: IntList;
  readonly #times: number[] = [];
  readonly #recorded: RecordedPosition[] = [];
  #finalReadsFrom: number = none;
  readonly #outcomes: IntList;
  readonly #invocations: IntList;
  readonly #completions: IntList;
  readonly #processes: IntList;
  readonly #starts: IntList;
  readonly #owners: IntList;
  readonly #writes: IntList;
  readonly #keys: IntList;
  readonly #operands: IntList;
  readonly #revisions = { byMop: new Map<number, Revision>(), byTransaction: new Map<number, Revision>() };
  readonly #predicateReads: PredicateRead[] = [];
  #initialRows: readonly number[] | null = null;

  /**
   * `length` is the number of operations in the history, or 0 if unknown. It is used to preallocate
   * the columns.
   */
  constructor(createOperandParser: (versions: Versions) => OperandParser, length: number) {
    this.#parser = createOperandParser(this.#versions);
    this.#indices = new IntList(length);
    this.#txnAt = new IntList(length);

    const expectedTransactions = length / 2;
    this.#outcomes = new IntList(expectedTransactions);
    this.#processes = new IntList(expectedTransactions);
    this.#invocations = new IntList(expectedTransactions);
    this.#completions = new IntList(expectedTransactions);
    this.#starts = new IntList(expectedTransactions + 1);

    const expectedMops = 4 * expectedTransactions;
    this.#owners = new IntList(expectedMops);
    this.#writes = new IntList(expectedMops);
    this.#keys = new IntList(expectedMops);
    this.#operands = new IntList(expectedMops);
  }

  add(operation: Operation): void {
    const position = this.#indices.length;
    this.#indices.push(operation.index);
    this.#txnAt.push(none);
    const { process, type, time = Number.NaN } = operation;
    this.#times.push(time);
    if (operation.recorded !== undefined) {
      this.#recorded[position] = operation.recorded;
    }
    if (process === 'nemesis') {
      if (precedesFinalReads(operation)) {
        this.#finalReadsFrom = position;
      }
      return;
    }
    if (operation.final === true && this.#finalReadsFrom === none) {
      this.#finalReadsFrom = position;
    }

    if (this.#parser.write === 'w' && isInit(operation)) {
      this.#addInit(operation);
      return;
    }
    if (type === 'invoke') {
      this.#pending.getOrInsert(process, []).push({ position, operation });
      return;
    }
    const invocation = this.#takeInvocation(operation);

    // An `info` with no invocation and no micro-operations is a Jepsen-style note, not a
    // transaction.
    if (type === 'info' && invocation === undefined && !Array.isArray(operation.value)) {
      return;
    }

    // Whether the completion contains the micro-operations. A `fail` or `info` may omit them, in
    // which case they are taken from the invocation.
    const hasMops = type === 'ok' || Array.isArray(operation.value) || invocation === undefined;
    this.#addTransaction(
      outcomes[type],
      invocation?.position ?? none,
      position,
      hasMops ? operation : invocation.operation,
    );
  }

  finish(): Transactions {
    const incomplete = [...this.#pending.values()].flat().sort((a, b) => a.position - b.position);
    for (const { position, operation } of incomplete) {
      this.#addTransaction(outcomes.info, position, none, operation);
    }
    this.#starts.push(this.#nextMop);

    return {
      count: this.#outcomes.length,
      outcomes: this.#outcomes.view(),
      invocations: this.#invocations.view(),
      completions: this.#completions.view(),
      processes: this.#processes.view(),
      processNames: [...this.#processIds.keys()],
      indices: this.#indices.view(),
      txnAt: this.#txnAt.view(),
      times: this.#times,
      recorded: this.#recorded,
      finalReadsFrom: this.#finalReadsFrom,
      starts: this.#starts.view(),
      owners: this.#owners.view(),
      writes: this.#writes.view(),
      keys: this.#keys.view(),
      operands: this.#operands.view(),
      versions: this.#versions,
      revisions: this.#revisions,
      predicateReads: this.#predicateReads,
      initialRows: this.#initialRows,
    };
  }

  #addInit(operation: Operation): void {
    if (operation.type === 'invoke') {
      return;
    }
    if (operation.type !== 'ok' || this.#initialRows !== null || this.#outcomes.length + this.#pending.size > 0) {
      const problem = 'an init gives the rows at the start, so it must succeed, once, before any transaction';
      throw new RejectedOperationError(operation, problem, 'Record it as a transaction of inserts.');
    }
    this.#initialRows = this.#parsing(operation, operation.value, () => parseRows(operation.value, this.#versions));
  }

  /**
   * Removes and returns the invocation that a completion belongs to: the one with the same
   * micro-operations, or else its process's oldest.
   */
  #takeInvocation(completion: Operation): PendingInvocation | undefined {
    const open = this.#pending.get(completion.process) ?? [];
    if (open.length < 2) {
      return open.shift();
    }
    const match = open.findIndex((entry) => isSameTransaction(entry.operation, completion));
    return match < 0 ? open.shift() : open.splice(match, 1)[0];
  }

  /**
   * Adds a transaction. `operation` is its invocation or completion, whichever contains the
   * micro-operations.
   */
  #addTransaction(outcome: number, invoked: number, completed: number, operation: Operation): void {
    const transaction = this.#outcomes.length;
    this.#outcomes.push(outcome);
    this.#invocations.push(invoked);
    this.#completions.push(completed);
    this.#processes.push(this.#processIds.getOrInsertComputed(sessionOf(operation), () => this.#processIds.size));
    this.#starts.push(this.#nextMop);
    if (invoked !== none) {
      this.#txnAt.set(invoked, transaction);
    }
    if (completed !== none) {
      this.#txnAt.set(completed, transaction);
    }

    const { value, version } = operation;
    if (this.#parser.write === 'append') {
      rejectVersion(operation, 'list-append');
    }
    if (version !== undefined && outcome !== outcomes.fail) {
      this.#revisions.byTransaction.set(transaction, this.#parseRevision(operation, version));
    }
    if (!Array.isArray(value)) {
      throw this.#invalid(operation, `expected an array of micro-operations, found ${stringify(value)}`);
    }
    for (let i = 0; i < value.length; i++) {
      this.#addMop(operation, value[i], transaction, outcome);
    }
  }

  /** Adds a micro-operation, which has the form `[function, key, value, revision?]`. */
  #addMop(operation: Operation, mop: unknown, transaction: number, outcome: number): void {
    const { write } = this.#parser;
    const isKnown = Array.isArray(mop) && (mop[0] === write || mop[0] === 'r' || (write === 'w' && isRowOp(mop[0])));
    if (!isKnown || mop.length < 2) {
      throw this.#invalid(operation, `expected ["${write}", key, value] or ["r", key, value], found ${stringify(mop)}`);
    }
    if (isPredicateRead(mop) || (mop[0] === 'delete' && mop[2] === false && outcome === outcomes.ok)) {
      if (outcome === outcomes.ok) {
        this.#addPredicateRead(operation, mop, transaction);
      }
      return;
    }

    const isWrite = mop[0] !== 'r';
    const revision: unknown = mop[3] ?? null;
    const hasEffect = isWrite ? outcome !== outcomes.fail : outcome === outcomes.ok;
    // Only registers need revisions: reading a list already shows the order of its appends.
    if (write === 'w' && revision !== null && hasEffect) {
      this.#revisions.byMop.set(this.#nextMop, this.#parseRevision(operation, revision));
    }

    if (isWrite) {
      this.#addWrite(operation, mop, transaction, outcome);
    } else if (outcome === outcomes.ok) {
      this.#addRead(operation, mop, transaction);
    }
  }

  #addWrite(operation: Operation, mop: readonly unknown[], transaction: number, outcome: number): void {
    const value = mop[2] ?? null;
    const isDelete = mop[0] === 'delete';
    if (isDelete && value !== null && typeof value !== 'boolean') {
      throw this.#invalid(operation, `${stringify(mop)}: expected true or false, for whether there was a row`);
    }
    if (!isDelete && value === null) {
      throw this.#invalid(operation, `${stringify(mop)} writes null, which is the same as the initial state`);
    }
    const key = this.#versions.keyOf(mop[1]);
    const version = isDelete ? this.#versions.addAbsence(key) : this.#versions.idOf(key, toValue(value));
    if (mop[0] === 'insert') {
      this.#versions.inserts.add(version);
    }
    if (outcome === outcomes.fail) {
      this.#recordFailedWrite(version, transaction);
    } else {
      this.#versions.recordWrite(version, this.#nextMop);
    }
    this.#pushMop(transaction, 'write', key, version);
  }

  /**
   * Records a write by a failed transaction. If several wrote the same value, keeps the one that
   * began first, because a read of the value can only be traced to a write that had already begun.
   */
  #recordFailedWrite(version: number, transaction: number): void {
    const { failedWriters } = this.#versions;
    const known = failedWriters.at(version);
    if (known === none || this.#invocations.at(transaction) < this.#invocations.at(this.#owners.at(known))) {
      failedWriters.set(version, this.#nextMop);
    }
  }

  #addRead(operation: Operation, mop: readonly unknown[], transaction: number): void {
    const key = this.#versions.keyOf(mop[1]);
    try {
      this.#pushMop(transaction, 'read', key, this.#parser.operandOf(key, mop[2]));
    } catch (error) {
      throw this.#located(error, operation, mop);
    }
  }

  /** A delete that found no row has changed nothing. It has read that the row is absent. */
  #addPredicateRead(operation: Operation, mop: readonly unknown[], transaction: number): void {
    const versions = this.#versions;
    const place = { transaction, start: this.#nextMop };
    if (mop[0] === 'delete') {
      this.#predicateReads.push(absenceOf(versions.keyOf(mop[1]), place, versions));
      return;
    }
    const { read, rows } = this.#parsing(operation, mop, () => parsePredicateRead(mop, place, versions));
    this.#predicateReads.push(read);
    for (const version of rows) {
      this.#pushMop(transaction, 'read', versions.keys.at(version), version);
    }
  }

  #parsing<Result>(operation: Operation, part: unknown, parse: () => Result): Result {
    try {
      return parse();
    } catch (error) {
      throw this.#located(error, operation, part);
    }
  }

  #located(error: unknown, operation: Operation, part: unknown): unknown {
    return error instanceof InvalidValueError
      ? this.#invalid(operation, `${stringify(part)}: ${error.message}`)
      : error;
  }

  #parseRevision(operation: Operation, raw: unknown): Revision {
    const version = parseRevision(raw);
    if (version !== null) {
      return version;
    }
    throw this.#invalid(operation, `expected a non-negative version number, found ${stringify(raw)}`);
  }

  /** The number that the next micro-operation will get. */
  get #nextMop(): number {
    return this.#owners.length;
  }

  #pushMop(transaction: number, kind: 'read' | 'write', key: number, operand: number): void {
    this.#owners.push(transaction);
    this.#writes.push(kind === 'write' ? 1 : 0);
    this.#keys.push(key);
    this.#operands.push(operand);
  }

  #invalid(operation: Operation, problem: string): RejectedOperationError {
    const { write } = this.#parser;
    const example = `[["${write}","x",1],["r","y",null]]`;
    const remedy = `Each operation must be a transaction such as ${example}. Fix it, or use another checker.`;
    return new RejectedOperationError(operation, problem, remedy);
  }
}

/** Whether two operations have the same micro-operations, ignoring read results. */
function isSameTransaction({ value: invoked }: Operation, { value }: Operation): boolean {
  if (!Array.isArray(invoked) || !Array.isArray(value) || invoked.length !== value.length) {
    return false;
  }
  return invoked.every((mop: readonly unknown[], i) => {
    const completed = value[i] as readonly unknown[];
    // Compare the function and the key and, for a write, the value.
    const compared = hasResult(mop) ? 2 : 3;
    return stringify(mop.slice(0, compared)) === stringify(completed.slice(0, compared));
  });
}

/**
 * Returns a flag for each micro-operation: 1 if it is a write that the same transaction follows
 * with another write to the same key.
 */
export function intermediateWrites({ owners, writes, keys, versions }: Transactions): Uint8Array {
  const intermediate = new Uint8Array(owners.length);
  const writtenBy = new Int32Array(versions.keyCount).fill(none);
  for (let mop = owners.length - 1; mop >= 0; mop--) {
    if (writes[mop] === 0) {
      continue;
    }
    const key = keys[mop]!;
    if (writtenBy[key] === owners[mop]) {
      intermediate[mop] = 1;
    }
    writtenBy[key] = owners[mop]!;
  }
  return intermediate;
}

/** Returns, for each micro-operation, its transaction's previous one on the same key, or `none`. */
export function linkMopsByKey({ owners, keys, versions }: Transactions): Int32Array {
  const previous = new Int32Array(owners.length);
  const latestOnKey = new Int32Array(versions.keyCount).fill(none);
  for (let mop = 0; mop < owners.length; mop++) {
    const key = keys[mop]!;
    const latest = latestOnKey[key]!;
    previous[mop] = latest !== none && owners[latest] === owners[mop] ? latest : none;
    latestOnKey[key] = mop;
  }
  return previous;
}

/** Returns a flag for each transaction: 1 if it writes anything. */
export function markWriters({ count, owners, writes }: Transactions): Uint8Array {
  const isUpdate = new Uint8Array(count);
  for (let mop = 0; mop < owners.length; mop++) {
    if (writes[mop] === 1) {
      isUpdate[owners[mop]!] = 1;
    }
  }
  return isUpdate;
}
