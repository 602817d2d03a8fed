import { describe, expect, it } from 'vitest';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { stringify } from '../../../src/base/stringify.ts';
import { checkLinearizability, getModel, models } from '../../../src/checker/linearizability/check.ts';
import type { Results, Validity } from '../../../src/checker/verdict.ts';
import { checkHistory } from '../../../src/controller/check/check-history.ts';
import type { CheckerOptions } from '../../../src/controller/check/checker-options.ts';
import { namedCheckers, supportsOption } from '../../../src/controller/check/named-checkers.ts';
import { HistoryBuilder } from '../../../src/history/history-builder.ts';
import { clientPairs, type NewOperation, type Operation, type Pair } from '../../../src/history/operation.ts';
import { Choices } from '../../checker/choices.ts';
import { isolations, SimulatedStore } from '../../checker/elle/stores.ts';
import { randomHistory as historyOfObject, type Shared } from '../../checker/invariants/random-histories.ts';
import { randomHistory } from '../../checker/linearizability/random-histories.ts';
import { correctCalls, type Shape, toHistory } from '../../checker/linearizability/versions-generator.ts';
import { scaled, testSeed } from '../../support/scale.ts';

type Request = Omit<CheckerOptions, 'format'>;

/** Reads operations as `check --partial` does if they are the lines of a file. */
function readExcerpt(lines: readonly NewOperation[]): readonly Operation[] {
  const builder = new HistoryBuilder('excerpt', { remedy: '', isPartial: true });
  for (const [line, fields] of lines.entries()) {
    builder.add({ ...fields, index: line }, { line });
  }
  return builder.end().operations;
}

function checkExcerpt(lines: readonly NewOperation[], request: Request): Results {
  return checkHistory(readExcerpt(lines), { ...request, format: 'jsonl', partial: true });
}

/** Only the checker's function has the option `globalVersions`. */
function checkGlobalVersions(lines: readonly NewOperation[], model: string): Validity {
  return checkLinearizability(readExcerpt(lines), getModel(model), { partial: true, globalVersions: true }).valid;
}

interface Subject {
  readonly request: Request;
  readonly hasGlobalVersions?: boolean;
  /** Returns a history that may be invalid. */
  generate(random: Random): Operation[];
}

const choicesOf = (random: Random): Choices => new Choices(Array.from({ length: 400 }, () => random.integer(0, 119)));

function ofModel(model: string, kind = model): Subject {
  const size = { operations: 14, clients: 3 };
  return { request: { model }, generate: (random) => randomHistory(kind, random.integer(0, 1e9), size) };
}

function ofVersions(model: string, functions: Shape['functions'], isGlobal: boolean): Subject {
  const shape = { functions, keys: ['x', 'y'], calls: 14, values: 2, concurrency: 2, timeouts: 0.1, isGlobal };
  return {
    request: { model },
    hasGlobalVersions: isGlobal,
    generate: (random) => toHistory(correctCalls(random, shape)),
  };
}

function ofStore(checker: string, write: 'append' | 'w', model: string): Subject {
  const generate = (random: Random): Operation[] => {
    const store = new SimulatedStore(random.pick(isolations), write, ['x', 'y']);
    store.run(choicesOf(random), 8);
    return store.history;
  };
  return { request: { checker, consistencyModels: [model] }, generate };
}

/** The object's reads lag behind its writes, as these checkers allow. */
function ofLaggingObject(checker: string, write: string, next: (state: unknown, value: unknown) => unknown): Subject {
  const generate = (random: Random): Operation[] => {
    const states: unknown[] = [null];
    let count = 0;
    const shared: Shared = {
      next: () =>
        random.integer(0, 1) === 0
          ? { f: 'read' }
          : { f: write, value: write === 'add' ? random.integer(0, 4) : count++ },
      apply: ({ f, value }) => {
        if (f === 'read') {
          return states.at(-random.integer(1, 2)) ?? null;
        }
        states.push(next(states.at(-1), value));
        return value;
      },
    };
    return historyOfObject(choicesOf(random), shared, 36);
  };
  return { request: { checker }, generate };
}

