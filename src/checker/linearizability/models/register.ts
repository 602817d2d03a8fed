// The sequential models of a register, against which the linearizability checker tests a history.
// The action `cas` is a compare-and-set that succeeded, and `differs` is one that found a value
// other than `from`. A state is the register's value, encoded by `stringify`.

import { truncateMiddle } from '../../../base/format.ts';
import { stringify } from '../../../base/stringify.ts';
import type { Pair } from '../../../history/operation.ts';
import { requireClearCasResults, returnedFalse } from '../../boolean-results.ts';
import {
  type ActionText,
  type BudgetCheck,
  type Call,
  classifyCas,
  type Decision,
  InvalidOpError,
  type Problem,
  parseCas,
  type Reduction,
  type RegisterAction,
  readResult,
  type Semantics,
  type SequentialModel,
  type VersionRole,
} from '../model.ts';
import { decideRegister } from '../unique/register.ts';

// Two special register states. `anyState` means that the value is unknown. `unobserved` stands in
// for all values that are written but never read or compared. Neither string can collide with the
// encoding of a real value.
const anyState = '';
const unobserved = 'unobserved';

/** A register with read and write. */
export const register: SequentialModel<string, RegisterAction> = {
  name: 'register',
  summary: 'a value per key: read, write',
  functions: ['read', 'write'],
  initial: ({ initial = null }) => stringify(initial),
  action: registerAction,
  // A write that returns `false` is ambiguous, because some clients report a refusal that way.
  hasKnownResult: (invocation, completion) => invocation.f !== 'write' || !returnedFalse(invocation, completion),
  step,
  stateKey: (state) => state,
  actionKey,
  effect,
  versionRole,
  withoutResult: (action) => (action.f === 'write' || action.f === 'cas' ? action : null),
  transition,
  reduce,
  decide: (problem, checkBudget) =>
    (problem.initial === anyState ? decideFromAnyState : decideRegister)(problem, checkBudget),
  anyState,
  describeState: (state) => (state === anyState ? 'any value' : truncateMiddle(state)),
  describe,
};

/** A register with read, write and cas. The value of a cas is `[from, to]`. */
export const casRegister: SequentialModel<string, RegisterAction> = {
  ...register,
  name: 'cas-register',
  summary: 'a value per key: read, write, cas [from, to]',
  functions: ['read', 'write', 'cas'],
  preprocess: requireClearCasResults,
};

/**
 * Applies the fast path to the likeliest case: the register starts with the first value that is
 * read but not written, and each call that completed took effect. The caller verifies the result
 * against the problem itself, so a wrong guess costs only time.
 */
function decideFromAnyState(
  problem: Problem<string, RegisterAction>,
  checkBudget: BudgetCheck,
): Decision<RegisterAction> | null {
  const transitions = problem.calls.map(({ action }) => transition(action));
  const written = new Set(transitions.map(({ to }) => to));
  const initial = transitions.find(({ from }) => from !== null && !written.has(from))?.from ?? unobserved;
  const calls = problem.calls.map((call) => ({ ...call, required: Number.isFinite(call.completed) }));

  const decision = decideRegister({ ...problem, initial, calls }, checkBudget);
  if (decision?.kind !== 'contradiction') {
    return decision;
  }
  return { ...decision, items: decision.items.map(({ id }) => ({ id, call: problem.calls[id]! })) };
}

function registerAction(pair: Pair, semantics: Semantics): RegisterAction | null {
  const { invocation, completion } = pair;
  switch (invocation.f) {
    case 'read': {
      const value = readResult(pair, semantics);
      return value === undefined ? null : { f: 'read', value: stringify(value) };
    }
    case 'write':
      if (completion?.type === 'fail') {
        return null;
      }
      if (invocation.value === undefined) {
        throw new InvalidOpError('a write needs a value');
      }
      return { f: 'write', value: stringify(invocation.value) };
    default: {
      const [from, to] = parseCas(invocation);
      const f = classifyCas(pair, semantics);
      return f === null ? null : { f, from: stringify(from), to: stringify(to) };
    }
  }
}

/** Returns the state after an action, or no state if the action's result is impossible here. */
function step(state: string, action: RegisterAction): readonly string[] {
  switch (action.f) {
    case 'read':
      return state === action.value || state === anyState ? [action.value] : [];
    case 'write':
      return [action.value];
    case 'cas':
      return state === action.from || state === anyState ? [action.to] : [];
    case 'differs':
      return state === action.from ? [] : [state];
  }
}

function actionKey(action: RegisterAction): string {
  switch (action.f) {
    case 'read':
    case 'write':
      return `${action.f} ${action.value}`;
    case 'cas':
      return `cas ${action.from},${action.to}`;
    case 'differs':
      return `differs ${action.from}`;
  }
}

