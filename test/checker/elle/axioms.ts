import type { Operation } from '../../../src/history/operation.ts';
import { type Attempt, attemptsOf } from './brute-force.ts';

/** A set of transactions, as indices into the attempts. */
type Members = ReadonlySet<number>;

/** A transaction in the commit order, and the transactions visible to it. */
interface Committed {
  readonly number: number;
  readonly saw: Members;
}

interface Moment {
  readonly attempts: readonly Attempt[];
  /** The preceding transactions, in commit order. */
  readonly before: readonly Committed[];
  /** By key: the list so far, each element with the transaction that appended it. */
  readonly lists: ReadonlyMap<unknown, readonly Element[]>;
}

interface Element {
  readonly value: unknown;
  readonly writer: number;
}

/** A level's conditions. */
export interface Axioms {
  /**
   * Returns the transactions visible to one that commits at this point, or null if it cannot commit
   * here.
   */
  readonly seenBy: (transaction: Attempt, moment: Moment) => Members | null;
  /** Whether the commit order of earlier transactions matters, apart from the resulting lists. */
  readonly isPrefix?: boolean;
}

/**
 * Whether some order of commits and some visibility fulfil the axioms (Cerone, Bernardi and Gotsman
 * 2015). Tries all orders; an indeterminate transaction may be left out. Uses no dependency graphs
 * or cycles.
 */
export function isAllowed(history: readonly Operation[], { seenBy, isPrefix = false }: Axioms): boolean {
  const attempts = attemptsOf(history);
  const dead = new Set<string>();
  const search = (moment: Moment): boolean => {
    const { before, lists } = moment;
    const done = new Set(before.map(({ number }) => number));
    if (attempts.every(({ isCommitted }, number) => !isCommitted || done.has(number))) {
      return true;
    }
    const members = before.map(({ number, saw }) => [number, ...[...saw].sort()]);
    const state = JSON.stringify([isPrefix ? members : members.sort(), [...lists].sort()]);
    if (dead.has(state)) {
      return false;
    }
    for (const [number, attempt] of attempts.entries()) {
      if (done.has(number)) {
        continue;
      }
      const saw = seenBy(attempt, moment);
      if (saw === null) {
        continue;
      }
      const next = new Map(lists);
      for (const [f, key, value] of attempt.value) {
        if (f === 'append') {
          next.set(key, [...(next.get(key) ?? []), { value, writer: number }]);
        }
      }
      if (search({ attempts, before: [...before, { number, saw }], lists: next })) {
        return true;
      }
    }
    dead.add(state);
    return false;
  };
  return search({ attempts, before: [], lists: new Map() });
}

/**
 * A read and the length of its prefix of external appends, or null if that state was never
 * committed.
 */
interface Shown {
  readonly key: unknown;
  readonly length: number;
}

/**
 * Returns the external state that each read observed, in program order. Returns null if a read
 * observed an uncommitted state or missed its own appends.
 */
function shownBy({ value, isCommitted }: Attempt, { lists }: Moment): (Shown | null)[] | null {
  const own = new Map<unknown, unknown[]>();
  const shown: (Shown | null)[] = [];
  for (const [f, key, argument] of value) {
    const appended = own.get(key) ?? [];
    if (f === 'append') {
      own.set(key, [...appended, argument]);
    }
    if (f !== 'r' || !isCommitted) {
      shown.push(null);
      continue;
    }
    const read = (argument as unknown[] | null) ?? [];
    const list = lists.get(key) ?? [];
    const length = read.length - appended.length;
    // A version is the whole list up to some commit, so later appends come after it.
    const isWhole = length >= 0 && list[length - 1]?.writer !== list[length]?.writer;
    const isFound = read.every((element, i) => element === (i < length ? list[i]?.value : appended[i - length]));
    if (!(isWhole || length === 0) || !isFound || (appended.length > 0 && length !== list.length)) {
      return null;
    }
    shown.push({ key, length });
  }
  return shown;
}

function writersOf(list: readonly Element[]): number[] {
  return list.map(({ writer }) => writer);
}

/** Whether a read misses an append of these transactions. */
function misses({ lists }: Moment, { key, length }: Shown, seen: Members): boolean {
  return writersOf((lists.get(key) ?? []).slice(length)).some((writer) => seen.has(writer));
}

interface Visibility {
  /** Whether visibility is transitive (TRANSVIS). */
  readonly isTransitive?: boolean;
  /** Whether a transaction sees a prefix of the commit order (PREFIX). */
  readonly isPrefix?: boolean;
  /** Whether a transaction sees all earlier writers of the keys it writes (NOCONFLICT). */
  readonly seesConflicts?: boolean;
  /** Whether a transaction sees its session predecessors (SESSION). */
  readonly seesSession?: boolean;
}

/**
 * Levels with atomic visibility: a transaction reads from exactly the transactions visible to it,
 * and visibility is minimal.
 */
