// The errors that users see, and `Outcome`, which passes an error to a callback. A bug in this
// project is an AssertionError instead (assert.ts).

/**
 * Makes `instanceof` recognize errors created by another copy of the same class. Each of the
 * project's npm packages bundles its own copy, and errors can cross package boundaries.
 */
export function brandErrorClass(errorClass: abstract new (...parameters: never) => Error, name: string): void {
  const brand = Symbol.for(`raft-chaos.${name}`);
  const isInstance = Function.prototype[Symbol.hasInstance];
  Object.defineProperty(errorClass.prototype, brand, { value: true });
  Object.defineProperty(errorClass, Symbol.hasInstance, {
    value(this: unknown, thrown: unknown): boolean {
      // Subclasses inherit this method. The brand does not identify a subclass, so they get the
      // ordinary check.
      if (this !== errorClass) {
        return isInstance.call(this, thrown);
      }
      return typeof thrown === 'object' && thrown !== null && brand in thrown;
    },
  });
}

/**
 * An external failure or an invalid request. `code` is stable and machine-readable, `message` says
 * what failed and where, and `remedy` says what to do about it.
 *
 * These errors have no stack trace of their own, although their `cause` keeps its trace. Capturing
 * a stack trace takes ten times as long as the rest of the constructor, and simulated nodes create
 * thousands of these errors.
 */
export class ChaosError extends Error {
  override readonly name: string = 'ChaosError';
  readonly code: string;
  readonly remedy: string | undefined;

  constructor(code: string, message: string, options: { remedy?: string | undefined; cause?: unknown } = {}) {
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    Error.stackTraceLimit = stackTraceLimit;
    this.code = code;
    this.remedy = options.remedy;
  }

  static {
    brandErrorClass(ChaosError, 'ChaosError');
  }
}

/** A user error, such as an unknown name. The exit status is 254. */
export class UsageError extends ChaosError {
  override readonly name = 'UsageError';

  static {
    brandErrorClass(UsageError, 'UsageError');
  }
}

/**
 * The run was ended without a verdict, because the tested code did not yield, ran out of memory or
 * exited. The exit status is 2.
 */
export class AbortedError extends ChaosError {
  override readonly name = 'AbortedError';
}

/** The code of a thrown value, such as `ENOENT`, if it has one. */
export function errorCode(thrown: unknown): string | undefined {
  const code = (thrown as { code?: unknown } | null)?.code;
  return typeof code === 'string' ? code : undefined;
}

/** Converts any thrown value to a ChaosError. System errors keep their code, such as `ENOSPC`. */
export function asChaosError(thrown: unknown, context: string): ChaosError {
  if (thrown instanceof ChaosError) {
    return thrown;
  }
  const text = messageOf(thrown);
  return new ChaosError(errorCode(thrown) ?? 'internal', `${context}: ${text}`, { cause: thrown });
}

/**
 * Creates the error for a failed write to `path`. `flag` is the command-line option that selects a
 * different path, or null if there is none.
 */
export function writeError(thrown: unknown, path: string, flag: string | null = '--runs-dir'): ChaosError {
  if (thrown instanceof ChaosError) {
    return thrown;
  }
  const { code, message } = asChaosError(thrown, `cannot write ${path}`);
  const flagHint = flag === null ? '' : ` with ${flag}`;
  const remedy =
    code === 'ENOSPC' || code === 'EDQUOT'
      ? `Free up disk space, or choose a folder on another disk${flagHint}.`
      : `Choose a writable folder${flagHint}.`;
  return new ChaosError(code, message, { remedy, cause: thrown });
}

/** The result of a call: a value or an error. */
export type Outcome<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: ChaosError };

/**
 * Receives the result of an asynchronous call. It is invoked exactly once, and never before the
 * call returns. The disk and network interfaces use callbacks because promises would make simulated
 * events slower and their order harder to control.
 */
export type Callback<T> = (outcome: Outcome<T>) => void;

export function success<T>(value: T): Outcome<T> {
  return { ok: true, value };
}

export function failure<T>(error: ChaosError): Outcome<T> {
  return { ok: false, error };
}

/**
 * Creates the error for an unknown name. `kind` is the kind of thing being looked up, such as
 * `model`. `hint` says where to find the valid names.
 */
export function unknownNameError(
  code: string,
  kind: string,
  name: string,
  known: readonly string[],
  hint = '',
): UsageError {
  const choices = `Choose from: ${[...new Set(known)].join(', ')}. ${hint}`.trimEnd();
  return new UsageError(code, `there is no ${kind} ${JSON.stringify(name)}`, {
    remedy: `${didYouMean(name, known)}${choices}`,
  });
}

/**
 * Returns a suggestion such as `Did you mean partition? `, or an empty string if no known name is
 * similar.
 */
export function didYouMean(name: string, known: readonly string[]): string {
  const nearest = closestMatch(name, known);
  return nearest === null || nearest === name ? '' : `Did you mean ${nearest}? `;
}

/**
 * Returns the known word closest to `word`, or null if all of them differ from it in more than a
 * third of the letters.
 */
export function closestMatch(word: string, known: readonly string[]): string | null {
  let nearest: string | null = null;
  let minDistance = Number.POSITIVE_INFINITY;
  for (const other of known) {
    const distance = editDistance(word.toLowerCase(), other.toLowerCase());
    const isSimilar = distance <= Math.max(word.length, other.length) / 3;
    if (isSimilar && distance < minDistance) {
      nearest = other;
      minDistance = distance;
    }
  }
  return nearest;
}

/** The minimum number of insertions, deletions, substitutions and swaps of adjacent letters. */
function editDistance(from: string, to: string): number {
  // `row[n]` is the distance from the letters of `from` read so far to the first n letters of `to`.
  let row = Array.from({ length: to.length + 1 }, (_, column) => column);
  let previous = row;
  for (let line = 1; line <= from.length; line++) {
    const next = [line];
    for (let column = 1; column <= to.length; column++) {
      const bySubstitution = row[column - 1]! + (from[line - 1] === to[column - 1] ? 0 : 1);
      const byDeletion = row[column]! + 1;
      const byInsertion = next[column - 1]! + 1;
      const isSwap = line > 1 && column > 1 && from[line - 1] === to[column - 2] && from[line - 2] === to[column - 1];
      const bySwap = isSwap ? previous[column - 2]! + 1 : Number.POSITIVE_INFINITY;
      next.push(Math.min(bySubstitution, byDeletion, byInsertion, bySwap));
    }
    previous = row;
    row = next;
  }
  return row[to.length]!;
}

/**
 * Returns an error's message, or any other thrown value as a string. The messages of its causes
 * follow, unless it quotes them already: `fetch` and ORMs keep the explanation there. The message
 * of a ChaosError is complete.
 */
export function messageOf(thrown: unknown): string {
  if (!(thrown instanceof Error)) {
    // Some drivers reject with a plain object, and an error of another realm is no `Error` here.
    const message = (thrown as { message?: unknown } | null)?.message;
    return typeof message === 'string' ? message : String(thrown);
  }
  // A set also ends a chain that is a cycle.
  const chain = new Set([thrown]);
  let text = thrown.message;
  for (const error of chain) {
    const { cause } = error;
    if (cause instanceof Error && !(error instanceof ChaosError)) {
      chain.add(cause);
      text += text.includes(cause.message) ? '' : `, caused by ${cause.message}`;
    }
  }
  return text;
}
