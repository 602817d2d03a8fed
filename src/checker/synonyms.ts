import { closestMatch } from '../base/errors.ts';
import { ownValue } from '../base/value-checks.ts';

/**
 * Maps operation names that are common in other programs to their equivalents in this package, most
 * likely first.
 */
const synonyms: Readonly<Record<string, readonly string[]>> = {
  lock: ['acquire'],
  unlock: ['release'],
  'try-lock': ['acquire'],
  take: ['acquire', 'dequeue', 'remove'],
  inc: ['increment'],
  incr: ['increment'],
  incrby: ['increment', 'add'],
  dec: ['decrement'],
  decr: ['decrement'],
  push: ['enqueue', 'append'],
  offer: ['enqueue'],
  publish: ['enqueue', 'broadcast'],
  produce: ['enqueue'],
  pop: ['dequeue'],
  poll: ['dequeue'],
  shift: ['dequeue'],
  consume: ['dequeue'],
  receive: ['dequeue'],
  insert: ['add', 'put', 'enqueue', 'append'],
  del: ['delete', 'remove'],
  delete: ['remove'],
  discard: ['remove'],
  has: ['contains'],
  exists: ['contains'],
  member: ['contains'],
  includes: ['contains'],
  set: ['write', 'put'],
  store: ['write', 'put'],
  update: ['write', 'put'],
  put: ['write'],
  load: ['read', 'get'],
  fetch: ['read', 'get'],
  get: ['read'],
  list: ['read'],
  query: ['read'],
  transaction: ['txn'],
  tx: ['txn'],
  'compare-and-set': ['cas'],
  'compare-and-swap': ['cas'],
};

/**
 * Returns the name in `known` that the user probably meant by `f`, or null if there is no likely
 * match.
 */
function suggestName(f: string, known: readonly string[]): string | null {
  const name = f.replace(/(?<=[a-z])(?=[A-Z])|_/g, '-').toLowerCase();
  if (known.includes(name)) {
    return name;
  }
  return ownValue(synonyms, name)?.find((other) => known.includes(other)) ?? closestMatch(name, known);
}

/**
 * Returns a "Did you mean" hint with a renaming that would make every operation recognized, or an
 * empty string if there is no such renaming.
 */
export function suggestRenaming(functions: readonly string[], known: readonly string[]): string {
  const unknownNames = functions.filter((f) => !known.includes(f));
  const renamed = unknownNames.map((f) => ({ f, suggestion: suggestName(f, known) }));
  if (renamed.length === 0 || renamed.some(({ suggestion }) => suggestion === null)) {
    return '';
  }
  const option = `Use --rename ${renamed.map(({ f, suggestion }) => `${f}=${suggestion}`).join(',')}. `;
  if (functions.length === 1) {
    return `Did you mean ${renamed[0]?.suggestion}? ${option}`;
  }
  return `Did you mean ${renamed.map(({ f, suggestion }) => `${suggestion} by ${f}`).join(', ')}? ${option}`;
}
