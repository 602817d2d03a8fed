// The entry point of the linearizability checker, and the list of built-in models.
//
// A check splits the history into independent parts, usually one per key (`calls.ts`), and decides
// whether each is linearizable (`decide.ts`). A part that is not linearizable is reduced to a
// witness (`witness.ts`). One of them is the *unplaced* call, which fits nowhere in the order. The
// witness is then put into words (`explain.ts`). Last, `versions.ts` checks the versions and
// fencing tokens that calls returned.

import { unknownNameError } from '../../base/errors.ts';
import { formatCount, plural } from '../../base/format.ts';
import type { Operation } from '../../history/operation.ts';
import { type Budget, describeLimit, unlimited, withDeadline, withinBudget } from '../budget.ts';
import { asSuspicion, type ExcerptOptions } from '../partial.ts';
import { type Anomaly, AnomalyCollector, type CheckerResult } from '../verdict.ts';
import { type ObjectCalls, type Partitions, partitionHistory, type ResultRule } from './calls.ts';
import { decidePart } from './decide.ts';
import { findDoubleAcquire } from './double-acquire.ts';
import { amidUnseenCalls, withOrphans } from './excerpt.ts';
import { describeProgress, describeViolation, formatKeySuffix, violationKind } from './explain.ts';
import { defaultSemantics, type Semantics, type SequentialModel } from './model.ts';
import { fifoQueue } from './models/containers.ts';
import { counter } from './models/counter.ts';
import { keyValue } from './models/key-value.ts';
import { kvAppend } from './models/kv-append.ts';
import { log } from './models/log.ts';
import { multiRegister } from './models/multi-register.ts';
import { mutex } from './models/mutex.ts';
import { casRegister, register } from './models/register.ts';
import { set } from './models/set.ts';
import { operationIndex } from './reported-order.ts';
import { withVersionCheck } from './versions.ts';
import { findUnplaced, findWitness, type Refutation, type Witness } from './witness.ts';

/**
 * The default budget: 1 GB of memory and no time limit. This is enough to decide most histories,
 * and most machines can spare it.
 */
const defaultBudget: Budget = { ...unlimited, memoryBytes: 1 << 30 };

/** The maximum number of keys whose anomalies are described in full. The rest are only counted. */
const maxListed = 10;

/** `partial` requires a model that has an `anyState`. */
export interface LinearizabilityOptions extends ExcerptOptions {
  readonly semantics?: Partial<Semantics>;
  /** Resource limits for the check. Each key may use the entire memory budget. */
  readonly budget?: Budget;
  /** Whether all keys share one sequence of versions or fencing tokens, as in etcd. */
  readonly globalVersions?: boolean | undefined;
}

/**
 * Checks linearizability: the operations on each key must take effect one at a time, each between
 * its invocation and its completion. An operation that never completed, or completed with `info`,
 * may take effect at any later time or not at all. The result is exact, and is `unknown` only if
 * the budget runs out or no operation succeeded. Throws a UsageError if the history contains
 * operations that the model does not support.
 *
 * If operations return versions or fencing tokens, these must be consistent with the order in which
 * the operations take effect.
 */
export function checkLinearizability(
  history: readonly Operation[],
  model: SequentialModel,
  options: LinearizabilityOptions = {},
): CheckerResult {
  const { budget = defaultBudget } = options;
  const semantics: Semantics = { nilRead: 'absent', ...(options.semantics ?? defaultSemantics) };
  return withinBudget(
    () => checkHistory(history, model, { ...options, semantics, budget }),
    (reason) => {
      const message = `${describeLimit(reason, budget)} before all operations were read`;
      return { valid: 'unknown', reason: message, anomalies: [], stats: { model: model.name } };
    },
  );
}

type ResolvedOptions = LinearizabilityOptions & { readonly semantics: Semantics; readonly budget: Budget };

function checkHistory(history: readonly Operation[], model: SequentialModel, options: ResolvedOptions): CheckerResult {
  const { semantics, budget } = options;
  // A function that does nothing but throw once the time is up.
  const checkBudget = withDeadline(budget, () => {});
  const partitions = partitionHistory(history, model, semantics, checkBudget);
  const result = options.partial
    ? checkExcerpt(history, partitions, model, options)
    : checkValuesAndVersions(partitions, model, options);
  // An ignored result can hide a violation, but cannot cause one.
  const notes = result.valid === false ? [] : [...partitions.ignoredBy].map((rule) => ignoredResults[rule]);
  return { ...result, reason: [result.reason, ...notes].join('; ') };
}

