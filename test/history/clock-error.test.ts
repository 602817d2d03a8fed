import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import { checkRwRegister } from '../../src/checker/elle/check.ts';
import { checkLinearizability, getModel } from '../../src/checker/linearizability/check.ts';
import { JsonlParser } from '../../src/history/formats/jsonl.ts';
import type { Operation } from '../../src/history/operation.ts';
import { scaled } from '../support/scale.ts';

/** A call on a register. Times are in milliseconds. */
interface Call {
  readonly process: number;
  readonly node?: string;
  readonly f: 'read' | 'write';
  readonly value: number | null;
  readonly start: number;
  readonly end: number;
}

function read(calls: readonly Call[], errorMs: number, asJson: (call: Call) => unknown = ({ value }) => value) {
  const parser = new JsonlParser('log', { clockErrorNs: 1e6 * errorMs, timeUnit: 'ns' });
  for (const call of calls) {
    const { start, end } = call;
    parser.line(JSON.stringify({ ...call, value: asJson(call), start: 1e6 * start, end: 1e6 * end }));
  }
  return parser.end().operations;
}

function isLinearizable(operations: readonly Operation[]): unknown {
  return checkLinearizability(operations, getModel('register')).valid;
}

const writes: Call[] = [
  { process: 0, node: 'n1', f: 'write', value: 1, start: 0, end: 10 },
  { process: 0, node: 'n1', f: 'write', value: 2, start: 20, end: 30 },
];
const stale: Call = { process: 1, node: 'n2', f: 'read', value: 1, start: 35, end: 40 };

describe('clock skew', () => {
  it.each([
    ['explains a read that was late by less', { ...stale }, 10, true],
    ['does not explain one that was late by more', { ...stale, start: 41, end: 50 }, 10, false],
    ['says nothing of calls on one node', { ...stale, node: 'n1' }, 10, false],
    ['says nothing of calls by one process', { ...stale, process: 0 }, 10, false],
  ])('%s', (_, last, errorMs, expected) => {
    const calls = [...writes, last];
    expect([isLinearizable(read(calls, 0)), isLinearizable(read(calls, errorMs))]).toEqual([false, expected]);
  });

  it('requires timestamps', () => {
    const parser = new JsonlParser('log', { clockErrorNs: 1e6 });
    parser.line('{"process":0,"type":"invoke","f":"read"}');
    expect(() => parser.end()).toThrow(/log, line 1: this operation has no time/);
  });

  it('allows exactly the orders within the skew', () => {
    const verdicts = new Map<string, number>();
    for (let seed = 1; seed <= scaled(100); seed++) {
      const random = seededRandom(seed);
      const calls = randomCalls(seed);
      const errorMs = random.integer(1, 12);
      const expected = hasOrder(calls, errorMs);
      const transactions = read(calls, errorMs, ({ f, value }) => [[f === 'read' ? 'r' : 'w', 'x', value]]).map(
        (operation) => ({ ...operation, f: 'txn' }),
      );
      const ofTransactions = checkRwRegister(transactions, { consistencyModels: ['strict-serializable'] }).valid;
      expect([seed, isLinearizable(read(calls, errorMs))]).toEqual([seed, expected]);
      if (ofTransactions !== 'unknown') {
        expect([seed, ofTransactions]).toEqual([seed, expected]);
      }
      const counted = `${hasOrder(calls, 0)} ${expected}`;
      verdicts.set(counted, (verdicts.get(counted) ?? 0) + 1);
    }
    for (const each of ['true true', 'false true', 'false false']) {
      expect(verdicts.get(each)).toBeGreaterThan(3);
    }
  });
});

/** Each process is sequential, and all timestamps are distinct. */
function randomCalls(seed: number): Call[] {
  const random = seededRandom(seed);
  const calls: Call[] = [];
  const freeAt = [0, 0, 0];
  for (let at = 0; at < 5; at++) {
    const process = random.integer(0, 2);
    const start = 3 * ((freeAt[process] ?? 0) + random.integer(1, 3)) + process;
    const end = start + 3 * random.integer(1, 3);
    freeAt[process] = Math.floor(end / 3);
    const written = at < 2 || random.integer(0, 3) === 0;
    const node = seed % 2 === 0 ? { node: `n${1 + (process % 2)}` } : {};
    const value = written ? at + 1 : random.integer(1, 2);
    calls.push({ process, ...node, f: written ? 'write' : 'read', value, start, end });
  }
  return calls;
}

/** Tries all orders. */
function hasOrder(left: readonly Call[], errorMs: number, value: number | null = null): boolean {
  const isBefore = (a: Call, b: Call): boolean => {
    const hasOneClock = a.process === b.process || (a.node !== undefined && a.node === b.node);
    return a.end + (hasOneClock ? 0 : errorMs) < b.start;
  };
  return (
    left.length === 0 ||
    left.some((call) => {
      const others = left.filter((other) => other !== call);
      if (others.some((other) => isBefore(other, call)) || (call.f === 'read' && call.value !== value)) {
        return false;
      }
      return hasOrder(others, errorMs, call.value);
    })
  );
}
