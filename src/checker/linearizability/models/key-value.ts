import { truncateMiddle } from '../../../base/format.ts';
import type { Pair } from '../../../history/operation.ts';
import { returnedFalse } from '../../boolean-results.ts';
import type { ActionText, RegisterAction, Semantics, SequentialModel } from '../model.ts';
import { casRegister } from './register.ts';

/** The names that different stores use for the same operation on a key. */
const opNames = {
  read: ['get', 'read'],
  write: ['put', 'set', 'write'],
  delete: ['delete', 'del', 'remove'],
  cas: ['cas'],
} as const;

/**
 * A store that holds one value per key and supports deletion. An empty string is treated as a
 * missing key, because many clients return one for missing keys.
 */
export const keyValue: SequentialModel<string, RegisterAction> = {
  ...casRegister,
  name: 'key-value',
  summary: 'a value per key: get, put (or set), delete (or del), cas [from, to]; initially absent',
  functions: Object.values(opNames).flat(),
  // A read of nil means that the key has no value. Knossos's register models take nil for an
  // unknown result instead, but that convention does not apply to key-value histories.
  semantics: { nilRead: 'absent' },
  initial: (semantics) => casRegister.initial({ ...semantics, initial: emptyToNull(semantics.initial) }),
  action,
  // A write that returned `false` may have been refused, so its outcome counts as unknown.
  hasKnownResult: (invocation, completion) => !isKind(invocation.f, 'write') || !returnedFalse(invocation, completion),
  describe,
};

function isKind(f: string, kind: keyof typeof opNames): boolean {
  const names: readonly string[] = opNames[kind];
  return names.includes(f);
}

/**
 * Maps the name of a store's operation to the equivalent register operation. A delete is a write of
 * null.
 */
function registerFunction(f: string): 'read' | 'write' | 'cas' {
  if (isKind(f, 'read')) {
    return 'read';
  }
  return isKind(f, 'cas') ? 'cas' : 'write';
}

function action({ invocation, completion }: Pair, semantics: Semantics): RegisterAction | null {
  const { f } = invocation;
  const value = isKind(f, 'delete') ? null : emptyToNull(invocation.value);
  return casRegister.action(
    {
      invocation: { ...invocation, f: registerFunction(f), value },
      completion: completion && { ...completion, value: emptyToNull(completion.value) },
    },
    semantics,
  );
}

function emptyToNull(value: unknown): unknown {
  if (Array.isArray(value)) {
    return value.map((part) => (part === '' ? null : part));
  }
  return value === '' ? null : value;
}

function describe(action: RegisterAction): ActionText {
  const { name, outcome, brief } = casRegister.describe(action);
  if (action.f === 'read') {
    return { name: 'get', outcome, brief: `get that ${outcome}` };
  }
  if (action.f !== 'write') {
    return { name, outcome, brief };
  }
  // An action holds its value as text, so this is a write of null.
  if (action.value === 'null') {
    return { name: 'delete', outcome: 'deleted the value', brief: 'delete' };
  }
  const value = truncateMiddle(action.value);
  return { name: 'put', outcome: `put ${value}`, brief: `put of ${value}` };
}
