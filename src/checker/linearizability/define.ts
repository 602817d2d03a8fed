import { UsageError } from '../../base/errors.ts';
import type { Pair } from '../../history/operation.ts';
import { type AnyModel, anyModel } from './check.ts';
import type { Semantics, SequentialModel } from './model.ts';
import { cutInTheMiddle, textOf } from './values.ts';

/** An operation that took effect, or that may have taken effect. */
export interface Done {
  readonly f: string;
  /** The value with which the operation was invoked. */
  readonly asked: unknown;
  /** The returned value. Undefined if the operation never returned, in which case any result is possible. */
  readonly found: unknown;
}

/** A user-defined model of an object: its initial state and the effect of each operation. */
export interface ModelDefinition<State> {
  readonly name: string;
  readonly summary?: string;
  readonly functions: readonly string[];
  /** The names of the read-only operations. Reads that never returned are ignored. */
  readonly reads?: readonly string[];
  readonly initial: State;
  /** Returns the next state, or undefined if the operation cannot have this result in `state`. Must not modify `state`. */
  step(state: State, done: Done): State | undefined;
  /** Returns the name of the partition of the state that an operation accesses. Each partition is checked separately. */
  partition?(f: string, asked: unknown): string;
  /** Returns a string that uniquely identifies a state. Defaults to the state's JSON with sorted keys. */
  stateKey?(state: State): string;
  describeState?(state: State): string;
}

/**
 * Creates a model from a definition. Failed operations are assumed to have no effect. If `step` turns out not to be a pure function, the check throws
 * a `bad-model` UsageError.
 */
export function defineModel<State>(definition: ModelDefinition<State>): AnyModel {
  const { name, summary = 'a model of your own', functions, reads = [], initial, partition } = definition;
  if (!Array.isArray(functions) || typeof definition.step !== 'function') {
    throw badModel(name, 'functions or step is missing', 'Give the names of its operations, with the effect of each.');
  }
  const stateKey = definition.stateKey ?? textOf;
  const unknown = reads.find((f) => !functions.includes(f));
  if (unknown !== undefined) {
    throw badModel(name, `reads names ${JSON.stringify(unknown)}, which functions does not`, 'Name it in both.');
  }
  const step = checkedStep(definition, stateKey, new Set(reads));
  const model: SequentialModel<State, Done> = {
    name,
    summary,
    functions,
    initial: ({ initial: given }: Semantics) => (given === undefined ? initial : (given as State)),
    action: ({ invocation, completion }: Pair) => {
      if (completion?.type === 'fail') return null;
      const found = completion?.type === 'ok' ? (completion.value ?? null) : undefined;
      if (found === undefined && reads.includes(invocation.f)) return null;
      return { f: invocation.f, asked: invocation.value, found };
    },
    step: (state, done) => {
      const next = step(state, done);
      return next === undefined ? [] : [next];
    },
    ...(partition === undefined
      ? {}
      : {
          partition:
            () =>
            ({ invocation }: Pair) =>
              partition(invocation.f, invocation.value),
        }),
    stateKey,
    actionKey: ({ f, asked, found }) => `${f} ${textOf(asked)} ${found === undefined ? '' : textOf(found)}`,
    effect: ({ f }) => (reads.includes(f) ? 'observe' : 'update'),
    pending: (done) => (reads.includes(done.f) ? null : { ...done, found: undefined }),
    describeState: definition.describeState ?? ((state) => cutInTheMiddle(textOf(state))),
    describe: (done) => {
      const { f, found } = done;
      const outcome = found === undefined ? 'did something unknown' : `returned ${cutInTheMiddle(textOf(found))}`;
      return { name: f, outcome, brief: briefOf(done) };
    },
  };
  return anyModel(model);
}

function briefOf({ f, asked }: Done): string {
  return asked === null || asked === undefined ? f : `${f} of ${cutInTheMiddle(textOf(asked))}`;
}

/**
 * Wraps the user's `step` function with checks that it is pure. The search caches results, so the checks run only once for each combination of state
 * and operation.
 */
function checkedStep<State>(
  { name, step }: ModelDefinition<State>,
  stateKey: (state: State) => string,
  reads: ReadonlySet<string>,
): (state: State, done: Done) => State | undefined {
  return (state, done) => {
    const bad = (what: string, remedy: string): UsageError => badModel(name, `step ${what} (${briefOf(done)})`, remedy);
    const before = stateKey(state);
    const ask = (): State | undefined => {
      try {
        return step(state, done);
      } catch (thrown) {
        throw bad(
          `threw ${thrown} in the state ${cutInTheMiddle(before)}`,
          'Return undefined if an operation cannot have found that result; `found` is undefined if it never returned.',
        );
      }
    };
    const [next, again] = [ask(), ask()];
    if (stateKey(state) !== before) throw bad('changed the state that it was given', 'Return another state instead.');
    if (isAwaited(next)) throw bad('returned what must be awaited', 'Return the state itself.');
    const after = next === undefined ? undefined : stateKey(next);
    if (after !== (again === undefined ? undefined : stateKey(again))) {
      throw bad('returned two different states for the same', 'Let it depend on its arguments only.');
    }
    if (after !== undefined && after !== before && reads.has(done.f)) {
      throw bad('returned another state for one of reads', 'Name in reads only what changes nothing.');
    }
    return next;
  };
}

function isAwaited(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function';
}

function badModel(name: string, what: string, remedy: string): UsageError {
  return new UsageError('bad-model', `the model ${name}: ${what}`, { remedy });
}
