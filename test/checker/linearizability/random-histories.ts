import { type Random, seededRandom } from '../../../src/base/random.ts';
import type { NewOperation, Operation } from '../../../src/history/operation.ts';

/**
 * Generates small histories of an object that may be faulty. A few clients make random calls. Each
 * call takes effect while it is in flight; a lost call may take effect later or never. Occasionally
 * a result is corrupted.
 */
export function randomHistory(modelName: string, seed: number, { operations, clients }: Size): Operation[] {
  const random = seededRandom(seed);
  return new Recording(random, kinds[modelName] ?? fail(modelName)).run(
    random.integer(1, operations),
    random.integer(1, clients),
  );
}

/** The maximum number of operations. */
export interface Size {
  readonly operations: number;
  readonly clients: number;
}

interface Kind {
  readonly initial: unknown;
  /** `index`: the number of earlier calls. */
  next(random: Random, index: number): { readonly f: string; readonly value?: unknown };
  /** The next state and the returned value; null if the call fails. */
  apply(state: unknown, f: string, value: unknown): { readonly state: unknown; readonly value: unknown } | null;
  /** Returns a corrupted result. */
  corrupt(random: Random, f: string, value: unknown): unknown;
}

const small = (random: Random): number => random.integer(0, 2);

const kinds: Readonly<Record<string, Kind>> = {
  // With this many values, most are written at most once, and many are never read.
  register: {
    initial: null,
    next: (random) => (random.integer(0, 1) === 0 ? { f: 'read' } : { f: 'write', value: random.integer(0, 15) }),
    apply: (state, f, value) => (f === 'read' ? { state, value: state } : { state: value, value }),
    corrupt: (random, f, value) => (f === 'read' ? random.integer(0, 15) : value),
  },
  'cas-register': {
    initial: null,
    next: (random) => {
      const f = random.pick(['read', 'read', 'write', 'cas']);
      if (f === 'read') {
        return { f };
      }
      return {
        f,
        value: f === 'write' ? small(random) : [random.integer(0, 3) === 0 ? null : small(random), small(random)],
      };
    },
    apply: (state, f, value) => {
      if (f === 'read') {
        return { state, value: state };
      }
      if (f === 'write') {
        return { state: value, value };
      }
      const [from, to] = value as [unknown, unknown];
      return from === state ? { state: to, value } : null;
    },
    corrupt: (random, f, value) => {
      if (f !== 'read') {
        return value;
      }
      return random.integer(0, 3) === 0 ? null : small(random);
    },
  },
  'kv-append': {
    initial: '',
    next: (random) => {
      const f = random.pick(['get', 'get', 'append', 'append', 'put']);
      return f === 'get' ? { f } : { f, value: random.pick(['a', 'b', '']) };
    },
    apply: (state, f, value) => {
      if (f === 'get') {
        return { state, value: state };
      }
      return { state: f === 'put' ? value : `${state}${value}`, value };
    },
    corrupt: (random, f, value) => (f === 'get' ? random.pick(['', 'a', 'b', 'ab', `${value}a`]) : value),
  },
  'kv-append, cas': {
    initial: '',
    next: (random) => {
      const f = random.pick(['get', 'get', 'append', 'append', 'put', 'cas']);
      const text = (): string => random.pick(['a', 'b', '', 'ab']);
      return f === 'get' ? { f } : { f, value: f === 'cas' ? [text(), text()] : text() };
    },
    apply: (state, f, value) => {
      if (f === 'get') {
        return { state, value: state };
      }
      if (f !== 'cas') {
        return { state: f === 'put' ? value : `${state}${value}`, value };
      }
      const [from, to] = value as [unknown, unknown];
      return from === state ? { state: to, value } : null;
    },
    corrupt: (random, f, value) => (f === 'get' ? random.pick(['', 'a', 'b', 'ab', `${value}a`]) : value),
  },
  'fifo-queue': queue(false),
  'fifo-queue, unique': queue(true),
  log: log(false),
  'log, unique': log(true),
  counter: {
    initial: 0,
    next: (random) => {
      const f = random.pick(['read', 'read', 'add', 'increment', 'decrement']);
      return f === 'add' ? { f, value: random.integer(-1, 3) } : { f };
    },
    apply: (state, f, value) => {
      if (f === 'read') {
        return { state, value: state };
      }
      if (f === 'decrement') {
        return { state: (state as number) - 1, value: (state as number) - 1 };
      }
      return { state: (state as number) + (f === 'add' ? (value as number) : 1), value };
    },
    corrupt: (random, f, value) => (f === 'read' || f === 'decrement' ? random.integer(-1, 5) : value),
  },
  set: {
    initial: [],
    next: (random) => {
      const f = random.pick(['read', 'add', 'add', 'remove', 'contains']);
      return f === 'read' ? { f } : { f, value: small(random) };
    },
    apply: setApply,
    corrupt: corruptSet,
  },
  'set, by element': {
    initial: [],
    next: (random) => ({ f: random.pick(['add', 'remove', 'contains']), value: small(random) }),
    apply: setApply,
    corrupt: corruptSet,
  },
  'set, unique': {
    initial: [],
    next: (random, index) => (random.integer(0, 2) === 0 ? { f: 'read' } : { f: 'add', value: index }),
    apply: (state, f, value) => {
      const elements = state as number[];
      if (f === 'read') {
        return { state, value: elements };
      }
      return { state: [...elements, value as number].sort(), value };
    },
    corrupt: (random, f, value) => (f === 'read' ? mangled(random, value as number[]) : value),
  },
  mutex: {
    initial: 'free',
    next: (random) => ({ f: random.pick(['acquire', 'release']) }),
    apply: (state, f) => {
      if (f === 'acquire' && state === 'held') {
        return { state, value: false };
      }
      if (f === 'release' && state === 'free') {
        return null;
      }
      return { state: f === 'acquire' ? 'held' : 'free', value: undefined };
    },
    corrupt: (_random, f, value) => (f === 'acquire' && value === undefined ? false : undefined),
  },
  'multi-register': {
    initial: { x: 0, y: 0 },
    next: (random) => ({
      f: 'txn',
      value: Array.from({ length: random.integer(1, 2) }, () => {
        const f = random.pick(['read', 'write']);
        return [f, random.pick(['x', 'y']), f === 'read' ? null : small(random)];
      }),
    }),
    apply: (state, _f, value) => {
      const registers = { ...(state as Record<string, unknown>) };
      const output = (value as [string, string, unknown][]).map(([f, register, written]) => {
        if (f === 'write') {
          registers[register] = written;
        }
        return [f, register, registers[register]];
      });
      return { state: registers, value: output };
    },
    corrupt: (random, _f, value) =>
      (value as [string, string, unknown][]).map(([f, register, held]) => [
        f,
        register,
        f === 'read' ? small(random) : held,
      ]),
  },
};

