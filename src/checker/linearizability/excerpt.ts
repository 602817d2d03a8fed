// Derives the problems that decide an excerpt, whose terms `../partial.ts` defines. The excerpt is
// valid if `withOrphans` is linearizable, and invalid if `amidUnseenCalls` is not.

import { type Operation, orphansOf } from '../../history/operation.ts';
import type { ObjectCalls } from './calls.ts';
import { type Call, type CallRef, InvalidOpError, type Semantics, type SequentialModel } from './model.ts';

/**
 * Lets each part start in any state, and lets its orphans take effect until they complete. An
 * orphan's argument is taken from its completion, which need not repeat it. That may miss an
 * explanation, so these problems cannot prove a violation.
 */
export function withOrphans(
  parts: readonly ObjectCalls[],
  history: readonly Operation[],
  semantics: Semantics,
): ObjectCalls[] {
  // The search knows no time before 0. An orphan that completes then is part of the initial state.
  const allOrphans = orphansOf(history).filter(({ index }) => index > 0);
  return parts.map((part) => {
    const { model, calls } = part.problem;
    const orphans = allOrphans
      .filter(({ key }) => key === part.key)
      .flatMap((completion) => {
        const action = orphanAction(completion, model, semantics);
        const call: Call = { action, invoked: 0, completed: completion.index, required: false };
        return action === null ? [] : [{ call, pair: { invocation: completion, completion } }];
      });
    return {
      ...part,
      pairs: [...orphans.map(({ pair }) => pair), ...part.pairs],
      problem: { model, initial: model.anyState, calls: [...orphans.map(({ call }) => call), ...calls] },
    };
  });
}

/** Returns null if the orphan has no effect, or if its completion does not say what it did. */
function orphanAction(orphan: Operation, model: SequentialModel, semantics: Semantics): unknown {
  try {
    return model.functions.includes(orphan.f)
      ? model.action({ invocation: orphan, completion: null }, semantics)
      : null;
  } catch (error) {
    if (error instanceof InvalidOpError) {
      return null;
    }
    throw error;
  }
}

/**
 * Lets earlier calls take effect at any time. They can put most objects into any state, which
 * leaves only the calls whose result no state explains.
 */
export function amidUnseenCalls(parts: readonly ObjectCalls[]): ObjectCalls[] {
  return parts.map((part) => {
    const { model } = part.problem;
    if (model.amidUnseenCalls !== undefined) {
      return restrict(part, model.amidUnseenCalls, itemsOf(part));
    }
    const impossible = itemsOf(part).filter(({ call }) => model.step(model.anyState, call.action).length === 0);
    return restrict(part, model, impossible);
  });
}

function itemsOf({ problem }: ObjectCalls): CallRef[] {
  return problem.calls.map((call, id) => ({ id, call }));
}

function restrict(part: ObjectCalls, model: SequentialModel, items: readonly CallRef[]): ObjectCalls {
  return {
    ...part,
    pairs: items.map(({ id }) => part.pairs[id]!),
    problem: { model, initial: model.anyState, calls: items.map(({ call }) => call) },
  };
}
