import type { Operation } from '../../../src/history/operation.ts';
import { type Attempt, attemptsOf } from './brute-force.ts';

/**
 * Checks isolation levels for registers by trying their axioms on every transaction order. Shares
 * no code with the checker. Sources: Biswas and Enea (2019) for all but the last two rows; Cerone
 * and Gotsman (2016) for parallel snapshot isolation; Cerone, Bernardi and Gotsman (2015) for
 * update atomic.
 */
export type LevelName =
  | 'committed'
  | 'cursor'
  | 'monotonic'
  | 'atomic'
  | 'causal'
  | 'prefix'
  | 'snapshot'
  | 'serial'
  | 'parallel'
  | 'update atomic';

export type ScopeName = 'data' | 'process' | 'realtime';

/** Transactions are identified by their index among those that took effect. */
interface Read {
  readonly reader: number;
  readonly key: unknown;
  /** -1 for the initial state. */
  readonly writer: number;
  /** Writers that the reader had read from before. */
  readonly sourcesBefore: ReadonlySet<number>;
}

interface Case {
  readonly count: number;
  readonly writes: readonly ReadonlySet<unknown>[];
  readonly reads: readonly Read[];
  /**
   * For each pair, whether the second read from the first, or follows it in process or real-time
   * order.
   */
  readonly leads: readonly (readonly boolean[])[];
}

/**
 * Whether some order of some of the transactions satisfies the level; those that completed are
 * among them.
 */
export function holds(history: readonly Operation[], level: LevelName, scope: ScopeName): boolean {
  const attempts = attemptsOf(history);
  const open = attempts.filter(({ isCommitted }) => !isCommitted);
  for (let chosen = 0; chosen < 1 << open.length; chosen++) {
    const happened = attempts.filter((attempt) => attempt.isCommitted || (chosen & (1 << open.indexOf(attempt))) !== 0);
    const found = caseOf(happened, scope);
    if (found !== null && hasOrder(found, level)) {
      return true;
    }
  }
  return false;
}

/**
 * Returns null if a read returned a value that none of these transactions installed, or missed its
 * own write.
 */
function caseOf(happened: readonly Attempt[], scope: ScopeName): Case | null {
  const last = happened.map(
    ({ value }) => new Map(value.filter(([f]) => f === 'w').map(([, key, written]) => [key, written])),
  );
  const leads = happened.map((first) =>
    happened.map((second) => {
      if (scope === 'data' || first.ended >= second.began) {
        return false;
      }
      return scope === 'realtime' || first.process === second.process;
    }),
  );
  const reads: Read[] = [];
  for (const [reader, { value, isCommitted }] of happened.entries()) {
    if (!isCommitted) {
      continue;
    }
    const own = new Map<unknown, unknown>();
    const sources = new Set<number>();
    for (const [f, key, operand] of value) {
      if (f === 'w') {
        own.set(key, operand);
        continue;
      }
      if (own.has(key) && own.get(key) === operand) {
        continue;
      }
      const writer = operand === null ? -1 : last.findIndex((written) => written.get(key) === operand);
      if (writer === reader || (operand !== null && writer === -1)) {
        return null;
      }
      // A transaction always sees its own writes.
      if (own.has(key)) {
        return null;
      }
      if (writer >= 0) {
        leads[writer]![reader] = true;
      }
      reads.push({ reader, key, writer, sourcesBefore: new Set(sources) });
      if (writer >= 0) {
        sources.add(writer);
      }
    }
  }
  return { count: happened.length, writes: last.map((written) => new Set(written.keys())), reads, leads };
}

function hasOrder(found: Case, level: LevelName): boolean {
  const { count, leads } = found;
  const positions = new Array<number>(count).fill(-1);
  const index = (next: number): boolean => {
    if (next === count) {
      return isAllowed(found, level, positions);
    }
    for (let item = 0; item < count; item++) {
      const mustWait = leads.some((row, other) => row[item] === true && positions[other] === -1);
      if (positions[item] !== -1 || mustWait) {
        continue;
      }
      positions[item] = next;
      if (index(next + 1)) {
        return true;
      }
      positions[item] = -1;
    }
    return false;
  };
  return index(0);
}

/**
 * If a transaction reads a key from one writer and must see another writer of it, the other write
 * must be earlier.
 */
function isAllowed(found: Case, level: LevelName, positions: readonly number[]): boolean {
  const { reads, writes } = found;
  const isKnown = knowledge(found, level, positions);
  return reads.every((read) =>
    writes.every((keys, other) => {
      const isRival = keys.has(read.key) && other !== read.writer && other !== read.reader;
      if (!isRival || !isKnown(other, read)) {
        return true;
      }
      return read.writer !== -1 && positions[other]! < positions[read.writer]!;
    }),
  );
}

function knowledge(
  { count, leads, writes }: Case,
  level: LevelName,
  positions: readonly number[],
): (other: number, read: Read) => boolean {
  const isBefore = (a: number, b: number): boolean => positions[a]! < positions[b]!;
  const sharesKey = (a: number, b: number): boolean => [...(writes[a] ?? [])].some((key) => writes[b]?.has(key));
  const all = Array.from({ length: count }, (_, item) => item);
  const isLed = (a: number, b: number): boolean => leads[a]?.[b] === true;
  const conflicts = (a: number, b: number): boolean => isBefore(a, b) && sharesKey(a, b);
  switch (level) {
    case 'committed':
      return () => false;
    case 'cursor':
      return (other, { reader, key }) => writes[reader]?.has(key) === true && isBefore(other, reader);
    case 'monotonic':
      return (other, { sourcesBefore }) => sourcesBefore.has(other);
    case 'atomic':
      return (other, { reader }) => isLed(other, reader);
    case 'update atomic':
      return (other, { reader }) => isLed(other, reader) || conflicts(other, reader);
    case 'causal': {
      const closed = closure(count, isLed);
      return (other, { reader }) => closed(other, reader);
    }
    case 'parallel': {
      const closed = closure(count, (a, b) => isLed(a, b) || conflicts(a, b));
      return (other, { reader }) => closed(other, reader);
    }
    case 'prefix':
      return (other, { reader }) => all.some((seen) => isLed(seen, reader) && !isBefore(seen, other));
    case 'snapshot':
      return (other, { reader }) =>
        all.some((seen) => (isLed(seen, reader) || conflicts(seen, reader)) && !isBefore(seen, other));
    case 'serial':
      return (other, { reader }) => isBefore(other, reader);
  }
}

function closure(count: number, leads: (a: number, b: number) => boolean): (a: number, b: number) => boolean {
  const closed = Array.from({ length: count }, (_, a) => Array.from({ length: count }, (__, b) => leads(a, b)));
  for (let middle = 0; middle < count; middle++) {
    for (const row of closed) {
      if (row[middle]) {
        for (let b = 0; b < count; b++) {
          if (closed[middle]?.[b]) {
            row[b] = true;
          }
        }
      }
    }
  }
  return (a, b) => closed[a]?.[b] === true;
}
