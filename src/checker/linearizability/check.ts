import { noSuchName } from '../../base/errors.ts';
import type { Operation } from '../../history/operation.ts';
import { type Budget, exhaustedInWords, untilDeadline, withinBudget, withLooks } from '../budget.ts';
import { type Anomaly, type CheckerResult, counted } from '../verdict.ts';
import { type ObjectCalls, partsOf } from './calls.ts';
import { decide } from './decide.ts';
import { anomalyOf, onKey, searchProgress } from './explain.ts';
import { twoHolders } from './holders.ts';
import { defaultSemantics, type Semantics, type SequentialModel } from './model.ts';
import { fifoQueue, priorityQueue, stack } from './models/containers.ts';
import { counter } from './models/counter.ts';
import { keyValue } from './models/key-value.ts';
import { kvAppend } from './models/kv-append.ts';
import { log } from './models/log.ts';
import { multiRegister } from './models/multi-register.ts';
import { mutex } from './models/mutex.ts';
import { casRegister, register } from './models/register.ts';
import { set } from './models/set.ts';
import { inRecordedOrder } from './recorded-order.ts';
import { linearizationFault } from './verify.ts';
import { findWitness, type Refutation, type Witness } from './witness.ts';

/** The default budget: 1 GB of memory and no time limit. This is enough to decide most histories, and most machines can spare it. */
const defaultBudget: Budget = { deadlineReached: () => false, memoryBytes: 1 << 30 };

/** The maximum number of keys whose anomalies are described in full. The rest are only counted. */
const listedKeys = 10;

export interface LinearizabilityOptions {
  readonly semantics?: Semantics;
  /** Resource limits for the check. Each key may use the entire memory budget. */
  readonly budget?: Budget;
  /**
   * A function that checks several keys in parallel. If omitted, keys are checked sequentially. `looks` caps the work per key, in units of a few
   * hundred search steps (the interval at which a search checks its budget).
   */
  readonly sideBySide?: (histories: readonly (readonly Operation[])[], looks: number) => readonly CheckerResult[];
}

/**
 * Checks linearizability: the operations on each key must take effect one at a time, each between its invocation and its completion. An operation
 * that never completed, or completed with `info`, may take effect at any later time or not at all. The result is exact, and is `unknown` only if the
 * budget runs out or no operation succeeded. Throws a UsageError if the history contains operations that the model does not support.
 */
export function checkLinearizability(
  history: readonly Operation[],
  model: AnyModel,
  options: LinearizabilityOptions = {},
): CheckerResult {
  const { budget = defaultBudget } = options;
  return withinBudget(
    () => check(history, model.sequential, { ...options, budget }),
    (reason) => {
      const before = `${exhaustedInWords(reason, budget)} before all operations were read`;
      return { valid: 'unknown', reason: before, anomalies: [], stats: { model: model.name } };
    },
  );
}

function check(
  history: readonly Operation[],
  model: SequentialModel,
  { semantics = defaultSemantics, budget, sideBySide }: LinearizabilityOptions & { readonly budget: Budget },
): CheckerResult {
  const { parts, operations, required } = partsOf(
    history,
    model,
    semantics,
    untilDeadline(budget, () => {}),
  );
  const judged = judgeParts(parts, budget, sideBySide);
  const keys = new Set(parts.map(({ key }) => key)).size;
  const noun = keys === parts.length ? 'key' : 'part';
  const broken = judged.flatMap((one) => (one.kind === 'broken' ? [one] : []));
  const undecided = judged.flatMap((one) => (one.kind === 'undecided' ? [one] : []));
  const stats = { model: model.name, operations, judged: required, keys, undecided: undecided.length };
  if (broken.length > 0) {
    const what = parts.length === 1 ? 'the history is' : `${broken.length} of ${counted(parts.length, noun)} are`;
    const unlisted = broken.length > listedKeys ? { unlisted: { nonlinearizable: broken.length - listedKeys } } : {};
    const anomalies = broken.flatMap(({ anomaly }) => anomaly ?? []).slice(0, listedKeys);
    const left = undecided.length === 0 ? '' : `; of ${counted(undecided.length, noun)} the search was ended early`;
    return { valid: false, reason: `${what} not linearizable${left}`, anomalies, ...unlisted, stats };
  }
  const [first] = undecided;
  if (first !== undefined) {
    const share = `${undecided.length} of ${counted(parts.length, noun)} could not be judged; of the first, `;
    const reason = `${parts.length === 1 ? '' : share}${first.reason()}`;
    return { valid: 'unknown', reason, anomalies: [], stats };
  }
  if (required === 0) {
    return { valid: 'unknown', reason: 'no operation succeeded that says anything', anomalies: [], stats };
  }
  const where = keys === 1 ? onKey(parts[0] as ObjectCalls) : ` on ${counted(keys, 'key')}`;
  const all = operations === 1 ? 'the one operation' : `all ${counted(operations, 'operation')}`;
  const reason = `${all}${where} ${operations === 1 ? 'is' : 'are'} linearizable`;
  return { valid: true, reason, anomalies: [], stats };
}

/** The verdict for the calls on one key. */
type Judged =
  | { readonly kind: 'linearizable' }
  /** The calls are not linearizable. Only the first few such keys are explained; `anomaly` is null for the rest. */
  | { readonly kind: 'broken'; readonly anomaly: Anomaly | null }
  | { readonly kind: 'undecided'; readonly reason: () => string };

