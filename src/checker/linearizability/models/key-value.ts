import type { Pair } from '../../../history/operation.ts';
import { type Description, isDoubtful, type RegisterAction, type Semantics, type SequentialModel } from '../model.ts';
import { casRegister } from './register.ts';

/** The names that different stores use for the same operation on a key. */
const names = {
  read: ['get', 'read'],
  write: ['put', 'set', 'write'],
  delete: ['delete', 'del', 'remove'],
  cas: ['cas'],
} as const;

/**
 * A store that holds one value per key and supports deletion. An empty string is treated as a missing key, because many clients return one for
 * missing keys.
 */
export const keyValue: SequentialModel<string, RegisterAction> = {
  ...casRegister,
  name: 'key-value',
  summary:
    'a value with get, put (or set), delete (or del) and cas (its value is [from, to]), by key; nothing at first',
  functions: Object.values(names).flat(),
  // A read of nil means that the key has no value. This holds even for Knossos histories, because Knossos treats nil as an unknown result only in its
  // register models.
  semantics: { nilRead: 'absent' },
  initial: (semantics) => casRegister.initial({ ...semantics, initial: withoutEmpty(semantics.initial) }),
  action,
  tells: (invocation, completion) =>
    !(names.write as readonly string[]).includes(invocation.f) || !isDoubtful(invocation, completion),
  describe,
};

function action({ invocation, completion }: Pair, semantics: Semantics): RegisterAction | null {
  const { f } = invocation;
  const isOf = (kind: keyof typeof names): boolean => (names[kind] as readonly string[]).includes(f);
  const register = isOf('read') ? 'read' : isOf('cas') ? 'cas' : 'write';
  const value = isOf('delete') ? null : withoutEmpty(invocation.value);
  return casRegister.action(
    {
      invocation: { ...invocation, f: register, value },
      completion: completion && { ...completion, value: withoutEmpty(completion.value) },
    },
    semantics,
  );
}

function withoutEmpty(value: unknown): unknown {
  if (Array.isArray(value)) return value.map((part) => (part === '' ? null : part));
  return value === '' ? null : value;
}

function describe(action: RegisterAction): Description {
  const { name, outcome, brief } = casRegister.describe(action);
  if (action.f === 'read') return { name: 'get', outcome, brief: `get that ${outcome}` };
  if (action.f !== 'write') return { name, outcome, brief };
  if (action.value === 'null') return { name: 'delete', outcome: 'left nothing', brief: 'delete' };
  return { name: 'put', outcome: brief.replace('write of', 'put'), brief: brief.replace('write', 'put') };
}