function atomic({ isTransitive, isPrefix = false, seesConflicts, seesSession }: Visibility): Axioms {
  const seenBy: Axioms['seenBy'] = (transaction, moment) => {
    const { attempts, before, lists } = moment;
    const shown = shownBy(transaction, moment);
    if (shown === null) {
      return null;
    }
    const seen = new Set<number>();
    for (const read of shown) {
      if (read !== null) {
        for (const writer of writersOf((lists.get(read.key) ?? []).slice(0, read.length))) {
          seen.add(writer);
        }
      }
    }
    if (seesConflicts) {
      for (const [f, key] of transaction.value) {
        if (f === 'append') {
          for (const writer of writersOf(lists.get(key) ?? [])) {
            seen.add(writer);
          }
        }
      }
    }
    if (seesSession) {
      for (const [number, other] of attempts.entries()) {
        if (other.process !== transaction.process || other.ended > transaction.began) {
          continue;
        }
        if (!before.some((earlier) => earlier.number === number)) {
          return null;
        }
        seen.add(number);
      }
    }
    const latest = before.findLastIndex(({ number }) => seen.has(number));
    if (isPrefix) {
      for (const { number } of before.slice(0, latest + 1)) {
        seen.add(number);
      }
    }
    if (isTransitive) {
      for (const { number, saw } of before.toReversed()) {
        if (seen.has(number)) {
          for (const other of saw) {
            seen.add(other);
          }
        }
      }
    }
    return isRepeated(shown) && !shown.some((read) => read !== null && misses(moment, read, seen)) ? seen : null;
  };
  return { seenBy, isPrefix };
}

/** Whether repeated reads of a key agree (INT). */
function isRepeated(shown: readonly (Shown | null)[]): boolean {
  const lengths = new Map<unknown, number>();
  return shown.every((read) => {
    if (read === null) {
      return true;
    }
    const before = lengths.get(read.key) ?? read.length;
    lengths.set(read.key, read.length);
    return before === read.length;
  });
}

interface Statements {
  /** Whether a read must see every transaction that the reader depends on at that point. */
  readonly isAtomic?: boolean;
  /** Whether a read must also see the transactions that later reads observe. */
  readonly isWhole?: boolean;
  /** Whether dependencies are transitive through reads and overwrites. */
  readonly isTransitive?: boolean;
  readonly dependsOnOverwritten?: boolean;
  /** Whether other writes are forbidden between a transaction's read and write of a key. */
  readonly keepsReads?: boolean;
}

/** Levels that let each read see another committed state. */
function byStatement(level: Statements): Axioms {
  const { isAtomic, isWhole, isTransitive, dependsOnOverwritten, keepsReads } = level;
  const seenBy: Axioms['seenBy'] = (transaction, moment) => {
    const { before, lists } = moment;
    const shown = shownBy(transaction, moment);
    if (shown === null) {
      return null;
    }
    const seen = new Set<number>();
    const read = new Map<unknown, number>();
    const missing: Shown[] = [];
    for (const [i, [f, key]] of transaction.value.entries()) {
      const found = shown[i] ?? null;
      const list = lists.get(key) ?? [];
      if (keepsReads && f === 'append' && (read.get(key) ?? list.length) < list.length) {
        return null;
      }
      if (found !== null) {
        read.set(key, found.length);
      }
      const overwritten = dependsOnOverwritten ? list : [];
      const dependencies = f === 'append' ? overwritten : list.slice(0, found?.length ?? 0);
      for (const writer of writersOf(dependencies)) {
        seen.add(writer);
        if (isTransitive) {
          for (const other of before.find(({ number }) => number === writer)?.saw ?? []) {
            seen.add(other);
          }
        }
      }
      if (found === null) {
        continue;
      }
      missing.push(found);
      if (isAtomic && misses(moment, found, seen)) {
        return null;
      }
    }
    return isWhole && missing.some((item) => misses(moment, item, seen)) ? null : seen;
  };
  return { seenBy };
}

/** The axioms of each model. */
export const levels: Readonly<Record<string, Axioms>> = {
  'read-committed': byStatement({}),
  'cursor-stability': byStatement({ keepsReads: true }),
  'monotonic-atomic-view': byStatement({ isAtomic: true }),
  'monotonic-view': byStatement({ isAtomic: true, isTransitive: true, dependsOnOverwritten: true }),
  'consistent-view': byStatement({ isWhole: true, isTransitive: true, dependsOnOverwritten: true }),
  'read-atomic': atomic({}),
  'update-atomic': atomic({ seesConflicts: true }),
  'causal-cerone': atomic({ isTransitive: true }),
  causal: atomic({ isTransitive: true, seesSession: true }),
  'parallel-snapshot-isolation': atomic({ isTransitive: true, seesConflicts: true }),
  prefix: atomic({ isPrefix: true }),
  'snapshot-isolation': atomic({ isPrefix: true, seesConflicts: true }),
  'strong-session-snapshot-isolation': atomic({ isPrefix: true, seesConflicts: true, seesSession: true }),
};