const transactionModels = ['strong-serializable', 'serializable', 'snapshot-isolation', 'read-committed', 'causal'];

const subjects: Readonly<Record<string, Subject>> = {
  register: ofModel('register'),
  'cas-register': ofModel('cas-register'),
  'key-value': ofModel('key-value', 'cas-register'),
  'kv-append': ofModel('kv-append', 'kv-append, cas'),
  'multi-register': ofModel('multi-register'),
  mutex: ofModel('mutex'),
  log: ofModel('log'),
  'log, unique': ofModel('log', 'log, unique'),
  counter: ofModel('counter'),
  set: ofModel('set'),
  'set, unique': ofModel('set', 'set, unique'),
  'set, by element': ofModel('set', 'set, by element'),
  'key-value, versions': ofVersions('key-value', ['get', 'put', 'cas', 'delete'], false),
  'key-value, global versions': ofVersions('key-value', ['get', 'put', 'cas', 'delete'], true),
  'mutex, tokens': ofVersions('mutex', ['acquire', 'release'], false),
  'set-full': ofLaggingObject('set-full', 'add', (set, element) => [...new Set(set as unknown[] | null).add(element)]),
  sessions: ofLaggingObject('sessions', 'write', (_, value) => value),
  'unique-ids': {
    request: { checker: 'unique-ids' },
    generate: (random) => {
      const shared: Shared = { next: () => ({ f: 'generate' }), apply: () => random.integer(0, 50) };
      return historyOfObject(choicesOf(random), shared, 24);
    },
  },
  ...Object.fromEntries(
    transactionModels.flatMap((model) => [
      [`list-append, ${model}`, ofStore('list-append', 'append', model)],
      [`rw-register, ${model}`, ofStore('rw-register', 'w', model)],
    ]),
  ),
};

it('every checker and model is tested here, or refuses an excerpt', () => {
  const tested = Object.values(subjects).map(({ request }) => request.model ?? request.checker);
  const accepting = namedCheckers.flatMap((checker) =>
    (checker.options.includes('model') ? models : [checker])
      .map(({ name }) => name)
      .filter((model) => supportsOption(checker, { format: 'jsonl', model }, 'partial')),
  );
  expect(new Set(tested)).toEqual(new Set(accepting));
});

const seed = testSeed();

describe(`a valid history that is cut anywhere is not invalid (seed ${seed})`, () => {
  it.each(Object.entries(subjects))('%s', { timeout: 600_000 }, (_, { request, hasGlobalVersions, generate }) => {
    const random = seededRandom(seed);
    for (let found = 0; found < scaled(10);) {
      const history = generate(random);
      if (
        checkHistory(history, { ...request, format: 'jsonl' }).checkers[request.checker ?? 'linearizability']?.valid !==
        true
      ) {
        continue;
      }
      found++;

      const lastInvocation = history.findLastIndex(({ type }) => type === 'invoke');
      for (let from = 0; from <= lastInvocation; from++) {
        const firstInvocation = history.findIndex(({ type, index }) => type === 'invoke' && index >= from);
        const to = random.integer(firstInvocation + 1, history.length);
        const context = `from ${from} to ${to} of\n${history.map((line) => JSON.stringify(line)).join('\n')}`;
        const lines = history.slice(from, to);
        const valid = hasGlobalVersions
          ? checkGlobalVersions(lines, request.model!)
          : checkExcerpt(lines, request).valid;
        expect(valid, context).not.toBe(false);

        // If every earlier call has completed and says what it did, there is not even a suspicion.
        const earlier = clientPairs(history).filter(({ invocation }) => invocation.index < from);
        const isKnown = ({ invocation, completion }: Pair) =>
          completion !== null &&
          completion.type !== 'info' &&
          (completion.index < from || stringify(completion.value) === stringify(invocation.value));
        if (earlier.every(isKnown)) {
          expect(checkExcerpt(history.slice(from), request).summary, context).not.toContain('suggests an anomaly');
        }
      }
    }
  });
});

