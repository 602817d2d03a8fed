import { UsageError } from '../base/errors.ts';
import { type Fields, isRecord } from '../base/value-checks.ts';
import { fieldProblem, isOurs, noName, operationOf, types } from './fields.ts';
import { asksOnly, ForeignNames } from './formats/foreign-names.ts';
import { foreignText } from './formats/foreign-values.ts';
import { Lines } from './formats/lines.ts';
import { OrderCheck } from './in-order.ts';
import { mayHaveKeys, splitIndependentKeys } from './independent.ts';
import type { Operation } from './operation.ts';
import { completeBy, type Draft } from './pairing.ts';
import { type HistoryEntry, inOrderOfTime, OrderProblem } from './time-order.ts';
import { type Moment, momentOf, Timescale } from './times.ts';

/** A location in a file. Lines and columns are one-based. */
export interface FilePlace {
  readonly line: number;
  readonly column?: number;
}

/** The result of finishing a file: the operations not already returned while streaming, plus warnings about anything unusual in the file. */
export interface ReadHistory {
  readonly operations: readonly Operation[];
  readonly warnings: readonly string[];
}

/**
 * Thrown when a file turns out not to be in time order after some of its operations have already been returned. The whole file must then be reread.
 */
export class OutOfOrder extends Error {
  override readonly name = 'OutOfOrder';
}

interface ForeignFields {
  readonly meant: ReadonlyMap<string, string>;
  readonly place: FilePlace;
}

const enoughLines = 1000;

/**
 * Builds a history from a file's operations, regardless of the file's format. Operations are ordered by time, or by line if the file has no
 * timestamps. If `process` is absent, all lines belong to one client. If `f` is absent, operations are transactions. See docs/history-format.md for
 * the full rules.
 *
 * On invalid input, throws a `bad-history` UsageError with the location and a remedy.
 */
export class HistoryBuilder {
  /** Maps each operation's index to its line in the file. */
  lines = new Lines();
  readonly names = new ForeignNames();
  /**
   * The fields that appear to be standard fields under other names, such as `client` for `process`, and where the first was seen. If this is set, the
   * file is rejected with a suggested `--rename` option.
   */
  #foreign: ForeignFields | null = null;
  /** Whether the file may start mid-history, with completions whose invocations are missing. */
  isPartial = false;
  /** The maximum clock skew between the machines that wrote the file. */
  clockErrorNs = 0;
  /**
   * The original types of completions whose invocations precede the start of the file. Such completions are changed to `info`. If the file turns out
   * to have no invocations at all, the original types are restored.
   */
  readonly #ends = new Map<Draft, Draft['type']>();
  readonly #begun = new Set<unknown>();
  readonly #file: string;
  readonly #remedy: string;
  readonly #inOrder = new OrderCheck();
  #operations: Draft[] = [];
  #count = 0;
  #isInOrder = true;
  /** Whether the values might be `[key, value]` pairs. This cannot be confirmed until the end of the file. Null until the first client invocation. */
  #mayHaveKeys: boolean | null = null;
  #timescale: Timescale | null = null;
  /** Each operation's `index` field, or null if any operation lacks one. */
  #ownIndices: Lines | null = new Lines();
  /** The first operation whose `index` field differs from its position. */
  #renumbered: { readonly own: unknown; readonly index: number } | null = null;
  /**
   * The indices of completions that were split from a record describing a whole call, with `start` and `end`. Each one's invocation is at the
   * preceding index.
   */
  readonly #joined = new Set<number>();
  #namesProcesses = false;
  #hasInvocations = false;

  /** `remedy` is included in error messages. It explains how to write an operation in the file's format. */
  constructor(file: string, remedy: string) {
    this.#file = file;
    this.#remedy = remedy;
  }

  /** Adds the next operation from the file. */
  take(fields: unknown, place: FilePlace): void {
    if (typeof fields !== 'object' || fields === null || Array.isArray(fields)) {
      throw this.bad(`expected an operation, found ${foreignText(fields)}`, place);
    }
    const isOwn = this.#isOwn(fields as Fields);
    const said = isOwn ? (fields as Fields) : this.#inOurNames(fields as Fields, place);
    if (said === null) return;
    const problem = fieldProblem(said);
    if (problem !== null) throw this.bad(problem, place);
    if (said['start'] === undefined || said['start'] === null) this.#takeEvent(said, isOwn, place);
    else this.#takeCall(said, place);
  }