/**
 * Keys are searched in rounds, and each round retries the undecided keys with a higher work limit. These are the limits per key, in units of a few
 * hundred search steps. The first round is short so that every key gets an early turn, because a single non-linearizable key decides the verdict.
 */
const rounds = [40, 2000, Number.POSITIVE_INFINITY];

/**
 * Checks the independent parts of a history, usually one per key. One non-linearizable part decides the verdict. After such a part is found,
 * undecided parts get further rounds of search only if a time limit bounds the extra work.
 */
function judgeParts(
  parts: readonly ObjectCalls[],
  budget: Budget,
  sideBySide: LinearizabilityOptions['sideBySide'],
): readonly Judged[] {
  const judged: Judged[] = [];
  let listed = 0;
  // Checks one part of the history. A violation is explained immediately, before searches on other parts can exhaust the time budget.
  const judgedOf = (part: ObjectCalls, looks: number, problem = part.problem): Judged => {
    const result = decide(problem, withLooks(budget, looks));
    switch (result.kind) {
      case 'linearizable': {
        const recorded = inRecordedOrder(part);
        const isKept = recorded === null || linearizationFault(recorded, result.order, budget) === null;
        return isKept ? result : judgedOf(part, looks, recorded);
      }
      case 'not-linearizable': {
        const isListed = listed++ < listedKeys;
        return {
          kind: 'broken',
          anomaly: isListed ? anomalyOf(part, witnessOf({ ...part, problem }, result, budget)) : null,
        };
      }
      case 'gave-up': {
        const exhausted = exhaustedInWords(result.reason, budget);
        return { kind: 'undecided', reason: () => `${exhausted}: ${searchProgress(part, result.explained)}` };
      }
    }
  };
  let open = [...parts.entries()];
  for (const [round, most] of rounds.entries()) {
    const looks = open.length < 2 ? Number.POSITIVE_INFINITY : most;
    const results =
      round === 0 || open.length < 2 || sideBySide === undefined
        ? open.map(([, part]) => judgedOf(part, looks))
        : sideBySide(
            open.map(([, part]) => historyOf(part)),
            looks,
          ).map(byResult);
    for (const [at, [place]] of open.entries()) judged[place] = results[at] as Judged;
    open = open.filter(([place]) => judged[place]?.kind === 'undecided');
    const isDecided = budget.timeMs === undefined && judged.some(({ kind }) => kind === 'broken');
    if (open.length === 0 || isDecided || looks === Number.POSITIVE_INFINITY) break;
  }
  return judged;
}

function witnessOf(part: ObjectCalls, refutation: Refutation, budget: Budget): Witness {
  const contradiction = refutation.contradiction ?? twoHolders(part);
  return findWitness(part.problem, contradiction ? { ...refutation, contradiction } : refutation, budget);
}

/** Converts the result of a separately checked part into a verdict. */
function byResult({ valid, reason, anomalies: [anomaly] }: CheckerResult): Judged {
  if (anomaly !== undefined) return { kind: 'broken', anomaly };
  return valid === true ? { kind: 'linearizable' } : { kind: 'undecided', reason: () => reason };
}

/** Returns a part's operations in history order. */
function historyOf({ pairs, failed }: ObjectCalls): readonly Operation[] {
  const operations = [...pairs, ...failed].flatMap(({ invocation, completion }) =>
    completion === null ? [invocation] : [invocation, completion],
  );
  return operations.sort((a, b) => a.index - b.index);
}

/** A model with its state and action types erased. */
export interface AnyModel {
  readonly name: string;
  readonly aliases: readonly string[];
  readonly summary: string;
  readonly functions: readonly string[];
  readonly semantics: Partial<Semantics>;
  /** Whether the names and values of all operations in a history fit this model. */
  suits(history: readonly Operation[]): boolean;
  readonly sequential: SequentialModel;
}

/** All built-in models. If several of them support every operation in a history, the first is chosen. */
export const models: readonly AnyModel[] = [
  anyModel(register),
  anyModel(casRegister),
  anyModel(keyValue),
  anyModel(kvAppend),
  anyModel(multiRegister),
  anyModel(mutex),
  anyModel(fifoQueue),
  anyModel(stack),
  anyModel(priorityQueue),
  anyModel(log),
  anyModel(counter),
  anyModel(set),
];

/** Returns the model with this name or alias. If there is none, throws a UsageError listing the known models. */
export function modelNamed(name: string): AnyModel {
  const model = models.find((candidate) => candidate.name === name || candidate.aliases.includes(name));
  if (model !== undefined) return model;
  const known = models.flatMap((candidate) => [candidate.name, ...candidate.aliases]);
  throw noSuchName('unknown-model', 'model', name, known);
}

/** Erases a model's state and action types. */
export function anyModel<State, Action>(model: SequentialModel<State, Action>): AnyModel {
  const { name, aliases = [], summary, functions, semantics = {} } = model;
  const isOurs = (operation: Operation): boolean =>
    operation.process === 'nemesis' || (functions.includes(operation.f) && model.suits?.(operation) !== false);
  const suits = (history: readonly Operation[]): boolean => history.every(isOurs);
  return { name, aliases, summary, functions, semantics, suits, sequential: model };
}
