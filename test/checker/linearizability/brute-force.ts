import type { Problem, Semantics } from '../../../src/checker/linearizability/model.ts';
import type { Operation } from '../../../src/history/operation.ts';

/** A call for brute force: its interval, whether it must take effect, and its effect on a state. */
export interface Event<State> {
  readonly invoked: number;
  readonly completed: number;
  readonly required: boolean;
  /** Returns the possible next states; empty if the call is illegal. */
  readonly apply: (state: State) => readonly State[];
}

/** Tries every order of the calls, without memoization or pruning. */
export function linearizableByBruteForce<State>(events: readonly Event<State>[], initial: State): boolean {
  const explain = (remaining: readonly Event<State>[], state: State, latestInvocation: number): boolean => {
    if (!remaining.some((event) => event.required)) {
      return true;
    }
    return remaining.some((event) => {
      if (event.completed < latestInvocation) {
        return false;
      }
      const others = remaining.filter((other) => other !== event);
      if (others.some((other) => other.required && other.completed < event.invoked)) {
        return false;
      }
      const latest = Math.max(latestInvocation, event.invoked);
      return event.apply(state).some((next) => explain(others, next, latest));
    });
  };
  return explain(events, initial, Number.NEGATIVE_INFINITY);
}

/** Like brute force, but memoizes dead ends, so that it can handle more calls. */
export function linearizableByPlainSearch<State>(events: readonly Event<State>[], initial: State): boolean {
  const numbers = new Map(events.map((event, number) => [event, number]));
  const deadEnds = new Set<string>();
  const explain = (remaining: readonly Event<State>[], state: State, latestInvocation: number): boolean => {
    if (!remaining.some((event) => event.required)) {
      return true;
    }
    const key = `${remaining.map((event) => numbers.get(event)).join()} ${latestInvocation} ${stateKey(state)}`;
    if (deadEnds.has(key)) {
      return false;
    }
    const firstEnd = Math.min(...remaining.filter(({ required }) => required).map(({ completed }) => completed));
    const output = remaining.some((event) => {
      if (event.completed < latestInvocation || firstEnd < event.invoked) {
        return false;
      }
      const others = remaining.filter((other) => other !== event);
      const latest = Math.max(latestInvocation, event.invoked);
      return event.apply(state).some((next) => explain(others, next, latest));
    });
    if (!output) {
      deadEnds.add(key);
    }
    return output;
  };
  return explain(events, initial, Number.NEGATIVE_INFINITY);
}

/** Serializes a state. Some states hold Maps and bigints, which JSON does not support. */
function stateKey(state: unknown): string {
  return JSON.stringify(state, (_, part) => {
    if (part instanceof Map) {
      return [...part].sort();
    }
    return typeof part === 'bigint' ? `${part}n` : part;
  });
}

/** Converts a problem's calls to events, using the problem's model. */
export function eventsOfProblem<State, Action>({ model, calls }: Problem<State, Action>): Event<State>[] {
  return calls.map((call) => ({ ...call, apply: (state: State) => model.step(state, call.action) }));
}

/** An independent implementation of each model. A state is a value or a record of values. */
type Transition = (f: string, input: unknown, output: unknown, state: unknown) => readonly unknown[];

const same = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

const transitions: Readonly<Record<string, Transition>> = {
  'cas-register': (f, input, output, state) => {
    if (f === 'write') {
      return [input];
    }
    if (f === 'read') {
      return same(output, state) ? [state] : [];
    }
    const [from, to] = input as [unknown, unknown];
    if (f === 'failed cas') {
      return same(from, state) ? [] : [state];
    }
    return same(from, state) ? [to] : [];
  },
  'kv-append': (f, input, output, state) => {
    if (f === 'cas' || f === 'failed cas') {
      const [from, to] = input as [unknown, unknown];
      if (f === 'failed cas') {
        return from === state ? [] : [state];
      }
      return from === state ? [to] : [];
    }
    if (f === 'get') {
      return output === state ? [state] : [];
    }
    return [f === 'put' ? input : `${state}${input}`];
  },
  mutex: (f, _input, output, state) => {
    if (f === 'acquire' && output === false) {
      return state === 'held' ? ['held'] : [];
    }
    if (f === 'acquire') {
      return state === 'held' ? [] : ['held'];
    }
    return state === 'held' ? ['free'] : [];
  },
  'fifo-queue': (f, input, output, state) => queue(f, input, output, state),
  log: (f, input, output, state) => {
    if (f === 'read') {
      return same(output, state) ? [state] : [];
    }
    return [[...(state as unknown[]), input]];
  },
  counter: (f, input, output, state) => {
    if (f === 'read') {
      return output === state ? [state] : [];
    }
    const unit = f === 'increment' ? 1 : -1;
    const sum = (state as number) + (f === 'add' ? (input as number) : unit);
    return f === 'decrement' && typeof output === 'number' && output !== sum ? [] : [sum];
  },
  set: (f, input, output, state) => {
    const elements = state as number[];
    const isIn = elements.includes(input as number);
    if (f === 'read') {
      return same([...(output as number[])].sort(), elements) ? [state] : [];
    }
    if (f === 'contains') {
      return output === isIn ? [state] : [];
    }
    const others = elements.filter((element) => element !== input);
    const changed = isIn !== (f === 'add');
    if (typeof output === 'boolean' && output !== changed) {
      return [];
    }
    return [f === 'add' ? [...others, input].sort() : others];
  },
  'multi-register': (_f, input, output, state) => {
    const registers = { ...(state as Record<string, unknown>) };
    const parts = (output ?? input) as [string, string, unknown][];
    for (const [part, register, value] of parts) {
      if (part === 'write') {
        registers[register] = value;
      } else if (output !== undefined && value !== undefined && !same(registers[register], value)) {
        return [];
      }
    }
    return [registers];
  },
};

