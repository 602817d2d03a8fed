// The part of reading a history that all formats share. A parser passes each record to `add`, which
// renames and validates its fields and makes one or two operations of it.
//
// While the file is in time order, `drain` hands the operations on, so that a long history need not
// fit into memory. Once it is not, they are held back, and `end` sorts them. If some have been
// handed on by then, an `OutOfOrderError` makes the reader start over. Either way, the result has
// consecutive indices from 0, and each client process has at most one pending call.

import { UsageError } from '../base/errors.ts';
import { type Fields, isRecord } from '../base/value-checks.ts';
import {
  hasOnlyPendingReads,
  isMissing,
  isNativeOperation,
  knownFields,
  missingNameMessage,
  toOperation,
  validateFields,
} from './fields.ts';
import { LineMap } from './formats/lines.ts';
import { quoteValue } from './formats/values.ts';
import { OrderCheck } from './in-order.ts';
import { mayHaveKeys, splitIndependentKeys } from './independent.ts';
import { translateSeek } from './kafka.ts';
import { type FileLocation, LocatedError } from './located-error.ts';
import type { Operation } from './operation.ts';
import { type DraftOperation, matchCompletion } from './pairing.ts';
import { Renamer, type Renaming } from './renaming.ts';
import { type HistoryEntry, sortByTime } from './time-order.ts';
import { Timescale, type TimeUnit } from './times.ts';
import { findUnknownFields, isAnnotation } from './unknown-fields.ts';

/**
 * The result returned at the end of a history file: the operations not already streamed, plus
 * warnings about anything unusual in the file.
 */
export interface ParsedHistory {
  readonly operations: readonly Operation[];
  readonly warnings: readonly string[];
  readonly cut?: Cut | undefined;
}

/** Says that the end of a file is missing, or may be. Its unfinished last record was not read. */
export interface Cut {
  /** Names the file and the line. */
  readonly sentence: string;
  /** Whether the file is in time order, so that what is missing came after all that was read. */
  readonly isInOrder: boolean;
}

/**
 * Thrown when a file turns out not to be in time order after some of its operations have already
 * been returned. The whole file must then be reread.
 */
export class OutOfOrderError extends Error {
  override readonly name = 'OutOfOrderError';
}

/** Options for reading a history file. */
export interface ReadOptions {
  /** New names for fields, and for values of `f` and `type`. An empty name drops a field. */
  readonly renaming?: Renaming;
  /** Whether the file may start mid-history, with completions whose invocations are missing. */
  readonly isPartial?: boolean;
  /** Whether a file whose end is missing gives a history with a `cut`, instead of an error. */
  readonly acceptsCut?: boolean;
  /** The maximum clock skew between the machines that wrote the file. */
  readonly clockErrorNs?: number;
  /** The unit of numeric times. `clockErrorNs` needs it, except for most Unix times. */
  readonly timeUnit?: TimeUnit | undefined;
  /** How to read a CSV cell that may be text or another value. By default, it is refused. */
  readonly ambiguousCells?: 'text' | 'parsed' | undefined;
  /**
   * Whether each operation keeps its timestamp as the file wrote it, in `fileTime`, so that
   * messages can quote it. This is not needed for histories that raft-chaos recorded itself.
   */
  readonly keepsFileTimes?: boolean;
}

interface BuilderOptions extends ReadOptions {
  /** Explains, in error messages, how to write an operation in the file's format. */
  readonly remedy: string;
  /**
   * Whether harmless unknown fields, such as those that Jepsen's clients add to a completion, cause
   * a warning instead of an error.
   */
  readonly allowsAnnotations?: boolean;
}

/**
 * Builds a history from a file's operations, regardless of the file's format. Operations are
 * ordered by time, or by line if the file has no timestamps. If `process` is absent, all lines
 * belong to one client. If `f` is absent, operations are transactions. See
 * docs/reference/history-format.md for the full rules.
 *
 * On invalid input, throws a `bad-history` UsageError with the location and a remedy.
 */
