import type { Pair } from '../../history/operation.ts';
import type { ObjectCalls } from './calls.ts';
import type { Problem, SequentialModel } from './model.ts';

/**
 * An action, annotated with its call's positions in the recorded order. `begin` is the invocation's position, and `end` is the completion's. `clocks`
 * names the process and the node that recorded the call.
 */
interface RecordedAction {
  readonly action: unknown;
  readonly begin: number;
  readonly end: number;
  readonly clocks: readonly string[];
}

interface RecordedState {
  readonly state: unknown;
  /** For each process and node, the highest recorded invocation position among the calls that have taken effect. */
  readonly latest: ReadonlyMap<string, number>;
}

/**
 * Returns the problem with stricter ordering constraints. If a single process or node recorded that one call completed before another began, the
 * calls must take effect in that order. Returns null if clock skew is impossible, because the call times already imply those constraints.
 */
export function inRecordedOrder({ pairs, problem: { model, initial, calls } }: ObjectCalls): Problem | null {
  if (pairs[0]?.invocation.recorded === undefined) return null;
  const recorded = calls.map((call, at) => {
    const { invocation, completion } = pairs[at] as Pair;
    const { place: begin = 0, process, node } = invocation.recorded ?? {};
    const end = Number.isFinite(call.completed) ? completion?.recorded?.place : undefined;
    const clocks = [`process ${process}`, ...(node === undefined ? [] : [`node ${node}`])];
    return { ...call, action: { action: call.action, begin, end: end ?? Number.POSITIVE_INFINITY, clocks } };
  });
  return {
    model: keepingOrder(model) as SequentialModel,
    initial: { state: initial, latest: new Map() },
    calls: recorded,
  };
}

/**
 * Wraps a model so that it also enforces the recorded order. The wrapper rejects a call if another call that began after it completed has already
 * taken effect. Calls are compared using each process's and each node's own records.
 */
function keepingOrder(model: SequentialModel): SequentialModel<RecordedState, RecordedAction> {
  const { name, summary, functions } = model;
  return {
    ...{ name, summary, functions },
    initial: (semantics) => ({ state: model.initial(semantics), latest: new Map() }),
    action: () => null,
    step: ({ state, latest }, { action, begin, end, clocks }) => {
      if (clocks.some((clock) => end < (latest.get(clock) ?? 0))) return [];
      const next = new Map(latest);
      for (const clock of clocks) next.set(clock, Math.max(begin, latest.get(clock) ?? 0));
      return model.step(state, action).map((following) => ({ state: following, latest: next }));
    },
    stateKey: ({ state, latest }) => `${JSON.stringify([...latest].sort())} ${model.stateKey(state)}`,
    actionKey: ({ action, begin }) => `${begin} ${model.actionKey(action)}`,
    effect: () => 'update',
    pending: (recorded) => {
      const action = model.pending(recorded.action);
      return action === null ? null : { ...recorded, action };
    },
    describeState: ({ state }) => model.describeState(state),
    describe: ({ action }) => model.describe(action),
  };
}