/** `output` is a value, null if the container was empty, or undefined if unknown. */
function queue(f: string, input: unknown, output: unknown, state: unknown): readonly unknown[] {
  const values = state as unknown[];
  if (f === 'enqueue') {
    return [[...values, input]];
  }
  if (values.length === 0) {
    return output === null || output === undefined ? [state] : [];
  }
  return output === undefined || output === values[0] ? [values.slice(1)] : [];
}

/** Decides a single-object history by brute force, without the checker's models. */
export function historyByBruteForce(
  modelName: string,
  history: readonly Operation[],
  initial: unknown,
  semantics: Semantics,
  isLinearizable: typeof linearizableByBruteForce = linearizableByBruteForce,
): boolean {
  const transition = transitions[modelName === 'register' ? 'cas-register' : modelName];
  if (transition === undefined) {
    throw new Error(`brute force does not know ${modelName}`);
  }
  const keys = new Set(history.map(({ key }) => key));
  return [...keys].every((key) => {
    const calls = eventsOf(history.filter((operation) => operation.key === key));
    const events = calls
      .filter((call) => !isContendedRefusal(call, calls))
      .flatMap(({ invoke, end }) => eventOf(invoke, end, transition, semantics));
    return isLinearizable(events, initial);
  });
}

interface Call {
  readonly invoke: Operation;
  readonly end: Operation | undefined;
}

/**
 * A lock service may refuse two clients that ask at the same time, so such a refusal does not show
 * that the lock was held.
 */
function isContendedRefusal({ invoke, end }: Call, calls: readonly Call[]): boolean {
  if (invoke.f !== 'acquire' || end?.value !== false) {
    return false;
  }
  const endOf = (call: Call): number =>
    call.end === undefined || call.end.type === 'info' ? Number.POSITIVE_INFINITY : call.end.index;
  return calls.some(
    (other) =>
      other.invoke !== invoke &&
      other.invoke.f === 'acquire' &&
      other.invoke.index < end.index &&
      endOf(other) > invoke.index,
  );
}

function eventsOf(history: readonly Operation[]): Call[] {
  return history
    .filter(({ type }) => type === 'invoke')
    .map((invoke) => ({
      invoke,
      end: history.find(
        ({ index, type, process }) => index > invoke.index && process === invoke.process && type !== 'invoke',
      ),
    }));
}

const observing = ['read', 'get', 'contains'];
const removing = ['dequeue'];

function eventOf(
  invoke: Operation,
  end: Operation | undefined,
  transition: Transition,
  semantics: Semantics,
): Event<unknown>[] {
  const { f, index: invoked, value: input } = invoke;
  const isUnknownNil = end?.type === 'ok' && end.value === null && semantics.nilRead === 'unknown';
  if (isUnknownNil && observing.includes(f)) {
    return [];
  }
  if (end?.type === 'fail') {
    if (end.error?.code === 'empty' && semantics.failedCas === 'value-differed' && removing.includes(f)) {
      return [{ invoked, completed: end.index, required: true, apply: (state) => transition(f, input, null, state) }];
    }
    if (f !== 'cas' || semantics.failedCas === 'never-happened') {
      return [];
    }
    if (end.error !== undefined && end.error.code !== 'cas-mismatch') {
      return [];
    }
    const apply = (state: unknown) => transition('failed cas', input, undefined, state);
    return [{ invoked, completed: end.index, required: true, apply }];
  }
  if (end?.type === 'ok' && !(end.value === undefined && removing.includes(f))) {
    const output = isUnknownNil ? undefined : end.value;
    const apply = (state: unknown) => transition(f, input, output, state);
    return [{ invoked, completed: end.index, required: true, apply }];
  }
  if (observing.includes(f)) {
    return [];
  }
  return [
    {
      invoked,
      completed: Number.POSITIVE_INFINITY,
      required: false,
      apply: (state) => transition(f, input, undefined, state),
    },
  ];
}
