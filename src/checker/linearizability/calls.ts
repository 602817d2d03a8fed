// Prepares a history for the linearizability search. Each invocation is paired with its completion,
// and the model translates the pair into a call. The calls are then grouped by object, such as a
// register.

import { UsageError } from '../../base/errors.ts';
import { stringify } from '../../base/stringify.ts';
import { type Operation, type Pair, pairOperations, RejectedOperationError } from '../../history/operation.ts';
import { checkCall } from '../vocabulary.ts';
import {
  type BudgetCheck,
  type Call,
  defaultSemantics,
  InvalidOpError,
  initialAt,
  type Problem,
  type Semantics,
  type SequentialModel,
} from './model.ts';

/** The calls on one object, together with the history operations they were derived from. */
export interface ObjectCalls {
  /** The object's key, or undefined if the operations have no keys. */
  readonly key: string | number | undefined;
  readonly problem: Problem;
  /** The invocation and completion of each call. */
  readonly pairs: readonly Pair[];
  /** Calls that definitely had no effect. */
  readonly failed: readonly Pair[];
}

export interface Partitions {
  readonly parts: readonly ObjectCalls[];
  /**
   * The number of client operations, including those that the search ignores, such as reads that
   * never returned.
   */
  readonly operations: number;
  /** The number of operations that definitely took effect. */
  readonly required: number;
  /** The rules under which some result was ignored, although a run would check it. */
  readonly ignoredBy: ReadonlySet<ResultRule>;
}

/**
 * The fields of `Semantics` that say what a result means, and the completions that they concern.
 */
const resultRules = [
  ['nilRead', 'ok'],
  ['failedCas', 'fail'],
] as const;
export type ResultRule = (typeof resultRules)[number][0];

/** The number of operations between two checks of the checker's time and memory limits. */
const budgetCheckInterval = 4096;

/**
 * Partitions a history into *parts*. It groups the calls by key, and each group becomes one part,
 * or several if the model can split it further. The parts can be checked independently because
 * linearizability is a local property (Herlihy and Wing 1990). Throws a `bad-history` UsageError if
 * the model rejects an operation. `semantics` gives the initial value, and the meaning of a nil
 * read or a failed cas. `checkBudget` runs every few thousand operations and may throw.
 */
export function partitionHistory(
  history: readonly Operation[],
  model: SequentialModel,
  semantics: Semantics,
  checkBudget: BudgetCheck = () => {},
): Partitions {
  const pairs = pairOperations(history);
  const byKey = new Map<string | number | undefined, Group>();
  let operations = 0;
  let required = 0;
  const ignoredBy = new Set<ResultRule>();
  const lenientRules = resultRules
    .filter(([rule]) => semantics[rule] !== defaultSemantics[rule])
    .map(([rule, type]) => ({ rule, type, strict: { ...semantics, [rule]: defaultSemantics[rule] } }));

  for (const pair of model.preprocess?.(pairs) ?? pairs) {
    const { process, key } = pair.invocation;
    if (process === 'nemesis') {
      continue;
    }
    if (operations % budgetCheckInterval === 0) {
      checkBudget();
    }
    operations++;

    const group = byKey.getOrInsertComputed(key, () => ({ pairs: [], calls: [], failed: [] }));
    const action = toAction(pair, model, semantics);
    for (const { rule, type, strict } of lenientRules) {
      // A failure that has an action is checked under every rule.
      const mayBeIgnored = pair.completion?.type === type && (type === 'ok' || action === null);
      if (mayBeIgnored && !ignoredBy.has(rule) && !hasAction(pair, action, model, strict)) {
        ignoredBy.add(rule);
      }
    }
    if (action === null) {
      if (pair.completion?.type === 'fail') {
        group.failed.push(pair);
      }
      continue;
    }

    const call = toCall(pair, action, model);
    if (call.required) {
      required++;
    }
    group.pairs.push(pair);
    group.calls.push(call);
  }

  const parts = [...byKey].flatMap(([key, keyGroup]) => {
    const initial = initialState(model, { ...semantics, initial: initialAt(semantics.initial, key) });
    return partitionGroup(keyGroup, model).map(({ pairs, calls, failed }) => ({
      key,
      pairs,
      failed,
      problem: { model, initial, calls },
    }));
  });
  return { parts, operations, required, ignoredBy };
}

/** Whether an operation has the same action under other semantics, which may also reject it. */
function hasAction(pair: Pair, action: unknown, model: SequentialModel, semantics: Semantics): boolean {
  try {
    return stringify(model.action(pair, semantics)) === stringify(action);
  } catch (error) {
    if (error instanceof InvalidOpError) {
      return false;
    }
    throw error;
  }
}

/** Client operations and the corresponding calls for the search, both in history order. */
interface Group {
  readonly pairs: Pair[];
  readonly calls: Call[];
  readonly failed: Pair[];
}

/**
 * Splits the calls on one key into groups that can be checked independently, if the model allows
 * it.
 */
function partitionGroup(keyGroup: Group, model: SequentialModel): readonly Group[] {
  const partitionKey = model.partition?.(keyGroup.pairs) ?? null;
  if (partitionKey === null || keyGroup.pairs.length === 0) {
    return [keyGroup];
  }

  const byName = new Map<string, Group>();
  for (const [index, pair] of keyGroup.pairs.entries()) {
    const name = partitionKey(pair);
    const group = byName.getOrInsertComputed(name, () => ({ pairs: [], calls: [], failed: keyGroup.failed }));
    group.pairs.push(pair);
    group.calls.push(keyGroup.calls[index]!);
  }
  return [...byName.values()];
}

/**
 * A call with a known result is `required`: every linearization must include it. Any other call may
 * take effect at any time after its invocation, or never.
 */
function toCall({ invocation, completion }: Pair, action: unknown, model: SequentialModel): Call {
  const returned = completion?.type === 'ok' || completion?.type === 'fail';
  const hasResult = returned && model.hasKnownResult?.(invocation, completion) !== false;
  const completed = hasResult ? completion.index : Number.POSITIVE_INFINITY;
  return { action, invoked: invocation.index, completed, required: hasResult };
}

/**
 * Validates an operation, and returns its *action*: the model's own representation of what the
 * operation does. Returns null if the search can ignore the operation.
 */
function toAction(pair: Pair, model: SequentialModel, semantics: Semantics): unknown {
  const { invocation } = pair;
  const { name, functions } = model;
  checkCall(pair, { name, functions, needsInvocations: true, checksVersions: model.versionRole !== undefined });
  try {
    return model.action(pair, semantics);
  } catch (error) {
    if (!(error instanceof InvalidOpError)) {
      throw error;
    }
    const remedy = `Fix the operation, or use a model other than ${model.name}.`;
    throw new RejectedOperationError(invocation, error.message, remedy);
  }
}

function initialState(model: SequentialModel, semantics: Semantics): unknown {
  try {
    return model.initial(semantics);
  } catch (error) {
    if (!(error instanceof InvalidOpError)) {
      throw error;
    }
    throw new UsageError('bad-option', `${model.name}: ${error.message}`, { remedy: 'Fix the --initial value.' });
  }
}
