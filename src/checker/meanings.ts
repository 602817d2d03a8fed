// A history from elsewhere may leave open what nil means, what its objects held at the start, or
// what a bank's total is. No verdict rests on a guess about these: the checkers here try the
// plausible meanings, and if those disagree, the verdict is unknown and names the deciding option.
//
// The strictest meaning is checked first, so a valid history takes one check. Another meaning is
// tried only if the history has an operation that it concerns. A run leaves nothing open.

import { UsageError } from '../base/errors.ts';
import { shellQuote } from '../base/escape.ts';
import { truncateMiddle } from '../base/format.ts';
import { stringify } from '../base/stringify.ts';
import { isEvent } from '../history/events.ts';
import { isInit } from '../history/micro-ops.ts';
import { clientPairs, type Operation } from '../history/operation.ts';
import { type RegisterOptions, rwRegisterChecker } from './elle/check.ts';
import { InitialReads, type StartRules, type SuggestedStart } from './initial-reads.ts';
import { type BankOptions, checkBank } from './invariants/bank.ts';
import { isOk } from './invariants/values.ts';
import { checkLinearizability, type LinearizabilityOptions, models } from './linearizability/check.ts';
import { defaultSemantics, InvalidOpError, type Semantics, type SequentialModel } from './linearizability/model.ts';
import type { ExcerptOptions } from './partial.ts';
import type { CheckerResult } from './verdict.ts';

/** Whether the harness recorded the history. Its events survive `export` and `shrink`. */
export function isOfRun(history: readonly Operation[]): boolean {
  return history.some(isRunEvent);
}

function isRunEvent(operation: Operation): boolean {
  return isEvent(operation, 'operation-traits') || isEvent(operation, 'first-operations');
}

/** A meaning under which a history may be valid, although it is invalid under the strictest. */
interface Meaning {
  /** What the verdict depends on, and the option that decides it. */
  readonly question: string;
  /** Whether its anomalies are better evidence than those of the meanings before it. */
  readonly isPreferred: boolean;
  check(): CheckerResult;
}

/** Returns an invalid result only if every other meaning gives one too. */
function agreedResult(strictest: CheckerResult, otherMeanings: () => readonly Meaning[]): CheckerResult {
  let agreed = strictest;
  for (const { question, isPreferred, check } of strictest.valid === false ? otherMeanings() : []) {
    const result = check();
    if (result.valid !== false) {
      const reason = `the verdict depends on ${question}`;
      return { valid: 'unknown', reason, anomalies: [], stats: result.stats };
    }
    agreed = isPreferred ? result : agreed;
  }
  return agreed;
}

function otherStart({ initial, isNeeded }: SuggestedStart, check: (initial: unknown) => CheckerResult): Meaning {
  const example = shellQuote(truncateMiddle(stringify(initial)));
  return {
    question: `the initial value, which a read may have seen: pass --initial ${example} if that is right, or --initial null if the system began empty`,
    isPreferred: isNeeded,
    check: () => check(initial),
  };
}

function suggestedStart(history: readonly Operation[], rules: StartRules): SuggestedStart | null {
  const reads = new InitialReads(rules);
  for (const operation of history) {
    reads.add(operation);
  }
  return reads.suggestion();
}

interface StartOptions extends ExcerptOptions {
  readonly initial?: unknown;
}

function isStartOpen({ initial, partial }: StartOptions): boolean {
  return initial === undefined && !partial;
}

/** For registers whose replicas may lag. Their checkers accept nil beside any initial value. */
export const laggingStart: StartRules = { isDefault: () => false, ignoresNil: true, allowsStaleReads: true };

/** For counters and collections. */
export const emptyStart: StartRules = {
  isDefault: (value) => value === 0 || (Array.isArray(value) && value.length === 0),
  ignoresNil: true,
  allowsStaleReads: false,
};

/** Makes a checker with the option `initial` try the plausible values if it is not given. */
export function withOpenStart<Options extends StartOptions>(
  check: (history: readonly Operation[], options?: Options) => CheckerResult,
  rules: StartRules,
) {
  return (history: readonly Operation[], options?: Options): CheckerResult => {
    const strictest = check(history, options);
    const checkFrom = (initial: unknown): CheckerResult => {
      try {
        return check(history, { ...options, initial } as Options);
      } catch (thrown) {
        // The object cannot have held what the read returned.
        if (thrown instanceof UsageError) {
          return strictest;
        }
        throw thrown;
      }
    };
    return agreedResult(strictest, () => {
      const start = isStartOpen(options ?? {}) && !isOfRun(history) ? suggestedStart(history, rules) : null;
      return start === null ? [] : [otherStart(start, checkFrom)];
    });
  };
}

