// The model of a FIFO queue for the linearizability checker. It converts each call in the history
// to one of four actions:
//
// - `insert`: an enqueue.
// - `remove`: a dequeue that returned a value.
// - `empty`: a dequeue that found the queue empty.
// - `take`: a dequeue whose result is unknown.

import { truncateMiddle } from '../../../base/format.ts';
import { stringify } from '../../../base/stringify.ts';
import type { Pair } from '../../../history/operation.ts';
import { returnedFalse } from '../../boolean-results.ts';
import {
  type ActionText,
  type ContainerAction,
  requireArray,
  requireValue,
  type Semantics,
  type SequentialModel,
} from '../model.ts';
import { decideQueue } from '../unique/queue.ts';

/** A linked list of values; null if empty. */
type LinkedList = { readonly value: string; readonly rest: LinkedList } | null;

/** An immutable queue as two lists, so that the states of a search share most of their nodes. */
interface Queue {
  /** The oldest values, oldest first. When it runs out, `back` is reversed to replace it. */
  readonly front: LinkedList;
  /** The most recently inserted values, newest first. */
  readonly back: LinkedList;
}

/** A FIFO queue: the oldest value comes out first. */
export const fifoQueue: SequentialModel<Queue, ContainerAction> = {
  name: 'fifo-queue',
  aliases: ['queue'],
  summary: 'a FIFO queue per key: enqueue, dequeue (null if empty); initially empty',
  functions: ['enqueue', 'dequeue'],
  semantics: { nilRead: 'absent' },
  initial: ({ initial }) =>
    requireArray(initial ?? [], 'the initial value')
      .map(stringify)
      .reduce(enqueue, { front: null, back: null }),
  action: parseAction,
  hasKnownResult: (_, { f, value }) => f === 'enqueue' || value !== undefined,
  step: applyAction,
  stateKey: (queue) => oldestFirst(queue).join(' '),
  actionKey: (action) => (action.f === 'insert' || action.f === 'remove' ? `${action.f} ${action.value}` : action.f),
  effect: ({ f }) => effects[f],
  withoutResult: (action) => (action.f === 'insert' ? action : { f: 'take' }),
  describeState: (queue) => {
    const values = oldestFirst(queue);
    return values.length === 0 ? 'nothing' : truncateMiddle(`[${values.join(', ')}]`, 120);
  },
  describe: describeAction,
  decide: decideQueue,
};

/**
 * What the search may assume about each action: a `blind` one is legal in every state, `observe`
 * never changes the state, and `update` may both depend on the state and change it.
 */
const effects = { insert: 'blind', empty: 'observe', remove: 'update', take: 'update' } as const;

/** Returns null for a call that neither changed nor observed the queue. */
function parseAction(pair: Pair, semantics: Semantics): ContainerAction | null {
  const { invocation, completion } = pair;
  const outcome = completion?.type ?? 'info';

  if (invocation.f === 'enqueue') {
    if (outcome === 'fail') {
      return null;
    }
    const value = requireValue(invocation);
    // Some clients return `false` for an insertion if the queue is full. Such an insertion has
    // no effect.
    if (completion !== null && returnedFalse(invocation, completion)) {
      return null;
    }
    return { f: 'insert', value };
  }
  // A removal that failed because the queue was empty counts as an observation of the empty state.
  // Despite its name, the option `failedCas` applies here too: `never-happened` means that a
  // failure says nothing.
  if (outcome === 'fail') {
    const wasEmpty = completion?.error?.code === 'empty' && semantics.failedCas !== 'never-happened';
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

function applyAction(queue: Queue, action: ContainerAction): readonly Queue[] {
  switch (action.f) {
    case 'insert':
      return [enqueue(queue, action.value)];
    case 'remove': {
      const next = dequeue(queue);
      return next?.value === action.value ? [next.rest] : [];
    }
    case 'empty':
      return dequeue(queue) === null ? [queue] : [];
    case 'take':
      return [dequeue(queue)?.rest ?? queue];
  }
}

function describeAction(action: ContainerAction): ActionText {
  switch (action.f) {
    case 'insert': {
      const value = truncateMiddle(action.value);
      return { name: 'enqueue', outcome: `inserted ${value}`, brief: `enqueue of ${value}` };
    }
    case 'remove': {
      const value = truncateMiddle(action.value);
      return { name: 'dequeue', outcome: `returned ${value}`, brief: `dequeue of ${value}` };
    }
    case 'empty':
      return { name: 'dequeue', outcome: 'found nothing', brief: 'dequeue that found nothing' };
    case 'take':
      return { name: 'dequeue', outcome: 'had an unknown result', brief: 'dequeue with an unknown result' };
  }
}

function enqueue({ front, back }: Queue, value: string): Queue {
  return { front, back: { value, rest: back } };
}

/** Returns the oldest value and the queue without it, or null if the queue is empty. */
function dequeue({ front, back }: Queue): { readonly value: string; readonly rest: Queue } | null {
  const first = front ?? reversed(back);
  if (first === null) {
    return null;
  }
  return { value: first.value, rest: { front: first.rest, back: front === null ? null : back } };
}

function oldestFirst({ front, back }: Queue): string[] {
  return [...toArray(front), ...toArray(reversed(back))];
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
