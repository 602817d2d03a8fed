import type { Pair } from '../../../history/operation.ts';
import {
  type ActionText,
  type ContainerAction,
  requireArray,
  requireValue,
  type Semantics,
  type SequentialModel,
} from '../model.ts';
import { decideQueue } from '../unique/queue.ts';
import { compareValues, stringify, truncateMiddle } from '../values.ts';

/** A linked list of values; null if empty. */
type LinkedList = { readonly value: string; readonly rest: LinkedList } | null;

/**
 * The order in which a container returns its values. Queues, stacks and priority queues differ only
 * in this order.
 */
interface RemovalPolicy<State> {
  readonly empty: State;
  insert(state: State, value: string): State;
  /**
   * Returns the next value to be removed and the remaining state, or null if the container is
   * empty.
   */
  next(state: State): { readonly value: string; readonly rest: State } | null;
  /** Returns all values in removal order. */
  list(state: State): string[];
}

interface Queue {
  readonly front: LinkedList;
  /** The most recently inserted values, newest first. */
  readonly back: LinkedList;
}

/** A FIFO queue: the oldest value comes out first. */
export const fifoQueue: SequentialModel<Queue, ContainerAction> = {
  name: 'fifo-queue',
  aliases: ['queue'],
  summary: 'a FIFO queue per key: enqueue, dequeue (null if empty); initially empty',
  ...containerModel<Queue>('enqueue', ['dequeue'], {
    empty: { front: null, back: null },
    insert: ({ front, back }, value) => ({ front, back: { value, rest: back } }),
    next: ({ front, back }) => {
      const first = front ?? reversed(back);
      if (first === null) {
        return null;
      }
      return { value: first.value, rest: { front: first.rest, back: front === null ? null : back } };
    },
    list: ({ front, back }) => [...toArray(front), ...toArray(reversed(back))],
  }),
  decide: decideQueue,
};

/** A stack: the newest value comes out first. */
export const stack: SequentialModel<LinkedList, ContainerAction> = {
  name: 'stack',
  summary: 'a stack per key: push, pop (null if empty); initially empty',
  ...containerModel<LinkedList>('push', ['pop'], {
    empty: null,
    insert: (state, value) => ({ value, rest: state }),
    next: (state) => state,
    list: toArray,
  }),
};

/**
 * A leftist heap, used as a persistent priority queue whose versions share most of their nodes.
 * Null if empty.
 */
type Heap = { readonly value: string; readonly rank: number; readonly left: Heap; readonly right: Heap } | null;

/** A priority queue: the smallest value comes out first. Numbers sort before strings. */
export const priorityQueue: SequentialModel<Heap, ContainerAction> = {
  name: 'priority-queue',
  summary: 'a priority queue per key: insert, extract-min or delete-min (null if empty); initially empty',
  ...containerModel<Heap>('insert', ['extract-min', 'delete-min'], {
    empty: null,
    insert: (state, value) => mergeHeaps(state, { value, rank: 1, left: null, right: null }),
    next: (state) => state && { value: state.value, rest: mergeHeaps(state.left, state.right) },
    list: (state) => heapValues(state).sort(compareValues),
  }),
};

type Container<State> = Omit<SequentialModel<State, ContainerAction>, 'name' | 'summary'>;

function containerModel<State>(
  insertName: string,
  removeNames: readonly string[],
  order: RemovalPolicy<State>,
): Container<State> {
  const removeName = removeNames[0] ?? '';
  return {
    functions: [insertName, ...removeNames],
    initial: ({ initial }) =>
      requireArray(initial ?? [], 'the initial value')
        .map(stringify)
        .reduce(order.insert, order.empty),
    action: (pair, semantics) => containerAction(pair, semantics, insertName),
    hasKnownResult: (_, { f, value }) => f === insertName || value !== undefined,
    step: (state, action) => applyAction(state, action, order),
    stateKey: (state) => order.list(state).join(' '),
    actionKey: (action) => (action.f === 'insert' || action.f === 'remove' ? `${action.f} ${action.value}` : action.f),
    effect: ({ f }) => (f === 'insert' ? 'blind' : f === 'empty' ? 'observe' : 'update'),
    withoutResult: (action) => (action.f === 'insert' ? action : { f: 'take' }),
    describeState: (state) => {
      const values = order.list(state);
      return values.length === 0 ? 'nothing' : truncateMiddle(`[${values.join(', ')}]`, 120);
    },
    describe: (action) => describeAction(action, insertName, removeName),
  };
}