/** Like `withOpenStart` for `checkRwRegister`, whose history can be read only once. */
export function checkOpenRwRegister(history: Iterable<Operation>, options: RegisterOptions = {}): CheckerResult {
  const reads = new InitialReads(laggingStart);
  let isOpen = isStartOpen(options);
  function* watched(): Generator<Operation> {
    for (const operation of history) {
      isOpen &&= !isRunEvent(operation) && !isInit(operation);
      if (isOpen) {
        reads.add(operation);
      }
      yield operation;
    }
  }

  const checkFrom = rwRegisterChecker(watched(), options);
  return agreedResult(checkFrom(options.initial), () => {
    const start = isOpen ? reads.suggestion() : null;
    return start === null ? [] : [otherStart(start, (initial) => checkFrom(initial, true))];
  });
}

/**
 * Checks linearizability under the meanings that `options.semantics` leaves open. `isNilOpen` says
 * that nil may stand for an unknown result, as in Jepsen's files.
 */
export function checkOpenLinearizability(
  history: readonly Operation[],
  model: SequentialModel,
  options: LinearizabilityOptions = {},
  isNilOpen = false,
): CheckerResult {
  const { initial, nilRead = 'absent', failedCas } = options.semantics ?? {};
  const check = (other: Partial<Semantics>): CheckerResult =>
    checkLinearizability(history, model, { ...options, semantics: { initial, nilRead, failedCas, ...other } });

  const withOtherStart = (meaning: Semantics['nilRead']): Meaning[] => {
    // A user's model states its own start.
    const isOpen = isStartOpen({ initial, partial: options.partial }) && models.includes(model) && !isOfRun(history);
    const start = isOpen ? suggestedStart(history, startRulesOf(model, meaning)) : null;
    return start === null ? [] : [otherStart(start, (value) => check({ initial: value, nilRead: meaning }))];
  };
  const withUnknownNil = (): Meaning[] => [
    { question: nilQuestion, isPreferred: true, check: () => check({ nilRead: 'unknown' }) },
    ...withOtherStart('unknown').map((start) => ({ ...start, question: `${nilQuestion}; and on ${start.question}` })),
  ];
  return agreedResult(check({}), () => [
    ...withOtherStart(nilRead),
    ...(isNilOpen && history.some(readsNil) ? withUnknownNil() : []),
  ]);
}

const nilQuestion =
  'what a read of nil means: pass --nil-read absent if there was no value, or --nil-read unknown if the result was not recorded';

/** Whether an operation completes a successful read of nil, or a transaction that has one. */
export function readsNil({ process, type, f, value }: Operation): boolean {
  if (type !== 'ok' || process === 'nemesis') {
    return false;
  }
  const isNilRead = (name: unknown, result: unknown): boolean =>
    (name === 'read' || name === 'r') && (result ?? null) === null;
  return f === 'txn' && Array.isArray(value)
    ? value.some((microOp) => Array.isArray(microOp) && isNilRead(microOp[0], microOp[2]))
    : isNilRead(f, value);
}

function startRulesOf(model: SequentialModel, nilRead: Semantics['nilRead']): StartRules {
  const keyOf = (initial: unknown): string => model.stateKey(model.initial({ ...defaultSemantics, initial }));
  const isDefault = (value: unknown): boolean => {
    try {
      return keyOf(value) === keyOf(undefined);
    } catch (thrown) {
      // The object cannot have held this value, so the default stands.
      if (thrown instanceof InvalidOpError) {
        return true;
      }
      throw thrown;
    }
  };
  return { isDefault, ignoresNil: nilRead === 'unknown', allowsStaleReads: false };
}

/**
 * Checks a bank whose total may be open. Reads that disagree are wrong whatever the total is, and
 * reads that agree are right for one total only, so no second check is needed.
 */
export function checkOpenBank(history: readonly Operation[], options: BankOptions = {}): CheckerResult {
  const result = checkBank(history, options);
  if (result.valid !== true || options.total !== undefined || isTotalConfirmed(history) || isOfRun(history)) {
    return result;
  }
  const reason = `the verdict depends on the total, because no two reads compare it across a transfer: pass --total-amount ${result.stats?.['total']} if that is right, or else the right total`;
  return { valid: 'unknown', reason, anomalies: [], stats: result.stats };
}

/** Whether two reads show the total: before any transfer, or with one possibly between them. */
function isTotalConfirmed(history: readonly Operation[]): boolean {
  const calls = clientPairs(history);
  const reads = calls.filter(({ invocation }) => invocation.f === 'read').filter(isOk);
  if (reads.length < 2) {
    return false;
  }
  const from = reads[0]!.invocation.index;
  const to = reads.reduce((last, { completion }) => Math.max(last, completion.index), 0);
  const earlier = calls.filter(
    ({ invocation, completion }) => invocation.f === 'transfer' && completion?.type !== 'fail' && invocation.index < to,
  );
  return earlier.length === 0 || earlier.some((transfer) => !isOk(transfer) || transfer.completion.index > from);
}
