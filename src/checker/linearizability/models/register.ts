import type { Operation, Pair } from '../../../history/operation.ts';
import {
  BadOperation,
  type Call,
  type Description,
  effectOfCas,
  isDoubtful,
  type Look,
  type Problem,
  type Reduced,
  type RegisterAction,
  type Semantics,
  type SequentialModel,
} from '../model.ts';
import { decideRegister } from '../unique/register.ts';
import { cutInTheMiddle, textOf } from '../values.ts';

// Two special register states. `anything` means that the value is unknown. `unobserved` stands in for all values that are written but never read or
// compared. Neither string can collide with the encoding of a real value.
const anything = '';
const unobserved = 'unobserved';

const operations = {
  initial: ({ initial = null }: Semantics) => textOf(initial),
  action: registerAction,
  tells: (invocation: Operation, completion: Operation) =>
    invocation.f !== 'write' || !isDoubtful(invocation, completion),
  step,
  stateKey: (state: string) => state,
  actionKey,
  effect,
  pending: (action: RegisterAction) => (action.f === 'write' || action.f === 'cas' ? action : null),
  ends,
  reduce,
  decide: (problem: Problem<string, RegisterAction>, look?: Look) =>
    problem.initial === anything ? null : decideRegister(problem, look),
  anything,
  describeState: (state: string) => (state === anything ? 'any value' : cutInTheMiddle(state)),
  describe,
};

/** A register with read and write. */
export const register: SequentialModel<string, RegisterAction> = {
  name: 'register',
  summary: 'a value with read and write, by key',
  functions: ['read', 'write'],
  ...operations,
};

/** A register with read, write and cas. The value of a cas is `[from, to]`. */
export const casRegister: SequentialModel<string, RegisterAction> = {
  name: 'cas-register',
  summary: 'a value with read, write and cas (its value is [from, to]), by key',
  functions: ['read', 'write', 'cas'],
  ...operations,
};

function registerAction(pair: Pair, semantics: Semantics): RegisterAction | null {
  const { invocation, completion } = pair;
  const outcome = completion?.type ?? 'info';
  switch (invocation.f) {
    case 'read': {
      if (outcome !== 'ok') return null;
      const value = completion?.value ?? null;
      return value === null && semantics.nilRead === 'unknown' ? null : { f: 'read', value: textOf(value) };
    }
    case 'write':
      if (outcome === 'fail') return null;
      if (invocation.value === undefined) throw new BadOperation('a write needs a value');
      return { f: 'write', value: textOf(invocation.value) };
    default: {
      const { value } = invocation;
      if (!Array.isArray(value) || value.length !== 2) throw new BadOperation('the value of a cas must be [from, to]');
      const [from, to] = [textOf(value[0]), textOf(value[1])];
      const f = effectOfCas(pair, semantics);
      return f === null ? null : { f, from, to };
    }
  }
}

function step(state: string, action: RegisterAction): readonly string[] {
  switch (action.f) {
    case 'read':
      return state === action.value || state === anything ? [action.value] : [];
    case 'write':
      return [action.value];
    case 'cas':
      return state === action.from || state === anything ? [action.to] : [];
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
  switch (action.f) {
    case 'read':
    case 'differs':
      return 'observe';
    case 'write':
      return 'overwrite';
    case 'cas':
      return action.from === action.to ? 'observe' : 'update';
  }
}

function ends(action: RegisterAction): { readonly from: string | null; readonly to: string | null } {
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
 * Simplifies a history by replacing all values that are never read or compared with one placeholder. A write or cas with an unknown outcome is
 * dropped if it would only store such a value. Nothing is dropped in this way if any cas failed on a mismatch, because the stored value could be what
 * explains the mismatch.
 */
function reduce(calls: readonly Call<RegisterAction>[], initial: string): Reduced<string, RegisterAction> | null {
  const actions: (RegisterAction | null)[] = [];
  let anyDiffers = false;
  let anyMayHave = false;
  for (const { action, required } of calls) {
    if (action.f === 'differs') anyDiffers = true;
    if (!required) anyMayHave = true;
    actions.push(!required && effect(action) === 'observe' ? null : action);
  }
  let observed = observedIn(actions);
  for (let settled = anyDiffers || !anyMayHave; !settled; ) {
    settled = true;
    for (let place = 0; place < actions.length; place++) {
      const action = actions[place];
      if (action === null || action === undefined || calls[place]?.required !== false) continue;
      if (result(action) === anything || observed.has(result(action))) continue;
      actions[place] = null;
      settled = false;
    }
    if (!settled) observed = observedIn(actions);
  }
  const merged = (value: string): string => (value === anything || observed.has(value) ? value : unobserved);
  let changed = merged(initial) !== initial;
  for (let place = 0; place < actions.length; place++) {
    const action = actions[place];
    if (action) actions[place] = mergeValues(action, merged);
    if (actions[place] !== calls[place]?.action) changed = true;
  }
  return changed ? { initial: merged(initial), actions } : null;
}

function observedIn(actions: readonly (RegisterAction | null)[]): ReadonlySet<string> {
  const observed = new Set<string>();
  for (const action of actions) if (action !== null && action.f !== 'write') observed.add(lookedFor(action));
  return observed;
}

function lookedFor(action: Exclude<RegisterAction, { f: 'write' }>): string {
  return action.f === 'read' ? action.value : action.from;
}

function result(action: RegisterAction): string {
  return action.f === 'cas' || action.f === 'differs' ? action.to : action.value;
}

function mergeValues(action: RegisterAction, merged: (value: string) => string): RegisterAction {
  switch (action.f) {
    case 'write':
      return merged(action.value) === action.value ? action : { f: 'write', value: unobserved };
    case 'cas':
      return merged(action.to) === action.to ? action : { f: 'cas', from: action.from, to: unobserved };
    case 'read':
    case 'differs':
      return action;
  }
}

function describe(action: RegisterAction): Description {
  switch (action.f) {
    case 'read':
    case 'write': {
      const value = cutInTheMiddle(action.value);
      const outcome = action.f === 'read' ? `returned ${value}` : `wrote ${value}`;
      return { name: action.f, outcome, brief: `${action.f} of ${value}` };
    }
    case 'cas':
    case 'differs': {
      const [from, to] = [cutInTheMiddle(action.from), cutInTheMiddle(action.to)];
      if (action.f === 'differs') {
        return { name: 'cas', outcome: `found another value than ${from}`, brief: `failed cas from ${from} to ${to}` };
      }
      return { name: 'cas', outcome: `changed ${from} to ${to}`, brief: `cas from ${from} to ${to}` };
    }
  }
}