function queue(unique: boolean): Kind {
  return {
    initial: [],
    next: (random, index) => {
      const value = unique ? ((index * 7) % 31) + 1 : small(random);
      return random.integer(0, 1) === 0 ? { f: 'enqueue', value } : { f: 'dequeue' };
    },
    apply: (state, f, value) => {
      const values = state as number[];
      if (f === 'enqueue') {
        return { state: [...values, value], value };
      }
      if (values.length === 0) {
        return { state, value: null };
      }
      return { state: values.slice(1), value: values[0] };
    },
    corrupt: (random, f, value) => {
      if (f === 'enqueue') {
        return value;
      }
      return random.pick([null, undefined, 1, unique ? 8 : 2, unique ? 15 : 0]);
    },
  };
}

function log(unique: boolean): Kind {
  return {
    initial: [],
    next: (random, index) => {
      if (random.integer(0, 2) === 0) {
        return { f: 'read' };
      }
      return { f: 'append', value: unique ? index : small(random) };
    },
    apply: (state, f, value) => {
      const values = state as number[];
      return f === 'read' ? { state, value: values } : { state: [...values, value], value };
    },
    corrupt: (random, f, value) => (f === 'read' ? mangled(random, value as number[]) : value),
  };
}

function setApply(state: unknown, f: string, value: unknown): { readonly state: unknown; readonly value: unknown } {
  const elements = state as number[];
  if (f === 'read') {
    return { state, value: elements };
  }
  const isIn = elements.includes(value as number);
  if (f === 'contains') {
    return { state, value: isIn };
  }
  const others = elements.filter((element) => element !== value);
  const changed = isIn !== (f === 'add');
  const next = f === 'add' ? [...others, value as number].sort() : others;
  // Some sets report whether they changed, and others do not.
  return { state: next, value: (elements.length + (value as number)) % 2 === 0 ? changed : value };
}

