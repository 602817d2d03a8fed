import type { Operation } from '../../../src/history/operation.ts';
import type { MicroOperation } from './scripts.ts';

/** A transaction in a small history. This file shares no code with the checker. */
export interface Attempt {
  readonly value: readonly MicroOperation[];
  readonly isCommitted: boolean;
  /** Positions in the history. `ended` is Infinity for an indeterminate transaction. */
  readonly began: number;
  readonly ended: number;
  readonly process: number;
}

/** The transactions that may have happened: failed ones are left out. */
export function attemptsOf(history: readonly Operation[]): Attempt[] {
  const attempts: Attempt[] = [];
  history.forEach((invocation, began) => {
    if (invocation.type !== 'invoke') {
      return;
    }
    const ended = history.findIndex((other, index) => index > began && other.process === invocation.process);
    const completion = history[ended];
    if (completion?.type === 'fail') {
      return;
    }
    const isCommitted = completion?.type === 'ok';
    attempts.push({
      value: (isCommitted ? completion.value : invocation.value) as readonly MicroOperation[],
      isCommitted,
      began,
      ended: isCommitted ? ended : Number.POSITIVE_INFINITY,
      process: invocation.process as number,
    });
  });
  return attempts;
}

export type Store = ReadonlyMap<unknown, unknown>;

/**
 * Returns the store after running a transaction in isolation, or null if one of its reads does not
 * match.
 */
function run(store: Store, { value, isCommitted }: Attempt): Store | null {
  const next = new Map(store);
  for (const [f, key, argument] of value) {
    if (f === 'append') {
      next.set(key, [...((next.get(key) as unknown[] | undefined) ?? []), argument]);
    } else if (f === 'w') {
      next.set(key, argument);
    } else if (isCommitted && JSON.stringify(next.get(key) ?? null) !== JSON.stringify(found(argument))) {
      return null;
    }
  }
  return next;
}

function found(read: unknown): unknown {
  return Array.isArray(read) && read.length === 0 ? null : (read ?? null);
}

/**
 * Whether some serial order explains all reads. If `isStrict`, it must also respect real time.
 * Tries every order.
 */
export function isSerializable(history: readonly Operation[], isStrict: boolean): boolean {
  const attempts = attemptsOf(history);
  const dead = new Set<string>();
  const search = (done: number, store: Store): boolean => {
    const left = attempts.filter((_, i) => (done & (1 << i)) === 0);
    if (left.every(({ isCommitted }) => !isCommitted)) {
      return true;
    }
    const state = `${done} ${JSON.stringify([...store].sort())}`;
    if (dead.has(state)) {
      return false;
    }
    const isNext = ({ began }: Attempt): boolean => !isStrict || left.every((other) => other.ended > began);
    for (const [i, attempt] of attempts.entries()) {
      if ((done & (1 << i)) !== 0 || !isNext(attempt)) {
        continue;
      }
      const next = run(store, attempt);
      if (next !== null && search(done | (1 << i), next)) {
        return true;
      }
    }
    dead.add(state);
    return false;
  };
  return search(0, new Map());
}

/**
 * Whether the transactions can have run under generalized snapshot isolation: each reads from what
 * was committed at some moment, and commits at a later one, no other having written the same key in
 * between. In strong snapshot isolation that moment is not before the completion of any transaction
 * that completed before it was invoked. Tries all orders.
 */
export function isSnapshotIsolated(history: readonly Operation[], isStrong: boolean): boolean {
  const attempts = attemptsOf(history);
  const writes = attempts.map(({ value }) => new Set(value.filter(([f]) => f !== 'r').map(([, key]) => key)));
  const dead = new Set<string>();
  const search = (started: readonly Store[], startedBits: number, done: number, i: Store, open: string): boolean => {
    if (attempts.every(({ isCommitted }, item) => !isCommitted || (done & (1 << item)) !== 0)) {
      return true;
    }
    const state = `${startedBits} ${done} ${open} ${JSON.stringify([...i].sort())}`;
    if (dead.has(state)) {
      return false;
    }
    for (const [item, attempt] of attempts.entries()) {
      if ((startedBits & (1 << item)) === 0) {
        const mustWait =
          isStrong && attempts.some((o, other) => o.ended < attempt.began && (done & (1 << other)) === 0);
        if (mustWait || run(i, attempt) === null) {
          continue;
        }
        const next = started.with(item, i);
        if (search(next, startedBits | (1 << item), done, i, `${open}${item}:${JSON.stringify([...i].sort())}`)) {
          return true;
        }
      } else if ((done & (1 << item)) === 0) {
        const base = started[item]!;
        if ([...(writes[item] ?? [])].some((key) => base.get(key) !== i.get(key))) {
          continue;
        }
        const result = run(base, attempt)!;
        const next = new Map(i);
        for (const key of writes[item] ?? []) {
          next.set(key, result.get(key));
        }
        if (search(started, startedBits, done | (1 << item), next, open)) {
          return true;
        }
      }
    }
    dead.add(state);
    return false;
  };
  return search(
    attempts.map(() => new Map()),
    0,
    0,
    new Map(),
    '',
  );
}

/** Whether every committed append was read, so that the version order is fully known. */
export function isAllRead(history: readonly Operation[]): boolean {
  const committed = attemptsOf(history).filter(({ isCommitted }) => isCommitted);
  const seen = new Set<string>();
  for (const { value } of committed) {
    for (const [f, key, read] of value) {
      if (f === 'r') {
        for (const element of (read as unknown[] | null) ?? []) {
          seen.add(`${key} ${element}`);
        }
      }
    }
  }
  return committed.every(({ value }) => value.every(([f, key, element]) => f === 'r' || seen.has(`${key} ${element}`)));
}