function checkValuesAndVersions(
  partitions: Partitions,
  model: SequentialModel,
  { budget, globalVersions = false }: ResolvedOptions,
): CheckerResult {
  return withVersionCheck(checkValues(partitions, model, budget), partitions.parts, globalVersions, budget);
}

/**
 * An excerpt is valid if some state at its start explains it, together with its orphans. It is
 * invalid if no earlier history explains it. In between, the verdict is unknown.
 */
function checkExcerpt(
  history: readonly Operation[],
  partitions: Partitions,
  model: SequentialModel,
  options: ResolvedOptions,
): CheckerResult {
  const { semantics, budget, globalVersions = false } = options;
  const parts = withOrphans(partitions.parts, history, semantics);
  const result = checkValuesAndVersions({ ...partitions, parts }, model, options);
  if (result.valid === true) {
    return { ...result, reason: `${result.reason}, from an unknown initial state` };
  }

  // An unseen delete may restart a key's versions, but neither global ones nor a lock's tokens.
  // Given an unknown verdict, `withVersionCheck` only compares versions, and assumes no values.
  const values = checkValues({ ...partitions, parts: amidUnseenCalls(partitions.parts) }, model, budget);
  const versionsOnlyGrow = globalVersions || model === mutex;
  const certain =
    values.valid !== false && versionsOnlyGrow
      ? withVersionCheck({ ...values, valid: 'unknown' }, parts, globalVersions, budget)
      : values;
  if (certain.valid === false) {
    return certain;
  }

  const doubt = 'A call from before the excerpt may have taken effect late';
  return result.valid === false ? asSuspicion(result, doubt) : result;
}

const ignoredResults: Readonly<Record<ResultRule, string>> = {
  nilRead: 'results of nil were not checked: if nil means that there was no value, pass --nil-read absent',
  failedCas:
    'failed calls were not checked: if they found another value than expected, pass --failed-cas value-differed',
};

/**
 * Checks the values that calls returned, ignoring their versions. `required` is the number of
 * operations that definitely took effect.
 */
function checkValues(
  { parts, operations, required }: Partitions,
  model: SequentialModel,
  budget: Budget,
): CheckerResult {
  const verdicts = checkParts(parts, budget);

  const keys = new Set(parts.map(({ key }) => key)).size;
  const noun = keys === parts.length ? 'key' : 'part';
  const invalid = verdicts.filter((verdict) => verdict.kind === 'invalid');
  const undecided = verdicts.filter((verdict) => verdict.kind === 'undecided');
  const stats = { model: model.name, operations, checked: required, keys, undecided: undecided.length };

  if (invalid.length > 0) {
    const subject = parts.length === 1 ? 'the history is' : `${invalid.length} of ${plural(parts.length, noun)} are`;
    const found = collectAnomalies(invalid);
    const suffix = undecided.length === 0 ? '' : `; the search stopped early for ${plural(undecided.length, noun)}`;
    return { valid: false, reason: `${subject} not linearizable${suffix}`, ...found.result(), stats };
  }

  const [first] = undecided;
  if (first !== undefined) {
    const prefix = `${undecided.length} of ${plural(parts.length, noun)} could not be checked; for the first, `;
    const reason = parts.length === 1 ? first.reason() : `${prefix}${first.reason()}`;
    return { valid: 'unknown', reason, anomalies: [], stats };
  }
  if (required === 0) {
    return { valid: 'unknown', reason: 'no operation succeeded with a result to check', anomalies: [], stats };
  }

  const keySuffix = keys === 1 ? formatKeySuffix(parts[0]!) : ` on ${plural(keys, 'key')}`;
  const subject = operations === 1 ? 'the one operation' : `all ${plural(operations, 'operation')}`;
  const verb = operations === 1 ? 'is' : 'are';
  const share = required < operations ? ` (${formatCount(required)} had a result to check)` : '';
  const reason = `${subject}${keySuffix} ${verb} linearizable${share}`;
  return { valid: true, reason, anomalies: [], stats };
}

/**
 * Collects the anomalies of the invalid parts. Those with a full explanation are added first,
 * because `AnomalyCollector` expects them before those that are only counted.
 */
function collectAnomalies(invalid: readonly InvalidPart[]): AnomalyCollector {
  const found = new AnomalyCollector();
  for (const { anomaly } of invalid) {
    if (anomaly !== undefined) {
      found.add(anomaly.kind, Number(anomaly.details?.['unplaced']), () => anomaly);
    }
  }
  for (const { unlisted } of invalid) {
    if (unlisted !== undefined) {
      found.add(unlisted.kind, unlisted.mark);
    }
  }
  return found;
}

