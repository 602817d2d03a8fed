// A workload declares *traits* for its operations, such as whether they write or may block. The
// liveness checks use them to tell a failure from a normal refusal. A run records the traits in its
// history, so that the controller and the checkers classify completions in the same way, and
// neither guesses from an operation's name.

import { type EventValue, isEventEnd } from './events.ts';
import type { History } from './history.ts';
import { isPredicateRead, isRead } from './micro-ops.ts';
import type { Operation } from './operation.ts';

/** The properties of one kind of operation that the liveness checks need. */
export interface OperationTraits {
  /**
   * Whether the operation changes data. The default is `write`. The value of a `transaction` is a
   * list of `[function, key, value]`; the transaction is read-only if every function is `r`.
   */
  readonly access?: 'read' | 'write' | 'transaction' | undefined;
  /**
   * Whether the operation depends only on the state of one node or its client, such as a consumer's
   * cursor. Such an operation is not retried on another node when the client throws `NotLeader`,
   * and its success does not show that the cluster makes progress.
   */
  readonly local?: boolean | undefined;
  /** Whether it may wait for another client, so that a timeout is no error. */
  readonly mayBlock?: boolean | undefined;
  /**
   * If this operation locks its key, the name of the operation that unlocks the key when called
   * with the same value. Waiting for an unlocked key then counts as a lack of progress. Requires
   * `mayBlock`.
   */
  readonly releasedBy?: string | undefined;
  /**
   * The error codes that are normal results of this operation, such as `sold-out`. A client reports
   * one by throwing `Refused`. The codes `declined` and `conflict` are always normal.
   */
  readonly declines?: readonly string[] | undefined;
}

/**
 * - `succeeded`: the completion is `ok`.
 * - `declined`: a working system refused it, as after a failed comparison or a conflict.
 * - `failed`: any other refusal, error or timeout.
 * - `unsent`: the harness or its machine failed, which says nothing about the system.
 */
export type CallOutcome = 'succeeded' | 'declined' | 'failed' | 'unsent';

/** Whether an outcome is the response of a working system. */
export function isServed(outcome: CallOutcome): boolean {
  return outcome === 'succeeded' || outcome === 'declined';
}

/** The codes with which a client marks a refusal of any operation as normal. */
const commonDeclines: readonly string[] = ['declined', 'conflict'];

/** The traits of all operations of a workload. One that is not listed is an ordinary write. */
export class TraitTable {
  readonly #byName: ReadonlyMap<string, OperationTraits>;

  constructor(byName: Readonly<Record<string, OperationTraits>> = {}) {
    this.#byName = new Map(Object.entries(byName));
  }

  static fromEventValue(value: EventValue<'operation-traits'>): TraitTable {
    return new TraitTable(Object.fromEntries(value.map(({ f, ...traits }) => [f, traits])));
  }

  toEventValue(): EventValue<'operation-traits'> {
    return [...this.#byName].map(([f, traits]) => ({ f, ...traits }));
  }

  of({ f }: Pick<Operation, 'f'>): OperationTraits {
    return this.#byName.get(f) ?? {};
  }

  isLocal(operation: Pick<Operation, 'f'>): boolean {
    return this.of(operation).local === true;
  }

  mayBlock(operation: Pick<Operation, 'f'>): boolean {
    return this.of(operation).mayBlock === true;
  }

  /** Whether an operation leaves the system's data unchanged. */
  isRead(operation: Pick<Operation, 'f' | 'value'>): boolean {
    const { access } = this.of(operation);
    const { value } = operation;
    if (access === 'transaction') {
      return Array.isArray(value) && value.every((microOp) => Array.isArray(microOp) && isRead(microOp));
    }
    return access === 'read';
  }

  /** The keys or partitions that an operation names. */
  keysOf(operation: Pick<Operation, 'f' | 'key' | 'value'>): string[] {
    const { key, value } = operation;
    if (key !== undefined) {
      return [String(key)];
    }
    const microOps = this.of(operation).access === 'transaction' && Array.isArray(value) ? value : [];
    return microOps
      .filter((microOp) => Array.isArray(microOp) && microOp.length > 1 && !isPredicateRead(microOp))
      .map((microOp) => String(microOp[1]));
  }

  /** Whether a success shows that the cluster accepts writes. */
  isClusterWrite(operation: Pick<Operation, 'f' | 'value'>): boolean {
    return !this.isRead(operation) && !this.isLocal(operation);
  }

  outcomeOf(completion: Pick<Operation, 'f' | 'type' | 'error'>): CallOutcome {
    const { type, error } = completion;
    if (type === 'ok') {
      return 'succeeded';
    }
    if (isUnsent(completion)) {
      return 'unsent';
    }
    const { declines = [] } = this.of(completion);
    // Histories from other tools, such as Jepsen, record a held lock or an empty queue as a failure
    // without an error code. That counts as normal if the operation has any `declines`.
    const isNormal = error ? commonDeclines.includes(error.code) || declines.includes(error.code) : declines.length > 0;
    return type === 'fail' && isNormal ? 'declined' : 'failed';
  }
}

export const localRead: OperationTraits = { access: 'read', local: true };

/** The traits of the standard operation names, for histories that declare no traits. */
export const importedTraits = new TraitTable({
  read: { access: 'read' },
  'read-end': { access: 'read' },
  txn: { access: 'transaction' },
  cas: { declines: ['cas-mismatch', 'precondition-failed', 'not-found', 'key-does-not-exist'] },
  acquire: { mayBlock: true, releasedBy: 'release', declines: ['held'] },
  dequeue: { mayBlock: true, declines: ['empty'] },
  deliveries: localRead,
  assign: localRead,
  seek: localRead,
  poll: { ...localRead, mayBlock: true },
  watch: { ...localRead, mayBlock: true },
  events: localRead,
});

/**
 * Returns the traits that a history declares in its first event, or else `importedTraits`. Pass the
 * whole history, not a slice.
 */
export function traitsOf(history: History): TraitTable {
  for (const operation of history) {
    if (isEventEnd(operation, 'operation-traits')) {
      return TraitTable.fromEventValue(operation.value);
    }
  }
  return importedTraits;
}

/**
 * The error code for operations that were abandoned before anything was sent to the system under
 * test.
 */
export const notSentCode = 'not-sent';

/**
 * Error codes caused by the harness or its machine rather than by the system under test, such as an
 * unknown hostname or too many open files.
 */
const harnessErrorCodes: ReadonlySet<string> = new Set([
  notSentCode,
  'client-closed',
  'EADDRNOTAVAIL',
  'EAI_AGAIN',
  'EMFILE',
  'ENFILE',
  'ENOBUFS',
  'ENOMEM',
  'ENOTFOUND',
  'ERR_MODULE_NOT_FOUND',
]);

/**
 * Whether an operation failed because of the harness or its machine. Such a failure says nothing
 * about the system under test.
 */
export function isUnsent({ type, error }: Pick<Operation, 'type' | 'error'>): boolean {
  return type !== 'ok' && error !== undefined && harnessErrorCodes.has(error.code);
}
