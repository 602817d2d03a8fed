// Keeps an allowance for clock skew from hiding violations. The checker allows for skew by widening
// each call's interval, from its invocation to its completion. So a client's write and its own
// later read may come to overlap, and a stale read would pass. Overlapping intervals cannot express
// that the write came first, so this file wraps the sequential model in one that rejects the
// opposite order.

import type { ObjectCalls } from './calls.ts';
import type { Problem, SequentialModel } from './model.ts';

/**
 * An action (here, a call as the sequential model sees it, such as "write 3"), annotated with where
 * its call appears in the history as originally recorded, before any allowance for clock skew.
 * `begin` is the invocation's position, and `end` is the completion's. `clocks` names the process
 * and the node that recorded the call, each of which has a clock of its own. Positions are only
 * compared between calls that share one of these clocks.
 */
interface RecordedAction {
  readonly action: unknown;
  readonly begin: number;
  readonly end: number;
  readonly clocks: readonly string[];
}

interface RecordedState {
  readonly state: unknown;
  /**
   * For each process and node, the position of its latest invocation among the calls that have
   * taken effect so far. A call that completed before that position can no longer take effect.
   */
  readonly latest: ReadonlyMap<string, number>;
}

/**
 * Restores ordering constraints that were lost when call times were widened to allow for clock
 * skew. Skew does not affect calls recorded by the same process or node. If one such call completed
 * before another began, the returned `Problem` (the input of the search for a linearization)
 * requires them to take effect in that order. Returns null if the history makes no allowance for
 * skew, because no constraints were lost.
 */
export function withRecordedOrder({ pairs, problem: { model, initial, calls } }: ObjectCalls): Problem | null {
  if (pairs[0]?.invocation.recorded === undefined) {
    return null;
  }

  const recorded = calls.map((call, i) => {
    const { invocation, completion } = pairs[i]!;
    const { position: begin = 0, process, node } = invocation.recorded ?? {};
    const end = Number.isFinite(call.completed) ? completion?.recorded?.position : undefined;
    const clocks = node === undefined ? [`process ${process}`] : [`process ${process}`, `node ${node}`];
    return { ...call, action: { action: call.action, begin, end: end ?? Number.POSITIVE_INFINITY, clocks } };
  });

  return {
    model: enforceRecordedOrder(model) as SequentialModel,
    initial: { state: initial, latest: new Map() },
    calls: recorded,
  };
}

/**
 * Wraps a model so that it also enforces the order in which each process and node recorded its own
 * calls. If one of them recorded that call A completed before call B began, the wrapper rejects A
 * once B has taken effect.
 */
function enforceRecordedOrder(model: SequentialModel): SequentialModel<RecordedState, RecordedAction> {
  const { name, summary, functions, rulesOut } = model;
  return {
    name,
    summary,
    functions,
    initial: (semantics) => ({ state: model.initial(semantics), latest: new Map() }),
    // This is never called, because `withRecordedOrder` wraps actions that are already parsed.
    action: () => null,
    step: ({ state, latest }, { action, begin, end, clocks }) => {
      if (clocks.some((clock) => end < (latest.get(clock) ?? 0))) {
        return [];
      }

      const next = new Map(latest);
      for (const clock of clocks) {
        next.set(clock, Math.max(begin, latest.get(clock) ?? 0));
      }
      return model.step(state, action).map((nextState) => ({ state: nextState, latest: next }));
    },
    stateKey: ({ state, latest }) => `${JSON.stringify([...latest].sort())} ${model.stateKey(state)}`,
    actionKey: ({ action, begin }) => `${begin} ${model.actionKey(action)}`,
    // Every action counts as an update, because even a read changes `latest`.
    effect: () => 'update',
    ...(rulesOut && { rulesOut: ({ state }, { action }) => rulesOut(state, action) }),
    withoutResult: (recorded) => {
      const action = model.withoutResult(recorded.action);
      return action === null ? null : { ...recorded, action };
    },
    describeState: ({ state }) => model.describeState(state),
    describe: ({ action }) => model.describe(action),
  };
}