export class HistoryBuilder {
  /** Maps each operation's index to its line in the file. */
  lines = new LineMap();
  /** Where the file is cut, if it is. The reader sets this before it calls `end`. */
  cutAt: FileLocation | null = null;

  readonly #options: BuilderOptions;
  readonly #renamer: Renamer;
  readonly #clockErrorNs: number;
  readonly #ignoredFields = new Set<string>();
  /**
   * The original types of completions whose invocations precede the start of the file. Such
   * completions are changed to `info`. If the file turns out to have no invocations at all, the
   * original types are restored.
   */
  readonly #orphanTypes = new Map<DraftOperation, DraftOperation['type']>();
  readonly #invokedProcesses = new Set<unknown>();
  readonly #file: string;

  readonly #orderCheck = new OrderCheck();
  /** The operations that have not been drained. `#count` includes the drained ones. */
  #operations: DraftOperation[] = [];
  #count = 0;
  #isInOrder = true;
  /**
   * Whether the values might be `[key, value]` pairs, as in Jepsen's tests of independent keys.
   * This cannot be confirmed until the end of the file. Null until the first client invocation.
   */
  #mayHaveKeys: boolean | null = null;
  readonly #timescale: Timescale;
  /** Each operation's `index` field, or null if any operation lacks one. */
  #fileIndices: LineMap | null = new LineMap();
  /** The first operation whose `index` field differs from its position. */
  #renumbered: { readonly fileIndex: unknown; readonly index: number } | null = null;
  /**
   * The indices of completions that were split from a record describing a whole call, with `start`
   * and `end`. Each one's invocation is at the preceding index.
   */
  readonly #splitCompletions = new Set<number>();
  #hasProcessField = false;
  #hasInvocations = false;