function effect(action: RegisterAction): 'observe' | 'overwrite' | 'update' {
  if (action.f === 'write') {
    return 'overwrite';
  }
  return action.f === 'cas' && action.from !== action.to ? 'update' : 'observe';
}

/**
 * Classifies an action for the check of version numbers, such as etcd's revisions. Writing null
 * counts as a `delete`, and reading null as a `miss`. The version of a failed cas is ignored.
 */
function versionRole(action: RegisterAction): VersionRole | undefined {
  if (action.f === 'differs') {
    return undefined;
  }
  const isAbsent = storedValue(action) === 'null';
  if (effect(action) === 'observe') {
    return isAbsent ? 'miss' : 'read';
  }
  return isAbsent ? 'delete' : 'write';
}

/**
 * Returns the value that an action requires (`from`, null if there is no single one), and the value
 * that it leaves behind (`to`, null if it changes nothing).
 */
function transition(action: RegisterAction): { readonly from: string | null; readonly to: string | null } {
  switch (action.f) {
    case 'read':
      return { from: action.value, to: null };
    case 'write':
      return { from: null, to: action.value };
    case 'cas':
      return { from: action.from, to: action.from === action.to ? null : action.to };
    case 'differs':
      return { from: null, to: null };
  }
}

/**
 * Simplifies a history by replacing all values that are never read or compared with one
 * placeholder. A write or cas with an unknown outcome is dropped if it would only store such a
 * value. Nothing is dropped in this way if any cas failed on a mismatch, because the stored value
 * could be what explains the mismatch.
 */
function reduce(calls: readonly Call<RegisterAction>[], initial: string): Reduction<string, RegisterAction> | null {
  // Drop the optional calls (those that may not have taken effect) that would change nothing.
  const actions = calls.map(({ action, required }) => (!required && effect(action) === 'observe' ? null : action));

  // Dropping a cas may leave the value that it expected unobserved, so repeat until nothing is
  // dropped.
  const hasFailedCas = calls.some(({ action }) => action.f === 'differs');
  let observed = observedValues(actions);
  while (!hasFailedCas && dropUnobservedWrites(calls, actions, observed)) {
    observed = observedValues(actions);
  }

  const canonicalize = (value: string): string => (value === anyState || observed.has(value) ? value : unobserved);
  const merged = actions.map((action) => (action === null ? null : mergeValues(action, canonicalize)));
  const isChanged =
    canonicalize(initial) !== initial || merged.some((action, index) => action !== calls[index]!.action);
  return isChanged ? { initial: canonicalize(initial), actions: merged } : null;
}

/**
 * Drops each optional call that stores a value outside `observed`, by setting its entry in
 * `actions` to null. Returns whether any call was dropped.
 */
function dropUnobservedWrites(
  calls: readonly Call<RegisterAction>[],
  actions: (RegisterAction | null)[],
  observed: ReadonlySet<string>,
): boolean {
  let hasDropped = false;
  for (let index = 0; index < actions.length; index++) {
    const action = actions[index];
    if (action && !calls[index]!.required && !observed.has(storedValue(action))) {
      actions[index] = null;
      hasDropped = true;
    }
  }
  return hasDropped;
}

function observedValues(actions: readonly (RegisterAction | null)[]): ReadonlySet<string> {
  const observed = new Set<string>();
  for (const action of actions) {
    if (action !== null && action.f !== 'write') {
      observed.add(expectedValue(action));
    }
  }
  return observed;
}

function expectedValue(action: Exclude<RegisterAction, { f: 'write' }>): string {
  return action.f === 'read' ? action.value : action.from;
}

function storedValue(action: RegisterAction): string {
  return action.f === 'cas' || action.f === 'differs' ? action.to : action.value;
}

function mergeValues(action: RegisterAction, canonicalize: (value: string) => string): RegisterAction {
  if (action.f === 'write' && canonicalize(action.value) !== action.value) {
    return { f: 'write', value: unobserved };
  }
  if (action.f === 'cas' && canonicalize(action.to) !== action.to) {
    return { ...action, to: unobserved };
  }
  return action;
}

function describe(action: RegisterAction): ActionText {
  switch (action.f) {
    case 'read':
    case 'write': {
      const value = truncateMiddle(action.value);
      const outcome = action.f === 'read' ? `returned ${value}` : `wrote ${value}`;
      return { name: action.f, outcome, brief: `${action.f} of ${value}` };
    }
    case 'cas':
    case 'differs': {
      const from = truncateMiddle(action.from);
      const to = truncateMiddle(action.to);
      if (action.f === 'differs') {
        return { name: 'cas', outcome: `found a value other than ${from}`, brief: `failed cas from ${from} to ${to}` };
      }
      return { name: 'cas', outcome: `changed ${from} to ${to}`, brief: `cas from ${from} to ${to}` };
    }
  }
}
