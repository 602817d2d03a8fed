// The sequential model of a set, against which the linearizability checker tests a history.

import { truncateMiddle } from '../../../base/format.ts';
import { stringify } from '../../../base/stringify.ts';
import type { Operation, Pair } from '../../../history/operation.ts';
import { booleanResult } from '../../boolean-results.ts';
import {
  type ActionText,
  InvalidOpError,
  readResult,
  requireArray,
  requireValue,
  type Semantics,
  type SequentialModel,
  type SetAction,
} from '../model.ts';
import { decideSet } from '../unique/set.ts';

/**
 * The state of a set. `known` maps an element's string form to whether the element is in the set.
 * `others` says whether all remaining elements are absent or unknown. They are unknown if the check
 * starts from `anyState`, which assumes nothing about the set.
 */
interface SetState {
  readonly others: 'absent' | 'unknown';
  readonly known: ReadonlyMap<string, boolean>;
}

/** A set with `add`, `remove`, `contains`, and a `read` that returns all elements. */
export const set: SequentialModel<SetState, SetAction> = {
  name: 'set',
  summary: 'a set: add, remove (both may return whether the set changed), contains, read; initially empty',
  functions: ['add', 'remove', 'contains', 'read'],
  // A read that returns null has found an empty set.
  semantics: { nilRead: 'absent' },
  initial: ({ initial = [] }: Semantics) => setOf(parseElements(initial ?? [], 'the initial value')),
  action: setAction,
  accepts: ({ f, type, value }: Operation) => f !== 'read' || type !== 'ok' || value === null || Array.isArray(value),
  partition,
  step,
  stateKey: ({ others, known }) => `${others} ${[...known].sort().flat().join(' ')}`,
  actionKey,
  effect: (action) => {
    if (action.f === 'read' || action.f === 'contains') {
      return 'observe';
    }
    // `blind` means legal in every state, which holds if there is no result to contradict.
    return action.changed === null ? 'blind' : 'update';
  },
  withoutResult: (action) => (action.f === 'add' || action.f === 'remove' ? { ...action, changed: null } : null),
  anyState: { others: 'unknown', known: new Map() },
  // A fast path that avoids the search if each element is added only once.
  decide: decideSet,
  describeState: ({ others, known }) => {
    const members = [...known].filter(([, isMember]) => isMember).map(([element]) => element);
    const caveat = others === 'unknown' ? ' and perhaps others' : '';
    return truncateMiddle(`{${members.sort().join(', ')}}${caveat}`, 120);
  },
  describe,
};

/** Returns an operation's action, or null if it failed or is a read without a result. */
function setAction(pair: Pair, semantics: Semantics): SetAction | null {
  const { invocation, completion } = pair;
  if (completion?.type === 'fail') {
    return null;
  }

  const { f } = invocation;
  if (f === 'add' || f === 'remove') {
    // The result says whether the set changed. A status or a count may mean only that it ran.
    const result = booleanResult(pair);
    const changed = typeof completion?.value === 'boolean' ? result : null;
    return { f, element: requireValue(invocation), changed };
  }

  const result = readResult(pair, semantics);
  if (result === undefined) {
    return null;
  }
  if (f === 'contains') {
    if (typeof result !== 'boolean') {
      throw new InvalidOpError('contains must return true or false');
    }
    return { f, element: stringify(invocation.value), found: result };
  }
  const elements = parseElements(result ?? [], 'the value that read returned');
  return { f: 'read', elements, total: elements.length };
}

/**
 * Returns a function that maps each operation to its element, so that elements can be checked
 * separately. Returns null if any operation reads the whole set.
 */
function partition(pairs: readonly Pair[]): ((pair: Pair) => string) | null {
  if (pairs.some(({ invocation }) => invocation.f === 'read')) {
    return null;
  }
  return ({ invocation }) => stringify(invocation.value);
}

/** Returns the state after an action, or no state if the action's result is impossible here. */
function step(state: SetState, action: SetAction): readonly SetState[] {
  switch (action.f) {
    case 'read':
      return matchesRead(state, action.elements) ? [setOf(action.elements)] : [];
    case 'contains': {
      const isMember = membership(state, action.element);
      if (isMember === action.found) {
        return [state];
      }
      return isMember === null ? [withElement(state, action.element, action.found)] : [];
    }
    case 'add':
    case 'remove': {
      const isMember = membership(state, action.element);
      const after = action.f === 'add';
      const wouldChange = isMember !== after;
      if (action.changed !== null && isMember !== null && action.changed !== wouldChange) {
        return [];
      }
      return [isMember === after ? state : withElement(state, action.element, after)];
    }
  }
}

/** Whether the element is in the set; null if unknown. */
function membership({ others, known }: SetState, element: string): boolean | null {
  return known.get(element) ?? (others === 'absent' ? false : null);
}

/**
 * Whether a read may return these sorted elements. They must include all known members, and contain
 * neither a duplicate nor an element that is known to be absent.
 */
function matchesRead({ others, known }: SetState, elements: readonly string[]): boolean {
  let matched = 0;
  for (const [index, element] of elements.entries()) {
    const isMember = known.get(element);
    if (element === elements[index - 1]) {
      return false;
    }
    if (isMember === false || (isMember === undefined && others === 'absent')) {
      return false;
    }
    if (isMember === true) {
      matched++;
    }
  }

  let memberCount = 0;
  for (const isMember of known.values()) {
    if (isMember) {
      memberCount++;
    }
  }
  return matched === memberCount;
}

function withElement({ others, known }: SetState, element: string, isMember: boolean): SetState {
  const changed = new Map(known);
  if (isMember || others === 'unknown') {
    changed.set(element, isMember);
  } else {
    changed.delete(element);
  }
  return { others, known: changed };
}

function setOf(elements: readonly string[]): SetState {
  return { others: 'absent', known: new Map(elements.map((element) => [element, true])) };
}

function actionKey(action: SetAction): string {
  switch (action.f) {
    case 'add':
    case 'remove':
      return `${action.f} ${action.changed} ${action.element}`;
    case 'contains':
      return `contains ${action.found} ${action.element}`;
    case 'read':
      return `read ${action.elements.join(' ')}`;
  }
}

function describe(action: SetAction): ActionText {
  if (action.f === 'read') {
    const part = truncateMiddle(`{${action.elements.join(', ')}}`);
    // A counterexample keeps only the relevant elements of a read. `total` is the original count.
    const result = action.elements.length < action.total ? `${part} among ${action.total} elements` : part;
    return { name: 'read', outcome: `returned ${result}`, brief: `read of ${result}` };
  }

  const { f, element } = action;
  const label = truncateMiddle(element);
  if (f === 'contains') {
    const result = action.found ? 'found' : 'did not find';
    return { name: f, outcome: `${result} ${label}`, brief: `contains that ${result} ${label}` };
  }

  const verb = f === 'add' ? 'added' : 'removed';
  const change = action.changed ? ', which changed the set' : ', which changed nothing';
  const suffix = action.changed === null ? '' : change;
  return { name: f, outcome: `${verb} ${label}${suffix}`, brief: `${f} of ${label}${suffix}` };
}

/**
 * Returns a read's elements in sorted order. Duplicates are kept because they indicate a bug: a
 * correct set never returns them.
 */
function parseElements(value: unknown, label: string): readonly string[] {
  return requireArray(value, label).map(stringify).sort();
}
