import { UsageError } from '../../base/errors.ts';
import { entryOf } from '../../base/multimap.ts';
import { type Operation, type Pair, pairOperations, RefusedOperation } from '../../history/operation.ts';
import { checkCall } from '../vocabulary.ts';
import {
  BadOperation,
  type Call,
  initialAt,
  type Look,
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

export interface Parts {
  readonly parts: readonly ObjectCalls[];
  /** The number of client operations, including those that the search ignores, such as reads that never returned. */
  readonly operations: number;
  /** The number of operations that definitely took effect. */
  readonly required: number;
}

const operationsBetweenLooks = 4096;

/**
 * Splits a history into one part per key. The parts can be checked independently because linearizability is a local property (Herlihy and Wing 1990).
 * Throws a `bad-history` UsageError if the model rejects an operation. The `look` callback runs every few thousand operations and may throw to abort.
 */
export function partsOf(
  history: readonly Operation[],
  model: SequentialModel,
  semantics: Semantics,
  look: Look = () => {},
): Parts {
  const pairs = pairOperations(history);
  const byKey = new Map<string | number | undefined, Group>();
  let operations = 0;
  let required = 0;
  for (const pair of model.asMeant?.(pairs) ?? pairs) {
    const { process, key } = pair.invocation;
    if (process === 'nemesis') continue;
    if (operations++ % operationsBetweenLooks === 0) look();
    const group = entryOf(byKey, key, () => ({ pairs: [], calls: [], failed: [] }));
    const action = actionOf(pair, model, semantics);
    if (action === null && pair.completion?.type === 'fail') group.failed.push(pair);
    if (action === null) continue;
    const call = callOf(pair, action, model);
    if (call.required) required++;
    group.pairs.push(pair);
    group.calls.push(call);
  }
  const parts = [...byKey].flatMap(([key, all]) => {
    const initial = initialOf(model, { ...semantics, initial: initialAt(semantics.initial, key) });
    return partitioned(all, model).map(({ pairs, calls, failed }) => ({
      key,
      pairs,
      failed,
      problem: { model, initial, calls },
    }));
  });
  return { parts, operations, required };
}

/** Client operations and the corresponding calls for the search, both in history order. */
interface Group {
  readonly pairs: Pair[];
  readonly calls: Call[];
  readonly failed: Pair[];
}

/** Splits the calls on one key into groups that can be checked independently, if the model allows it. */
function partitioned(all: Group, model: SequentialModel): readonly Group[] {
  const nameOf = model.partition?.(all.pairs) ?? null;
  if (nameOf === null || all.pairs.length === 0) return [all];
  const byName = new Map<string, Group>();
  for (const [place, pair] of all.pairs.entries()) {
    const name = nameOf(pair);
    const group = entryOf(byName, name, () => ({ pairs: [], calls: [], failed: all.failed }));
    group.pairs.push(pair);
    group.calls.push(all.calls[place] as Call);
  }
  return [...byName.values()];
}

function callOf({ invocation, completion }: Pair, action: unknown, model: SequentialModel): Call {
  const returned = completion?.type === 'ok' || completion?.type === 'fail';
  const ended = returned && model.tells?.(invocation, completion) !== false;
  const completed = ended ? completion.index : Number.POSITIVE_INFINITY;
  return { action, invoked: invocation.index, completed, required: ended };
}

function actionOf(pair: Pair, model: SequentialModel, semantics: Semantics): unknown {
  const { invocation } = pair;
  checkCall(pair, { name: model.name, functions: model.functions, needsInvocations: true });
  try {
    return model.action(pair, semantics);
  } catch (thrown) {
    if (!(thrown instanceof BadOperation)) throw thrown;
    const remedy = `Correct the operation, or judge the history by another model than ${model.name}.`;
    throw new RefusedOperation(invocation, thrown.message, remedy);
  }
}

function initialOf(model: SequentialModel, semantics: Semantics): unknown {
  try {
    return model.initial(semantics);
  } catch (thrown) {
    if (!(thrown instanceof BadOperation)) throw thrown;
    throw new UsageError('bad-option', `${model.name}: ${thrown.message}`, { remedy: 'Give another --initial.' });
  }
}