it(`a register's excerpt is valid exactly if some initial value explains it (seed ${seed})`, () => {
  const random = seededRandom(seed);
  const initials = [null, ...Array(16).keys()];
  for (let run = 0; run < scaled(100); run++) {
    const history = subjects['register']!.generate(random);
    const isExplained = initials.some(
      (initial) => checkHistory(history, { model: 'register', format: 'jsonl', initial }).valid !== false,
    );
    const { valid, summary } = checkExcerpt(history, { model: 'register' });
    expect(valid !== false && !summary.includes('suggests an anomaly'), JSON.stringify(history)).toBe(isExplained);
  }
});

/** Turns calls such as `read 1` or `cas [1,2] 7` (with a version) into the lines of one client. */
function linesOf(...calls: readonly string[]): NewOperation[] {
  return calls.flatMap((call): NewOperation[] => {
    const [f = '', text = 'null', version] = call.split(' ');
    const value: unknown = JSON.parse(text.replace(/[a-z]+/g, (word) => (word === 'null' ? word : `"${word}"`)));
    return [
      { process: 0, type: 'invoke', f, value: f === 'read' ? null : value },
      { process: 0, type: 'ok', f, value, ...(version && { version: Number(version) }) },
    ];
  });
}

describe('the verdict on an excerpt', () => {
  const register = { model: 'register' };
  const lists = { checker: 'list-append' };
  const registers = { checker: 'rw-register' };
  const set = { checker: 'set-full' };

  it.each<[string, Request, string, Validity]>([
    ['the value at the cut is written again', {}, 'read 1; write 2; read 2; write 1; read 1', true],
    ['a stale read', register, 'read 7; write 1; write 2; read 1', 'unknown'],
    ['two values without a write', register, 'read 7; read 8', 'unknown'],
    ['a lock that is held at the cut', { model: 'mutex' }, 'release; acquire', true],
    ['two holders', { model: 'mutex' }, 'acquire; acquire', 'unknown'],
    ['a token that goes back', { model: 'mutex' }, 'acquire null 5; release; acquire null 4', false],
    ['a version that goes back', register, 'write 1 5; write 2 4', 'unknown'],
    ['a counter that starts high', { model: 'counter' }, 'add 1; read 90; add 1; read 91', true],
    ['a lost addition', { model: 'counter' }, 'read 90; add 1; read 90', 'unknown'],
    ['a late value in a log', { model: 'log' }, 'read [7]; append 1; read [7,8,1]', 'unknown'],
    ['a lost append', { model: 'log' }, 'append 1; read [7]', false],
    ['a log that shrinks', { model: 'log' }, 'read [7,8]; read [7]', false],
    ['a set with a duplicate', { model: 'set' }, 'add 1; read [1,7,7]', false],
    ['a transaction that misses its write', { model: 'multi-register' }, 'txn [[w,x,1],[r,x,2]]', false],
    ['an element that is added again', set, 'read [1]; add 1; read [1]', true],
    ['a lost element', set, 'add 1; read [7]', 'unknown'],
    ['a lost element from before', set, 'add 1; read [1,7]; read [1]', 'unknown'],
    ['a repeated element from before', set, 'add 1; read [1,7,7]', false],
    ['a repeated id', { checker: 'unique-ids' }, 'generate 1; generate 1', false],
    ['a session that starts late', { checker: 'sessions' }, 'read 7; write 1; read 1', true],
    ['a session that goes back', { checker: 'sessions' }, 'read 7; write 1; read 7', false],
    ['a list with earlier elements', lists, 'txn [[append,x,1]]; txn [[r,x,[7,8,1]]]', true],
    ['earlier elements in two orders', lists, 'txn [[r,x,[7,8]]]; txn [[r,x,[8,7]]]', false],
    ['a stale list', lists, 'txn [[append,x,1]]; txn [[r,x,[7]]]; txn [[r,x,[7,1]]]', false],
    ['a register with an earlier value', registers, 'txn [[r,x,7],[w,x,1]]; txn [[r,x,1]]', true],
    ['a lost update of an earlier value', registers, 'txn [[r,x,7],[w,x,1]]; txn [[r,x,7],[w,x,2]]', false],
  ])('%s', (_, request, calls, expected) => {
    expect(checkExcerpt(linesOf(...calls.split('; ')), request).valid).toBe(expected);
  });

  it('a global version that goes back', () => {
    expect(checkGlobalVersions(linesOf('write 1 5', 'write 2 4'), 'register')).toBe(false);
  });

  it('an unknown verdict quotes the anomaly', () => {
    expect(checkExcerpt(linesOf('write 1', 'write 2', 'read 1'), register).summary).toMatchInlineSnapshot(
      `"Linearizability: the excerpt suggests an anomaly (stale-read): Read by process 0 returned 1 (operation #5), which process 0 had written (operation #1), but write of 2 by process 0 (operation #3) had completed before it began. A call from before the excerpt may have taken effect late."`,
    );
  });

  it.each<[Request, string]>([
    [lists, 'txn [[append,x,1]]; txn [[r,x,[1]]]; txn [[r,x,[1,99]]]'],
    [registers, 'txn [[w,x,1]]; txn [[r,x,1]]; txn [[r,x,99]]'],
    [set, 'add 1; read [1]; read [1,99]'],
    [{ checker: 'sessions' }, 'write 1; read 1; read 99'],
  ])('a valid verdict says that a value has no writer: %o', (request, calls) => {
    const { valid, reason } = checkExcerpt(linesOf(...calls.split('; ')), request).checkers[request.checker!]!;
    expect(valid).toBe(true);
    expect(reason).toMatch(/not checked: the origin of 1 (result|element), which no write in the excerpt explains$/);
  });

  it('an orphan may take effect until it completes', () => {
    const orphan: NewOperation = { process: 1, type: 'ok', f: 'write', value: 7 };
    expect(checkExcerpt([...linesOf('write 1'), orphan, ...linesOf('read 7')], register).valid).toBe(true);
    expect(checkExcerpt([orphan, ...linesOf('write 1', 'read 7')], register).valid).toBe('unknown');

    const silent = { ...orphan, value: 'OK' };
    expect(checkExcerpt([...linesOf('write 1'), silent, ...linesOf('read 7')], register).valid).toBe('unknown');
  });

  it.each([
    [lists, 'append', '[7,1]', '[7]'],
    [registers, 'w', '1', 'null'],
  ])('an orphan leaves the real-time order of transactions known: %o', (request, write, fresh, stale) => {
    const orphan: NewOperation = { process: 1, type: 'ok', f: 'txn', value: [[write, 'x', 7]] };
    const verdictOn = (read: string) =>
      checkExcerpt([orphan, ...linesOf(`txn [[${write},x,1]]`, `txn [[r,x,${read}]]`)], request).valid;
    expect([fresh, stale].map(verdictOn)).toEqual([true, false]);
  });

  it("an orphan's key is taken from Jepsen's pairs", () => {
    const orphan: NewOperation = { process: 1, type: 'ok', f: 'write', value: ['x', 7] };
    const lines = [...linesOf('write [x,1]'), orphan, ...linesOf('cas [x,[7,8]]')];
    expect(checkExcerpt(lines, {}).valid).toBe(true);
  });
});

it('an initial value contradicts an excerpt, and is refused', () => {
  const history = linesOf('write 1', 'read 1').map((line, index) => ({ ...line, index }));
  expect(() => checkHistory(history, { format: 'jsonl', partial: true, initial: 0 })).toThrow('--initial');
});