function containerAction(pair: Pair, semantics: Semantics, insertName: string): ContainerAction | null {
  const { invocation, completion } = pair;
  const outcome = completion?.type ?? 'info';
  if (invocation.f === insertName) {
    if (outcome === 'fail') {
      return null;
    }
    const value = requireValue(invocation);
    // Some clients return `false` for an insertion if the container is full. Such an insertion has
    // no effect.
    if (outcome === 'ok' && completion?.value === false && invocation.value !== false) {
      return null;
    }
    return { f: 'insert', value };
  }
  // A removal that failed because the container was empty counts as an observation of the empty
  // state.
  if (outcome === 'fail') {
    const wasEmpty = completion?.error?.code === 'empty' && semantics.failedCas === 'value-differed';
    return wasEmpty ? { f: 'empty' } : null;
  }
  const value = outcome === 'ok' ? completion?.value : undefined;
  if (value === undefined) {
    return { f: 'take' };
  }
  if (value !== null) {
    return { f: 'remove', value: stringify(value) };
  }
  return semantics.nilRead === 'absent' ? { f: 'empty' } : { f: 'take' };
}

function applyAction<State>(state: State, action: ContainerAction, order: RemovalPolicy<State>): readonly State[] {
  switch (action.f) {
    case 'insert':
      return [order.insert(state, action.value)];
    case 'remove': {
      const next = order.next(state);
      return next?.value === action.value ? [next.rest] : [];
    }
    case 'empty':
      return order.next(state) === null ? [state] : [];
    case 'take':
      return [(order.next(state) ?? { rest: state }).rest];
  }
}

function describeAction(action: ContainerAction, insertName: string, removeName: string): ActionText {
  switch (action.f) {
    case 'insert': {
      const value = truncateMiddle(action.value);
      return { name: insertName, outcome: `inserted ${value}`, brief: `${insertName} of ${value}` };
    }
    case 'remove': {
      const value = truncateMiddle(action.value);
      return { name: removeName, outcome: `returned ${value}`, brief: `${removeName} of ${value}` };
    }
    case 'empty':
      return { name: removeName, outcome: 'found nothing', brief: `${removeName} that found nothing` };
    case 'take':
      return { name: removeName, outcome: 'had an unknown result', brief: `${removeName} with an unknown result` };
  }
}

function toArray(chain: LinkedList): string[] {
  const values: string[] = [];
  for (let rest = chain; rest !== null; rest = rest.rest) {
    values.push(rest.value);
  }
  return values;
}

function reversed(chain: LinkedList): LinkedList {
  let result: LinkedList = null;
  for (let rest = chain; rest !== null; rest = rest.rest) {
    result = { value: rest.value, rest: result };
  }
  return result;
}

/**
 * Merges two heaps iteratively by walking down their right spines and then rebuilding on the way
 * back up.
 */
function mergeHeaps(a: Heap, b: Heap): Heap {
  const spine: NonNullable<Heap>[] = [];
  let smaller = a;
  let other = b;
  while (smaller !== null && other !== null) {
    if (compareValues(smaller.value, other.value) > 0) {
      [smaller, other] = [other, smaller];
    }
    spine.push(smaller);
    smaller = smaller.right;
  }
  let merged = smaller ?? other;
  for (let top = spine.pop(); top !== undefined; top = spine.pop()) {
    const [left, right] = rankOf(top.left) >= rankOf(merged) ? [top.left, merged] : [merged, top.left];
    merged = { value: top.value, rank: rankOf(right) + 1, left, right };
  }
  return merged;
}

function rankOf(heap: Heap): number {
  return heap?.rank ?? 0;
}

function heapValues(heap: Heap): string[] {
  const values: string[] = [];
  const pending = [heap];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    if (next === null) {
      continue;
    }
    values.push(next.value);
    pending.push(next.left, next.right);
  }
  return values;
}
