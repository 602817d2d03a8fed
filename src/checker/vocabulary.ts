import { didYouMean } from '../base/errors.ts';
import { isEvent } from '../history/events.ts';
import { clientPairs, type Operation, type Pair, RejectedOperationError } from '../history/operation.ts';
import { returnedFalse } from './boolean-results.ts';

/** The operations that a checker or model supports. */
export interface Vocabulary {
  readonly name: string;
  /** Names of the operations. */
  readonly functions: readonly string[];
  /**
   * Whether the checker needs invocations, because it depends on which calls ended before others
   * began.
   */
  readonly needsInvocations: boolean;
  /**
   * Set if the checker refuses reads that are marked `final`, because it would not verify that they
   * contain all acknowledged writes.
   */
  readonly refusesFinal?: true;
  /**
   * Whether the checker verifies a completion's `version`, the version number that the system
   * reported for the object. If not, it rejects operations that have this field.
   */
  readonly checksVersions?: boolean;
}

/** Tells how to translate the operation name `f` into one of the `known` names. */
export function renamingHint(f: string, known: readonly string[]): string {
  return `${didYouMean(f, known)}If it is one of these under another name, use --rename ${f}=NAME.`;
}

/** Thrown for an operation that a checker does not support. */
export class UnknownOperationError extends RejectedOperationError {
  readonly f: string;
  readonly #operation: Operation;
  readonly #vocabulary: Vocabulary;

  /** `others` are the flags that select checkers that do support the operation. */
  constructor(operation: Operation, vocabulary: Vocabulary, others: readonly string[] = []) {
    const { name, functions } = vocabulary;
    const { f } = operation;
    const advice =
      others.length === 0 ? renamingHint(f, functions) : `To check ${f}, use one of: ${others.join(', ')}.`;
    const remedy = `${name} supports ${functions.join(', ')}. ${advice}`;
    super(operation, `${name} does not support this operation`, remedy);
    this.f = operation.f;
    this.#operation = operation;
    this.#vocabulary = vocabulary;
  }

  /** Returns a copy of this error that also names the checkers that support the operation. */
  with(others: readonly string[]): UnknownOperationError {
    return new UnknownOperationError(this.#operation, this.#vocabulary, others);
  }
}

/**
 * Returns the client calls, sorted by invocation. An operation that the checker does not support
 * causes an UnknownOperationError. It is never skipped, because a verdict that ignores operations
 * could be wrong. Throws a RejectedOperationError if the checker needs invocations and a call has
 * none.
 */
export function validatedCalls(history: readonly Operation[], vocabulary: Vocabulary): Pair[] {
  const calls = clientPairs(history);
  for (const call of calls) {
    checkCall(call, vocabulary);
  }
  if (vocabulary.refusesFinal) {
    rejectFinalReads(history, vocabulary);
  }
  return calls.map(doubtFalseResult);
}

const updateNames: ReadonlySet<string> = new Set(['write', 'add', 'enqueue', 'transfer', 'broadcast']);

/** An update that returned `false` may have been refused, so it does not count as acknowledged. */
function doubtFalseResult(call: Pair): Pair {
  const { invocation, completion } = call;
  const isDoubted = completion !== null && updateNames.has(invocation.f) && returnedFalse(invocation, completion);
  return isDoubted ? { invocation, completion: { ...completion, type: 'info' } } : call;
}

function rejectFinalReads(history: readonly Operation[], { name }: Vocabulary): void {
  const marked = history.find(({ final }) => final);
  // Allow `final` marks if the history has a `convergence` event, which the harness records for its
  // own final reads. In that case the harness has set the marks, and another of the run's checkers
  // verifies those reads.
  if (marked !== undefined && !history.some((operation) => isEvent(operation, 'convergence'))) {
    const remedy = 'Use another checker, or drop the field with --rename final= (in EDN: final?=).';
    throw new RejectedOperationError(marked, `${name} does not check that final reads are complete`, remedy);
  }
}

/**
 * Throws an UnknownOperationError if the call is not in the vocabulary, and a
 * RejectedOperationError if a required invocation is missing or a version would be ignored.
 */
export function checkCall({ invocation, completion }: Pair, vocabulary: Vocabulary): void {
  if (!vocabulary.functions.includes(invocation.f)) {
    throw new UnknownOperationError(invocation, vocabulary);
  }
  // If a call was recorded without an invocation, `invocation` holds its completion instead.
  if (invocation.type === 'invoke') {
    rejectVersion(invocation, vocabulary.name);
  }
  if (completion !== null && vocabulary.checksVersions !== true) {
    rejectVersion(completion, vocabulary.name);
  }
  if (!vocabulary.needsInvocations || invocation.type === 'invoke') {
    return;
  }
  throw new RejectedOperationError(
    invocation,
    `it has no invocation, and ${vocabulary.name} needs the real-time order of calls`,
    'Write an invocation for each call, or one object with start and end.',
  );
}

/** Throws a RejectedOperationError if the operation has a version, which `checker` would ignore. */
export function rejectVersion(operation: Operation, checker: string): void {
  if (operation.version === undefined) {
    return;
  }
  throw new RejectedOperationError(
    operation,
    `${checker} cannot check its version`,
    'Drop the field with --rename version=. Versions are checked on completions, by --model register, cas-register, key-value or mutex, and by --checker rw-register.',
  );
}
