import { UsageError } from '../../base/errors.ts';
import { truncateMiddle } from '../../base/format.ts';
import { stringify } from '../../base/stringify.ts';
import { recordOf } from '../../base/value-checks.ts';
import type { Pair } from '../../history/operation.ts';
import type { Semantics, SequentialModel } from './model.ts';

/** An operation that took effect, or that may have taken effect. */
export interface ModelOperation {
  readonly f: string;
  /** The value with which the operation was invoked. */
  readonly input: unknown;
  /**
   * The returned value. Undefined if the operation never returned, in which case any result is
   * possible.
   */
  readonly output: unknown;
}

/** A user-defined model of an object: its initial state and the effect of each operation. */
export interface ModelDefinition<State> {
  readonly name: string;
  readonly summary?: string;
  readonly functions: readonly string[];
  /** The names of the read-only operations. Reads that never returned are ignored. */
  readonly reads?: readonly string[];
  readonly initial: State;
  /**
   * Returns the next state, or undefined if the operation cannot have this result in `state`. Must
   * not modify `state`.
   */
  step(state: State, operation: ModelOperation): State | undefined;
  /**
   * Returns the name of the partition of the state that an operation accesses. Each partition is
   * checked separately.
   */
  partition?(f: string, input: unknown): string;
  /**
   * Returns a string that uniquely identifies a state. Defaults to the state's JSON with sorted
   * keys.
   */
  stateKey?(state: State): string;
  describeState?(state: State): string;
}

/**
 * Creates a model from a definition. Failed operations are assumed to have no effect. If `step`
 * turns out not to be a pure function, the check throws a `bad-model` UsageError.
 */
export function defineModel<State>(definition: ModelDefinition<State>): SequentialModel<State, ModelOperation> {
  const { name, summary = 'a user-defined model', functions, reads = [], initial, partition } = definition;
  if (!Array.isArray(functions) || typeof definition.step !== 'function') {
    throw modelError(name, '"functions" or "step" is missing', 'Add both fields to the model.');
  }
  const unknownRead = reads.find((f) => !functions.includes(f));
  if (unknownRead !== undefined) {
    throw modelError(name, `${JSON.stringify(unknownRead)} is in "reads" but not in "functions"`, 'Add it there.');
  }

  const stateKey = definition.stateKey ?? stringify;
  const step = checkedStep(definition, stateKey, new Set(reads));
  return {
    name,
    summary,
    functions,
    initial: ({ initial: override }: Semantics) => (override === undefined ? initial : (override as State)),
    action: ({ invocation, completion }: Pair) => {
      if (completion?.type === 'fail') {
        return null;
      }
      // Undefined means "never returned", so a call that returned nothing gets null.
      const output = completion?.type === 'ok' ? (completion.value ?? null) : undefined;
      if (output === undefined && reads.includes(invocation.f)) {
        return null;
      }
      return { f: invocation.f, input: invocation.value, output };
    },
    step: (state, operation) => {
      const next = step(state, operation);
      return next === undefined ? [] : [next];
    },
    partition: () => (partition ? ({ invocation }) => partition(invocation.f, invocation.value) : null),
    stateKey,
    actionKey: ({ f, input, output }) => `${f} ${stringify(input)} ${output === undefined ? '' : stringify(output)}`,
    effect: ({ f }) => (reads.includes(f) ? 'observe' : 'update'),
    withoutResult: (operation) => (reads.includes(operation.f) ? null : { ...operation, output: undefined }),
    describeState: definition.describeState ?? ((state) => truncateMiddle(stringify(state))),
    describe: (operation) => {
      const { f, output } = operation;
      const outcome = output === undefined ? 'had an unknown result' : `returned ${truncateMiddle(stringify(output))}`;
      return { name: f, outcome, brief: summarize(operation) };
    },
  };
}

function summarize({ f, input }: ModelOperation): string {
  return input === null || input === undefined ? f : `${f} of ${truncateMiddle(stringify(input))}`;
}

/**
 * Wraps the user's `step` function with checks that it is pure. The search caches results, so the
 * checks run only once for each combination of state and operation.
 */
function checkedStep<State>(
  { name, step }: ModelDefinition<State>,
  stateKey: (state: State) => string,
  reads: ReadonlySet<string>,
): (state: State, operation: ModelOperation) => State | undefined {
  return (state, operation) => {
    const stepError = (problem: string, remedy: string): UsageError =>
      modelError(name, `step ${problem} (${summarize(operation)})`, remedy);
    const before = stateKey(state);
    const runStep = (): State | undefined => {
      try {
        return step(state, operation);
      } catch (error) {
        throw stepError(
          `threw ${error} in state ${truncateMiddle(before)}`,
          'Return undefined to reject an operation; `output` is undefined if the operation never returned.',
        );
      }
    };

    // Run the step twice, to compare the results.
    const next = runStep();
    const repeated = runStep();
    if (stateKey(state) !== before) {
      throw stepError('mutated its state argument', 'Return a new state instead.');
    }
    if (typeof recordOf(next)['then'] === 'function') {
      throw stepError('returned a promise', 'Make step synchronous.');
    }

    const after = next === undefined ? undefined : stateKey(next);
    const afterRepeat = repeated === undefined ? undefined : stateKey(repeated);
    if (after !== afterRepeat) {
      throw stepError('is not deterministic', 'Make it depend only on its arguments.');
    }
    if (after !== undefined && after !== before && reads.has(operation.f)) {
      throw stepError('changed the state in a read', 'List only read-only operations in "reads".');
    }
    return next;
  };
}

function modelError(name: string, problem: string, remedy: string): UsageError {
  return new UsageError('bad-model', `model ${name}: ${problem}`, { remedy });
}