  /**
   * Returns the operations added since the last call. Returns an empty list if they must be held until the end of the file, either to be sorted or
   * because their values may be `[key, value]` pairs that need splitting.
   */
  drain(): readonly Operation[] {
    if (!this.#isInOrder || this.#mayHaveKeys !== false) return [];
    const operations = this.#operations;
    this.#operations = [];
    return operations;
  }

  /**
   * Finishes the history and returns the operations that `drain` has not returned. Call this after adding the last operation. `torn` is the location
   * of an incomplete operation at the end of the file, or null if there is none.
   */
  end(torn: FilePlace | null): ReadHistory {
    const meant = this.names.meantByAll();
    const foreign = meant.size > 0 ? { place: { line: this.lines.of(0) }, ...this.#foreign } : this.#foreign;
    if (foreign !== null) throw this.#otherNames({ ...foreign, meant: new Map([...(foreign.meant ?? []), ...meant]) });
    const warnings: string[] = [];
    if (torn !== null) {
      const where = `the file ends within what begins at line ${torn.line}, column ${torn.column}`;
      if (this.#count === 0) throw this.bad(where, torn);
      warnings.push(`${this.#file}: ${where}, which is left out`);
    }
    if (!this.#hasInvocations && this.#ends.size > 0) {
      for (const [operation, type] of this.#ends) operation.type = type;
      this.#isInOrder = false;
    }
    warnings.push(...this.names.notes().map((note) => `${this.#file}: ${note}`));
    warnings.push(...(this.#isInOrder ? this.#oddities() : this.#putInOrder()));
    return {
      operations: this.#mayHaveKeys ? splitIndependentKeys(this.#operations, this.#joined.size > 0) : this.#operations,
      warnings,
    };
  }

  /** Creates an error that includes the file location. */
  bad(found: string, { line, column }: FilePlace, remedy = this.#remedy): UsageError {
    const where = column === undefined ? `line ${line}` : `line ${line}, column ${column}`;
    return new UsageError('bad-history', `${this.#file}, ${where}: ${found}`, { remedy });
  }

  /** Whether the operation is already in the native format, in which case its field names need no analysis. */
  #isOwn(fields: Fields): boolean {
    const { index, type, value } = fields;
    if (index !== this.#count || this.#foreign !== null || this.names.renaming.size > 0) return false;
    return types.includes(type) && !isRecord(value) && isOurs(fields);
  }

  /**
   * Applies the user's `--rename` option to an operation's fields. Returns null once any operation appears to use an unknown name for a field that it
   * lacks. The file is then rejected, but only after up to 1,000 more lines, so that one error can list all such names.
   */
  #inOurNames(fields: Fields, place: FilePlace): Fields | null {
    let said = this.names.renamed(fields);
    // Repeat until no new alias is found, because one alias can reveal another. For example, once `op` is recognized as `f`, its value shows which
    // other fields the operation needs.
    for (let meant = this.names.meantBy(said); meant.size > 0; meant = this.names.meantBy(said)) {
      this.#foreign = { place, ...this.#foreign, meant: new Map([...(this.#foreign?.meant ?? []), ...meant]) };
      const known = this.names.renaming.size;
      this.names.renaming = new Map([...this.names.renaming, ...meant]);
      if (this.names.renaming.size === known) break;
      said = this.names.renamed(fields);
    }
    if (this.#foreign === null) return said;
    if (place.line > this.#foreign.place.line + enoughLines) throw this.#otherNames(this.#foreign);
    return null;
  }

  #otherNames({ meant, place }: ForeignFields): UsageError {
    const found = [...meant].map(([theirs, ours]) => `"${theirs}" for "${ours}"`).join(', ');
    const renaming = [...meant].map(([theirs, ours]) => `${theirs}=${ours}`).join(',');
    const [first] = meant.keys();
    const remedy = `Read it with --rename ${renaming} or write our names. If ${first} is something else, leave it out with --rename ${first}=`;
    return this.bad(`names that we do not know seem to stand for what is missing: ${found}`, place, remedy);
  }

  /** Warnings about irregularities that did not prevent the file from being read. */
  #oddities(): string[] {
    if (this.#timescale === null && this.#inOrder.isSuspiciouslySequential) {
      return [
        `${this.#file}: no two calls overlap. If your program writes both lines of a call when it returns, add times, or the verdict may be wrong`,
      ];
    }
    if (this.#inOrder.isSequentialByLinesOnly) {
      return [
        `${this.#file}: no two calls overlap, but some meet in one moment. If your program writes both lines of a call when it returns, a correct system may look invalid: use a finer clock, or write one object with start and end for each call`,
      ];
    }
    if (this.#renumbered === null) return [];
    const { own, index } = this.#renumbered;
    return [
      `${this.#file}: operations are counted from 0, not by their own index (the first that differs: ${foreignText(own)} is operation ${index})`,
    ];
  }

  #takeEvent(fields: Fields, isOwn: boolean, place: FilePlace): void {
    const { process, index } = fields;
    if (process !== undefined && process !== null && process !== 'nemesis') this.#namesProcesses = true;
    const operation = isOwn ? (fields as unknown as Draft) : operationOf(fields, this.#count);
    if (this.isPartial && operation.type === 'invoke') this.#begun.add(operation.process);
    else if (this.isPartial && !this.#begun.has(operation.process)) {
      this.#ends.set(operation, operation.type);
      operation.type = 'info';
    }
    // Some programs put a completion's result in `result` instead of `value`.
    if (fields['result'] !== undefined && operation.type !== 'invoke') operation.value = fields['result'];
    this.#setTime(operation, fields['time']);
    this.#add(operation, place, index);
  }

  /** Splits a call that the file records as a single object into an invocation and a completion, and adds both. */
  #takeCall(fields: Fields, place: FilePlace): void {
    const { start, end, type, value, result, error, version, process, index } = fields;
    const hasReturned = end !== undefined && end !== null;
    const said = { ...fields, process: process ?? `line ${place.line}`, f: fields['f'] ?? 'txn' };
    const invocation = operationOf({ ...said, type: 'invoke', error: null, version: null }, this.#count);
    this.#setTime(invocation, start);
    this.#add(invocation, place, index);
    // If a transaction's `result` is null, use its `value` as the result, unless the value has reads that are all still unanswered. A write-only
    // transaction, for example, has nothing to return.
    const isSaid = result !== undefined && (result !== null || said.f !== 'txn' || asksOnly(value));
    const answer = isSaid ? result : value;
    // Some programs set `error` to an empty string on success.
    const hasFailed = error !== undefined && error !== null && error !== '';
    const outcome = type ?? (hasReturned && !hasFailed ? 'ok' : 'info');
    const completion = operationOf({ ...said, type: outcome, value: answer, error, version }, this.#count);
    // A call that never returned has no end time, so use its start time. This does not limit when the call may take effect, because an `info` call
    // may do so at any later time.
    this.#setTime(completion, hasReturned ? end : start);
    if ((completion.time as number) < (invocation.time as number)) {
      throw this.bad(
        `the call ends (${foreignText(end)}) before it starts (${foreignText(start)})`,
        place,
        'Correct the times.',
      );
    }
    const mismatch = completeBy(invocation, completion);
    if (mismatch !== null) {
      throw this.bad(
        `the result does not fit the value: ${mismatch}`,
        place,
        'The result of a transaction has all its operations, in the same order.',
      );
    }
    this.#joined.add(this.#count);
    this.#add(completion, place, index);
    // Records of whole calls always need sorting at the end, even if their times are in order. A call that starts exactly when another ends counts as
    // overlapping it, so its invocation must move before the other's completion.
    if (this.#isInOrder) this.#leaveOrder();
  }

  #add(operation: Draft, { line }: FilePlace, own: unknown): void {
    const index = this.#count++;
    if (operation.type !== 'info' && operation.process !== 'nemesis') {
      if (operation.type === 'invoke') this.#hasInvocations = true;
      this.#mayHaveKeys ??= mayHaveKeys(operation);
    }
    if (own !== undefined && own !== null && own !== index) this.#renumbered ??= { own, index };
    if (typeof own === 'number') this.#ownIndices?.add(index, own);
    else this.#ownIndices = null;
    this.lines.add(index, line);
    this.#operations.push(operation);
    if (this.#isInOrder && (this.clockErrorNs > 0 || !this.#inOrder.take(operation))) this.#leaveOrder();
  }

  #setTime(operation: Draft, time: unknown): void {
    if (time === undefined || time === null) return;
    const moment = momentOf(time) as Moment;
    this.#timescale ??= new Timescale(moment);
    if (!this.#timescale.fits(moment)) this.#changeTimescale(moment);
    operation.time = this.#timescale.nsOf(moment);
  }

  /** Reinterprets all timestamps as seconds. This happens at the first fractional timestamp, which shows that the unit is not nanoseconds. */
  #changeTimescale(moment: Moment): void {
    const before = this.#timescale as Timescale;
    if (this.#operations.length < this.#count) throw new OutOfOrder();
    const earliest = this.#operations.find(({ time }) => time !== undefined)?.time;
    this.#timescale = new Timescale(earliest === undefined ? moment : before.momentAt(earliest), true);
    for (const operation of this.#operations) {
      if (operation.time === undefined) continue;
      operation.time = this.#timescale.nsOf(before.momentAt(operation.time));
      this.#inOrder.changeTime(operation.time);
    }
  }

  /** Marks the file as not being in time order. From now on, operations are buffered and then sorted at the end. */
  #leaveOrder(): void {
    this.#isInOrder = false;
    if (this.#operations.length < this.#count) throw new OutOfOrder();
  }

  /** Sorts the buffered operations and returns any warnings. */
  #putInOrder(): string[] {
    const entries: HistoryEntry[] = [];
    for (const operation of this.#operations) {
      const { index } = operation;
      const invocation = this.#joined.has(index) ? entries[index - 1] : undefined;
      entries.push({
        operation,
        line: this.lines.of(index),
        index: this.#ownIndices?.of(index),
        ...(invocation === undefined ? {} : { invocation }),
      });
    }
    const isAnswered = entries.some(({ operation: { process, type } }) => process !== 'nemesis' && type !== 'info');
    const hasAnswersOnly = isAnswered && !this.#hasInvocations;
    this.#renumber(hasAnswersOnly ? this.#answers(entries) : this.#inOrderOfTime(entries));
    return hasAnswersOnly
      ? [
          `${this.#file}: there are no invocations, so nothing is known of the order in which calls began and ended. Judge transactions by a model without it, such as --consistency-models serializable`,
        ]
      : [];
  }

  #inOrderOfTime(entries: readonly HistoryEntry[]): readonly HistoryEntry[] {
    try {
      return inOrderOfTime(entries, this.clockErrorNs);
    } catch (thrown) {
      if (thrown instanceof OrderProblem) throw this.bad(thrown.message, thrown, thrown.remedy);
      throw thrown;
    }
  }

  /**
   * Prepares the operations from a file that contains only completions. If the file does not specify processes, each completion gets its own process,
   * because any two could come from different clients.
   */
  #answers(entries: readonly HistoryEntry[]): readonly HistoryEntry[] {
    for (const { operation, line } of entries) {
      if (operation.process !== 'nemesis' && !this.#namesProcesses) operation.process = `line ${line}`;
    }
    const isTimed = entries.every(({ operation }) => operation.time !== undefined);
    return isTimed ? entries.toSorted((a, b) => (a.operation.time ?? 0) - (b.operation.time ?? 0)) : entries;
  }

  #renumber(entries: readonly HistoryEntry[]): void {
    const origin = entries.reduce((least, { operation }) => Math.min(least, operation.time ?? 0), 0);
    this.lines = new Lines();
    this.#operations = entries.map(({ operation, line }, index) => {
      this.lines.add(index, line);
      operation.index = index;
      if (operation.f === '') {
        if (operation.type === 'ok' && !Array.isArray(operation.value)) throw this.bad(noName, { line });
        operation.f = 'txn';
      }
      if (operation.time !== undefined) operation.time -= origin;
      return operation;
    });
  }
}
