import { truncateMiddle } from '../../../base/format.ts';
import { stringify } from '../../../base/stringify.ts';
import { isRecord } from '../../../base/value-checks.ts';
import type { Pair } from '../../../history/operation.ts';
import { InvalidOpError, type Semantics, type SequentialModel } from '../model.ts';

/**
 * A transaction's reads and writes, in order. Register names and values are strings produced by
 * `stringify`.
 */
export type MultiRegisterAction = readonly {
  readonly f: 'read' | 'write';
  readonly register: string;
  readonly value: string;
}[];

/**
 * The values of all registers. `known` maps register names to values. Any register not in that map
 * has the value `defaultValue`, which is null if the value is unknown.
 */
interface MultiRegisterState {
  readonly defaultValue: string | null;
  readonly known: ReadonlyMap<string, string>;
}

/**
 * Several registers that a transaction reads and writes atomically, such as
 * `[["read","x",1],["write","y",2]]`.
 */
export const multiRegister: SequentialModel<MultiRegisterState, MultiRegisterAction> = {
  name: 'multi-register',
  summary: 'several registers: txn reads and writes them atomically; each initially 0',
  functions: ['txn'],
  initial: initialState,
  action: multiRegisterAction,
  step,
  stateKey: ({ defaultValue, known }) => `${defaultValue} ${[...known].sort().flat().join(' ')}`,
  actionKey: (action) => action.map(({ f, register, value }) => `${f} ${register} ${value}`).join(' '),
  effect: (action) => {
    if (action.every(({ f }) => f === 'read')) {
      return 'observe';
    }
    // A blind action writes without reading, so it is legal in any state.
    return action.every(({ f }) => f === 'write') ? 'blind' : 'update';
  },
  withoutResult: (action) => {
    const writes = action.filter(({ f }) => f === 'write');
    return writes.length === 0 ? null : writes;
  },
  anyState: { defaultValue: null, known: new Map() },
  describeState: ({ defaultValue, known }) => {
    const stored = [...known].sort().map(([register, value]) => `${unquote(register)}=${value}`);
    return stored.length === 0 ? `every register ${defaultValue ?? 'unknown'}` : truncateMiddle(stored.join(' '), 120);
  },
  describe: (action) => {
    const mops = action.map(({ f, register, value }) => `${f} ${unquote(register)}=${value}`).join(', ');
    const brief = truncateMiddle(mops, 120);
    return { name: 'txn', outcome: `executed ${brief}`, brief: `txn (${brief})` };
  },
};

function initialState({ initial = 0 }: Semantics): MultiRegisterState {
  if (!isRecord(initial)) {
    return { defaultValue: stringify(initial), known: new Map() };
  }

  const defaultValue = '0';
  const known = new Map<string, string>();
  for (const [name, value] of Object.entries(initial)) {
    // JavaScript object keys are always strings, but register names in a history are usually
    // numbers. A key that consists only of digits is therefore treated as a number.
    const register = /^\d+$/.test(name) ? name : stringify(name);
    if (stringify(value) !== defaultValue) {
      known.set(register, stringify(value));
    }
  }
  return { defaultValue, known };
}

function multiRegisterAction({ invocation, completion }: Pair, semantics: Semantics): MultiRegisterAction | null {
  const outcome = completion?.type ?? 'info';
  if (outcome === 'fail') {
    return null;
  }

  const mops = parseMops(outcome === 'ok' ? completion?.value : invocation.value);
  const action = mops.flatMap(([name, register, value]) => {
    const f = parseFunction(name);
    const isNil = value === undefined || value === null;
    const isResultUnknown = outcome !== 'ok' || (isNil && semantics.nilRead === 'unknown');
    if (f === 'read' && isResultUnknown) {
      return [];
    }
    return [{ f, register: stringify(register), value: stringify(value) }];
  });
  return action.length === 0 ? null : action;
}

function parseMops(value: unknown): readonly (readonly unknown[])[] {
  const isTriple = (part: unknown): boolean => Array.isArray(part) && part.length === 3;
  if (Array.isArray(value) && value.every(isTriple)) {
    return value;
  }
  throw new InvalidOpError('the value of a txn must be a list such as [["read","x",1],["write","y",2]]');
}

function parseFunction(name: unknown): 'read' | 'write' {
  if (name === 'read' || name === 'r') {
    return 'read';
  }
  if (name === 'write' || name === 'w') {
    return 'write';
  }
  throw new InvalidOpError(`a micro-operation must be a read or a write, not ${stringify(name)}`);
}

function step(state: MultiRegisterState, action: MultiRegisterAction): readonly MultiRegisterState[] {
  const { defaultValue } = state;
  // The registers are copied on the first change.
  let known: Map<string, string> | null = null;
  for (const { f, register, value } of action) {
    const stored = (known ?? state.known).get(register) ?? defaultValue;
    if (stored === value) {
      continue;
    }
    if (f === 'read' && stored !== null) {
      return [];
    }

    // This is a write, or a read that reveals an unknown value. Defaults are not stored, so that
    // equal states have equal keys.
    known ??= new Map(state.known);
    if (value === defaultValue) {
      known.delete(register);
    } else {
      known.set(register, value);
    }
  }
  return [known === null ? state : { defaultValue, known }];
}

/** Strips the quotes from a register name. */
function unquote(register: string): string {
  return register.replace(/^"(.*)"$/, '$1');
}