/**
 * Calls that are not linearizable. The first few such parts are explained in an `anomaly`. The
 * others are `unlisted`: they have only a kind, and the index of the operation at which the
 * report's timeline marks them.
 */
interface InvalidPart {
  readonly kind: 'invalid';
  readonly anomaly?: Anomaly;
  readonly unlisted?: { readonly kind: string; readonly mark: number };
}

/** The verdict for one part. */
type PartVerdict =
  { readonly kind: 'linearizable' } | InvalidPart | { readonly kind: 'undecided'; readonly reason: () => string };

/**
 * Keys are searched in passes, and each pass retries the undecided keys with a higher work limit.
 * These are the limits per key, in units of a few hundred search steps. The first pass is short so
 * that every key gets an early turn, because a single non-linearizable key decides the verdict.
 */
const roundWorkLimits = [40, 2000, Number.POSITIVE_INFINITY];

/**
 * Checks the independent parts of a history, usually one per key. One non-linearizable part decides
 * the verdict. After such a part is found, undecided parts get further passes of search only if a
 * time limit bounds the extra work.
 */
function checkParts(parts: readonly ObjectCalls[], budget: Budget): readonly PartVerdict[] {
  const verdicts: PartVerdict[] = [];
  const checker = new PartChecker(budget);
  let remaining = [...parts.entries()];
  for (const roundLimit of roundWorkLimits) {
    // If only one part is left, search it without a work limit, since no other part is waiting.
    const workLimit = remaining.length < 2 ? Number.POSITIVE_INFINITY : roundLimit;
    for (const [index, part] of remaining) {
      verdicts[index] = checker.check(part, workLimit);
    }

    remaining = remaining.filter(([index]) => verdicts[index]?.kind === 'undecided');
    const isDecided = budget.timeMs === undefined && verdicts.some(({ kind }) => kind === 'invalid');
    if (remaining.length === 0 || isDecided || workLimit === Number.POSITIVE_INFINITY) {
      break;
    }
  }
  return verdicts;
}

/**
 * Checks one part at a time. A violation is explained immediately, before searches on other parts
 * can exhaust the time budget.
 */
class PartChecker {
  readonly #budget: Budget;
  #violationCount = 0;

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  check(part: ObjectCalls, workLimit: number): PartVerdict {
    const budget = this.#budget;
    const { problem, result } = decidePart(part, budget, workLimit);
    switch (result.kind) {
      case 'linearizable':
        return result;
      case 'not-linearizable': {
        this.#violationCount++;
        if (this.#violationCount <= maxListed) {
          const witness = buildWitness({ ...part, problem }, result, budget);
          return { kind: 'invalid', anomaly: describeViolation(part, witness) };
        }
        const unplaced = findUnplaced(problem, result, budget);
        const mark = operationIndex(part.pairs[unplaced]!);
        return { kind: 'invalid', unlisted: { kind: violationKind(part, unplaced), mark } };
      }
      case 'gave-up': {
        const exhausted = describeLimit(result.reason, budget);
        return { kind: 'undecided', reason: () => `${exhausted}: ${describeProgress(part, result.explained)}` };
      }
    }
  }
}

/**
 * Finds a few calls that prove a violation. It starts from calls that are known to contradict each
 * other, if there are any, such as two acquires of a lock that was not released in between.
 */
function buildWitness(part: ObjectCalls, refutation: Refutation, budget: Budget): Witness {
  const contradiction = refutation.contradiction ?? findDoubleAcquire(part);
  return findWitness(part.problem, contradiction ? { ...refutation, contradiction } : refutation, budget);
}

/**
 * All built-in models. If several of them support every operation in a history, the first is
 * chosen.
 */
export const models: readonly SequentialModel[] = [
  register,
  casRegister,
  keyValue,
  kvAppend,
  multiRegister,
  mutex,
  fifoQueue,
  log,
  counter,
  set,
];

/**
 * Returns the model with this name or alias. If there is none, throws a UsageError listing the
 * known models.
 */
export function getModel(name: string): SequentialModel {
  const model = models.find((candidate) => candidate.name === name || candidate.aliases?.includes(name));
  if (model !== undefined) {
    return model;
  }
  const names = models.flatMap((candidate) => [candidate.name, ...(candidate.aliases ?? [])]);
  throw unknownNameError('unknown-model', 'model', name, names);
}

/** Whether the names and values of all operations in a history fit a model. */
export function acceptsHistory(model: SequentialModel, history: readonly Operation[]): boolean {
  const isSupported = (operation: Operation): boolean =>
    model.functions.includes(operation.f) && model.accepts?.(operation) !== false;
  return history.every((operation) => operation.process === 'nemesis' || isSupported(operation));
}