  constructor(file: string, options: BuilderOptions) {
    this.#file = file;
    this.#options = options;
    this.#renamer = new Renamer(options.renaming);
    this.#clockErrorNs = options.clockErrorNs ?? 0;
    this.#timescale = new Timescale(options.timeUnit, (problem, line, remedy) =>
      this.parseError(problem, { line }, remedy),
    );
  }

  /** Adds the next operation from the file. */
  add(fields: unknown, location: FileLocation): void {
    if (!isRecord(fields)) {
      throw this.parseError(`expected an operation, found ${quoteValue(fields)}`, location);
    }

    // `translateSeek` converts the way in which Jepsen's Kafka workload rewinds a consumer.
    const normalized = translateSeek(this.#renamer.apply(fields));
    // As an optimization, a native record is neither searched for unknown fields nor copied.
    const isNative = normalized['index'] === this.#count && isNativeOperation(normalized);
    if (!isNative || isRecord(normalized['value'])) {
      this.#rejectUnknownFields(normalized, location);
    }
    const problem = validateFields(normalized);
    if (problem !== null) {
      throw this.parseError(problem, location);
    }

    if (isMissing(normalized['start'])) {
      // A native record already has the shape of an operation.
      const operation = isNative ? (normalized as unknown as DraftOperation) : toOperation(normalized, this.#count);
      this.#addEvent(operation, normalized, location);
    } else {
      this.#addCall(normalized, location);
    }
  }

  /**
   * Returns the operations added since the last call. Returns an empty list if they must be held
   * until the end of the file, either to be sorted or because their values may be `[key, value]`
   * pairs that need splitting.
   */
  drain(): readonly Operation[] {
    if (!this.#isInOrder || this.#mayHaveKeys !== false) {
      return [];
    }
    const operations = this.#operations;
    this.#operations = [];
    return operations;
  }

  /**
   * Finishes the history and returns the operations that `drain` has not returned. Call this after
   * adding the last operation.
   */
  end(): ParsedHistory {
    const error = this.cutAt && this.parseError('the file seems to be cut off here', this.cutAt);
    if (error !== null && !(this.#options.acceptsCut ?? this.#options.isPartial)) {
      throw error;
    }
    const warnings = error === null ? [] : [error.message];

    this.#timescale.requireOneUnit();

    // A file without any invocations records only completions by design, so restore their types.
    if (!this.#hasInvocations && this.#orphanTypes.size > 0) {
      for (const [operation, type] of this.#orphanTypes) {
        operation.type = type;
      }
      this.#isInOrder = false;
    }

    warnings.push(...this.#fieldWarnings());
    warnings.push(...(this.#isInOrder ? this.#orderWarnings() : this.#sortOperations()));

    const cut = error === null ? undefined : { sentence: error.message, isInOrder: this.#isInOrder };
    if (!this.#mayHaveKeys) {
      return { operations: this.#operations, warnings, cut };
    }
    const hasCallRecords = this.#splitCompletions.size > 0;
    return { operations: splitIndependentKeys(this.#operations, { hasCallRecords }), warnings, cut };
  }

  /** Creates an error that includes the file location. */
  parseError(found: string, { line, column }: FileLocation, remedy = this.#options.remedy): UsageError {
    const where = column === undefined ? `line ${line}` : `line ${line}, column ${column}`;
    return new UsageError('bad-history', `${this.#file}, ${where}: ${found}`, { remedy });
  }

  /** Returns the result of `read`, and turns its LocatedError into a `parseError`. */
  withFileName<T>(read: () => T): T {
    try {
      return read();
    } catch (thrown) {
      throw thrown instanceof LocatedError ? this.parseError(thrown.message, thrown.location, thrown.remedy) : thrown;
    }
  }

  #rejectUnknownFields(fields: Fields, location: FileLocation): void {
    const refused: string[] = [];
    for (const name of findUnknownFields(fields)) {
      if (this.#options.allowsAnnotations && isAnnotation(name, fields, { hasInvocations: this.#hasInvocations })) {
        this.#ignoredFields.add(name);
      } else {
        refused.push(name);
      }
    }

    const [first] = refused;
    if (first === undefined) {
      return;
    }
    const noun = refused.length === 1 ? 'field' : 'fields';
    const names = refused.map(quoteValue).join(', ');
    const known = [...knownFields].join(', ');
    const remedy =
      `The known fields are ${known}. ` +
      `Map a field to one of them with \`--rename ${first}=FIELD\`, or drop it with \`--rename ${first}=\`.`;
    throw this.parseError(`unknown ${noun} ${names}`, location, remedy);
  }

  #fieldWarnings(): string[] {
    const warnings: string[] = [];
    if (this.#ignoredFields.size > 0) {
      warnings.push(`${this.#file}: ignored unknown fields: ${[...this.#ignoredFields].join(', ')}`);
    }
    const unmatched = this.#renamer.unmatchedNames();
    if (unmatched.length > 0) {
      warnings.push(`${this.#file}: --rename matched nothing for ${unmatched.join(', ')}`);
    }
    return warnings;
  }

  /** Warnings about irregularities that did not prevent the file from being read. */
  #orderWarnings(): string[] {
    if (!this.#timescale.isUsed && this.#orderCheck.isSuspiciouslySequential) {
      return [
        `${this.#file}: no two calls overlap. If your program writes both lines of a call when it returns, add times, or the verdict may be wrong`,
      ];
    }
    if (this.#orderCheck.isSequentialByLinesOnly) {
      return [
        `${this.#file}: no two calls overlap, but some share a timestamp. If your program writes both lines of a call when it returns, a correct system may look invalid: use a finer clock, or write one object with start and end for each call`,
      ];
    }
    if (this.#renumbered === null) {
      return [];
    }
    const { fileIndex, index } = this.#renumbered;
    return [
      `${this.#file}: operations were renumbered from 0, ignoring their index field (first difference: ${quoteValue(fileIndex)} is operation ${index})`,
    ];
  }

  /** Adds a record that is a single invocation or completion, as opposed to a whole call. */
  #addEvent(operation: DraftOperation, fields: Fields, location: FileLocation): void {
    const { process, index } = fields;
    this.#hasProcessField ||= !isMissing(process) && process !== 'nemesis';
    if (this.#options.isPartial) {
      this.#demoteIfOrphan(operation);
    }

    // Some programs put a completion's result in `result` instead of `value`.
    if (fields['result'] !== undefined && operation.type !== 'invoke') {
      operation.value = fields['result'];
    }
    this.#setTime(operation, fields['time'], 'time', location);
    this.#append(operation, location, index);
  }

  /** Changes a completion to `info` if its process has invoked nothing yet. See `#orphanTypes`. */
  #demoteIfOrphan(operation: DraftOperation): void {
    if (operation.type === 'invoke') {
      this.#invokedProcesses.add(operation.process);
    } else if (!this.#invokedProcesses.has(operation.process)) {
      this.#orphanTypes.set(operation, operation.type);
      operation.type = 'info';
    }
  }

  /**
   * Splits a call that the file records as a single object into an invocation and a completion, and
   * adds both.
   */
  #addCall(fields: Fields, location: FileLocation): void {
    const { start, end, index, key, value, node, error, version } = fields;
    // A call without a process gets one of its own, because it may overlap any other call.
    const process = fields['process'] ?? `line ${location.line}`;
    const f = fields['f'] ?? 'txn';
    const final = fields['final'] || fields['final?'];
    const invocation = toOperation({ type: 'invoke', process, f, key, value, node, final }, this.#count);
    this.#setTime(invocation, start, 'start', location);
    this.#append(invocation, location, index);

    const { type, value: result } = outcomeOfCall(f, fields);
    const completion = toOperation({ type, process, f, key, value: result, node, final, error, version }, this.#count);
    // A call that never returned has no end time, so use its start time. This does not limit when
    // the call may take effect, because an `info` call may do so at any later time.
    this.#setTime(completion, end ?? start, 'end', location);
    if (completion.time! < invocation.time!) {
      throw this.parseError(
        `the call ends (${quoteValue(end)}) before it starts (${quoteValue(start)})`,
        location,
        'Fix the timestamps.',
      );
    }
    const mismatch = matchCompletion(invocation, completion);
    if (mismatch !== null) {
      throw this.parseError(
        `the result does not match the value: ${mismatch}`,
        location,
        'The result of a transaction must list all its operations, in the same order.',
      );
    }
    this.#splitCompletions.add(this.#count);
    this.#append(completion, location, index);

    // Records of whole calls always need sorting at the end, even if their times are in order. A
    // call that starts exactly when another ends counts as overlapping it, so its invocation must
    // move before the other's completion.
    this.#markUnordered();
  }

  #append(operation: DraftOperation, { line }: FileLocation, fileIndex: unknown): void {
    const index = this.#count++;
    if (operation.type !== 'info' && operation.process !== 'nemesis') {
      this.#hasInvocations ||= operation.type === 'invoke';
      this.#mayHaveKeys ??= mayHaveKeys(operation);
    }

    if (!isMissing(fileIndex) && fileIndex !== index) {
      this.#renumbered ??= { fileIndex, index };
    }
    if (typeof fileIndex === 'number') {
      this.#fileIndices?.add(index, fileIndex);
    } else {
      this.#fileIndices = null;
    }

    this.lines.add(index, line);
    this.#operations.push(operation);
    if (this.#isInOrder && (this.#clockErrorNs > 0 || !this.#orderCheck.accept(operation))) {
      this.#markUnordered();
    }
  }

  #setTime(operation: DraftOperation, time: unknown, field: string, { line }: FileLocation): void {
    if (isMissing(time)) {
      return;
    }
    const { isUsed, unit } = this.#timescale;
    operation.time = this.#timescale.toNs(time, field, line);
    if (this.#options.keepsFileTimes) {
      operation.fileTime = typeof time === 'number' ? time : String(time);
    }
    if (!isUsed || unit === this.#timescale.unit) {
      return;
    }

    // The first fraction has shown that the earlier times are not nanoseconds.
    if (this.#hasDrained()) {
      throw new OutOfOrderError();
    }
    for (const earlier of this.#operations.filter((each) => each.time !== undefined)) {
      earlier.time = this.#timescale.toNs(this.#timescale.integerAt(earlier.time!), field, line);
      this.#orderCheck.changeTime(earlier.time);
    }
  }

  /**
   * Marks the file as not being in time order. From now on, operations are buffered and then sorted
   * at the end.
   */
  #markUnordered(): void {
    this.#isInOrder = false;
    if (this.#hasDrained()) {
      throw new OutOfOrderError();
    }
  }

  /** Whether `drain` has handed on operations, which can no longer be changed or reordered. */
  #hasDrained(): boolean {
    return this.#operations.length < this.#count;
  }

  /** Sorts the buffered operations and returns any warnings. */
  #sortOperations(): string[] {
    const entries: HistoryEntry[] = [];
    for (const operation of this.#operations) {
      const { index } = operation;
      const invocation = this.#splitCompletions.has(index) ? entries[index - 1] : undefined;
      entries.push({
        operation,
        line: this.lines.get(index),
        index: this.#fileIndices?.get(index),
        invocation,
      });
    }

    const hasCompletions = entries.some(({ operation: { process, type } }) => process !== 'nemesis' && type !== 'info');
    const hasOnlyCompletions = hasCompletions && !this.#hasInvocations;
    if (!hasOnlyCompletions) {
      const errorNs = this.#timescale.inWholeTicks(this.#clockErrorNs);
      this.#renumber(this.withFileName(() => sortByTime(entries, errorNs)));
      return [];
    }
    this.#renumber(this.#orderCompletions(entries));
    return [
      `${this.#file}: there are no invocations, so the real-time order of calls is unknown. Check transactions with a model that does not need it, such as --consistency-models serializable`,
    ];
  }

  /**
   * Prepares the operations from a file that contains only completions. If the file does not
   * specify processes, each completion gets its own process, because any two could come from
   * different clients.
   */
  #orderCompletions(entries: readonly HistoryEntry[]): readonly HistoryEntry[] {
    for (const { operation, line } of entries) {
      if (operation.process !== 'nemesis' && !this.#hasProcessField) {
        operation.process = `line ${line}`;
      }
    }
    const isTimed = entries.every(({ operation }) => operation.time !== undefined);
    return isTimed ? entries.toSorted((a, b) => a.operation.time! - b.operation.time!) : entries;
  }

  /**
   * Gives sorted operations their final indices, and shifts their times so that none is negative.
   */
  #renumber(entries: readonly HistoryEntry[]): void {
    const origin = entries.reduce((min, { operation }) => Math.min(min, operation.time ?? 0), 0);
    this.lines = new LineMap();
    this.#operations = entries.map(({ operation, line }, index) => {
      this.lines.add(index, line);
      operation.index = index;
      // `f` is empty if neither this completion nor an invocation gave one. The default is `txn`.
      if (operation.f === '') {
        if (operation.type === 'ok' && !Array.isArray(operation.value)) {
          throw this.parseError(missingNameMessage, { line });
        }
        operation.f = 'txn';
      }
      if (operation.time !== undefined) {
        operation.time -= origin;
      }
      return operation;
    });
  }
}

/** The `type` and `value` of the completion in a record that describes a whole call. */
function outcomeOfCall(f: unknown, { type, value, result, error, end }: Fields): Fields {
  // The completion takes its value from `result`, if the record has that field. The exception is a
  // transaction whose `result` is null and whose `value` is already complete, because it only
  // writes or its reads are filled in.
  const isResultInValue = result === undefined || (result === null && f === 'txn' && !hasOnlyPendingReads(value));
  // Some programs set `error` to an empty string or to false on success.
  const hasSucceeded = !isMissing(end) && (isMissing(error) || error === '' || error === false);
  return { type: type ?? (hasSucceeded ? 'ok' : 'info'), value: isResultInValue ? value : result };
}