function corruptSet(random: Random, f: string, value: unknown): unknown {
  if (f === 'read') {
    return mangled(random, value as number[]);
  }
  return f === 'contains' || typeof value === 'boolean' ? random.integer(0, 1) === 0 : value;
}

/** Removes, inserts or swaps an element. */
function mangled(random: Random, values: readonly number[]): unknown {
  const index = random.integer(0, Math.max(0, values.length - 1));
  switch (random.integer(0, 2)) {
    case 0:
      return values.toSpliced(index, 1);
    case 1:
      return values.toSpliced(index, 0, random.integer(0, 3));
    default:
      return values.length < 2 ? values : [...values.slice(0, -2), values.at(-1), values.at(-2)];
  }
}

interface PendingCall {
  readonly process: number;
  readonly f: string;
  readonly value: unknown;
  done: { readonly value: unknown } | 'failed' | null;
}

class Recording {
  readonly #random: Random;
  readonly #kind: Kind;
  readonly #history: Operation[] = [];
  readonly #pending: PendingCall[] = [];
  readonly #lost: PendingCall[] = [];
  #state: unknown;
  #processes = 0;

  constructor(random: Random, kind: Kind) {
    this.#random = random;
    this.#kind = kind;
    this.#state = kind.initial;
  }

  run(operations: number, clients: number): Operation[] {
    for (let started = 0; started < operations || this.#pending.length > 0;) {
      const choice = this.#random.integer(0, 9);
      if (choice < 4 && started < operations && this.#pending.length < clients) {
        this.#invoke();
        started++;
      } else if (choice < 7) {
        this.#takeEffect();
      } else {
        this.#complete();
      }
    }
    return this.#history;
  }

  #invoke(): void {
    const { f, value } = this.#kind.next(this.#random, this.#processes);
    const process = this.#processes++;
    this.#record({ process, type: 'invoke', f, value: value ?? null });
    this.#pending.push({ process, f, value, done: null });
  }

  #takeEffect(): void {
    const late = this.#random.integer(0, 5) === 0 ? this.#lost : this.#pending;
    const waiting = late.filter(({ done }) => done === null);
    if (waiting.length === 0) {
      return;
    }
    const call = this.#random.pick(waiting);
    const applied = this.#kind.apply(this.#state, call.f, call.value);
    call.done = applied === null ? 'failed' : { value: applied.value };
    if (applied !== null) {
      this.#state = applied.state;
    }
  }

  #complete(): void {
    if (this.#pending.length === 0) {
      return;
    }
    const call = this.#random.pick(this.#pending);
    const { process, f, value, done } = call;
    const common = { process, f };
    if (this.#random.integer(0, 7) === 0) {
      this.#lost.push(call);
      if (this.#random.integer(0, 1) === 0) {
        this.#record({ ...common, type: 'info', value: value ?? null });
      }
    } else if (done === 'failed') {
      const isFaulty = this.#random.integer(0, 11) === 0;
      this.#record({ ...common, value, ...(isFaulty ? { type: 'ok' } : { type: 'fail', ...this.#reason() }) });
    } else if (done === null) {
      return;
    } else {
      const isFaulty = this.#random.integer(0, 11) === 0;
      this.#record({
        ...common,
        type: 'ok',
        value: isFaulty ? this.#kind.corrupt(this.#random, f, done.value) : done.value,
      });
    }
    this.#pending.splice(this.#pending.indexOf(call), 1);
  }

  #reason(): Pick<NewOperation, 'error'> {
    const code = this.#random.pick(['none', 'cas-mismatch', 'no-leader']);
    return code === 'none' ? {} : { error: { code, message: '' } };
  }

  #record(operation: NewOperation): void {
    this.#history.push({ index: this.#history.length, ...operation });
  }
}

function fail(modelName: string): never {
  throw new Error(`no random histories of ${modelName}`);
}
