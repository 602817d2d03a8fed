import { linkSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import * as api from '../../../src/checker/index.ts';
import { formatEdn } from '../../../src/history/formats/edn-writer.ts';
import { scaled, testSeed } from '../../support/scale.ts';
import { runInProcess, withDirectory } from '../command-line.ts';

type Call = readonly [f: string, value: unknown, completion?: object];

/** The operations of calls that follow one another. */
function operationsOf(calls: readonly Call[]) {
  return calls.flatMap(([f, value, completion]) => [
    { ...completion, type: 'invoke', process: 0, f, value: f === 'read' ? null : value, error: undefined },
    { type: 'ok', process: 0, f, value, ...completion },
  ]);
}

const ofRun = [
  { type: 'invoke', process: 'nemesis', f: 'operation-traits' },
  { type: 'info', process: 'nemesis', f: 'operation-traits', value: [] },
];
const jsonl = (...calls: Call[]) => lines(operationsOf(calls), JSON.stringify);
const edn = (...calls: Call[]) => lines(operationsOf(calls), formatEdn);
const run = (...calls: Call[]) => lines([...ofRun, ...operationsOf(calls)], JSON.stringify);
const lines = (operations: readonly object[], format: (operation: object) => string) =>
  operations.map((operation) => `${format(JSON.parse(JSON.stringify(operation)))}\n`).join('');

const write = (value: unknown, more?: object): Call => ['write', value, more ?? {}];
const read = (value: unknown, more?: object): Call => ['read', value, more ?? {}];
const txn = (...microOp: unknown[]): Call => ['txn', [microOp]];
const failedCas: Call = ['cas', [1, 2], { type: 'fail' }];
const mismatch: Call = ['cas', [1, 2], { type: 'fail', error: 'cas-mismatch' }];
const transfer: Call = ['transfer', { from: 'a', to: 'b', amount: 5 }];
const balances = read({ a: 45, b: 50 });

function withFile<T>(text: string, use: (file: string, directory: string) => Promise<T>): Promise<T> {
  return withDirectory((directory) => {
    writeFileSync(join(directory, 'history'), text);
    return use(join(directory, 'history'), directory);
  });
}
const words = (flags: string) => flags.split(' ').filter(Boolean);
const check = (text: string, flags = '') => withFile(text, (file) => runInProcess(['check', file, ...words(flags)]));

describe('check', () => {
  it.each([
    ['a nil read', edn(write(1), read(1), read(null)), '', '--nil-read unknown', '--nil-read absent'],
    ['an initial 0', jsonl(read(0), write(1), read(1)), '', '--initial 0', '--initial null'],
    ['an initial 7', edn(read(7), write(1), read(1)), '', '--initial 7', '--initial null'],
    ['a first cas', jsonl(['cas', [0, 1]], read(1)), '', '--initial 0', '--initial null'],
    ['a counter', jsonl(read(9), ['add', 1], read(10)), '', '--initial 9', '--initial null'],
    ['a set', jsonl(read([9]), ['add', 1], read([9, 1])), '', '--initial [9]', '--initial null'],
    ['sessions', jsonl(read(0), write(1), read(1)), '--checker sessions', '--initial 0', '--initial null'],
    ['transactions', jsonl(txn('r', 'x', 0), txn('w', 'x', 1), txn('r', 'x', 1)), '', '--initial 0', '--initial null'],
    ['keys', jsonl(read(1, { key: 'x' }), read(2, { key: 'y' })), '', '--initial {"x":1,"y":2}', '--initial null'],
    ['one read of a total', jsonl(transfer, balances), '', '--total-amount 95', '--total-amount 100'],
    ['only late reads of it', jsonl(transfer, balances, balances), '', '--total-amount 95', '--total-amount 100'],
  ])('names the option that decides: %s', async (_, text, flags, valid, invalid) => {
    const { status, stdout } = await check(text, flags);
    expect([status, new Set(stdout.match(/--[a-z-]+/g))]).toEqual([2, new Set([words(valid)[0]])]);
    expect((await check(text, `${flags} ${valid}`)).status).toBe(0);
    expect((await check(text, `${flags} ${invalid}`)).status).toBe(1);
  });

  it.each([
    ['a nil read that fits', edn(read(null), write(1), read(1)), 0],
    ['a stale read beside a nil read', edn(write(1), read(null), write(2), read(1)), 1],
    ['a stale read after an initial 0', jsonl(read(0), write(1), read(0)), 1],
    ['a value that no start explains', jsonl(write(1), read(7)), 1],
    ['two initial values', jsonl(read(5), read(7)), 1],
    ['a stale transaction after an initial 0', jsonl(txn('r', 'x', 0), txn('w', 'x', 1), txn('r', 'x', 0)), 1],
    ['null in our format', jsonl(write(1), read(null)), 1],
    ['a failure, which did not happen', jsonl(write(1), failedCas, read(1)), 0],
    ['a failure that says what it saw', jsonl(write(1), mismatch, read(1)), 1],
    ["any failure in Jepsen's files", edn(write(1), mismatch, read(1)), 0],
    ['a total across a transfer', jsonl(read({ a: 50, b: 45 }), transfer, balances), 0],
    ['the start of a run', run(read(0), write(1), read(1)), 1],
    ['the total of a run', run(transfer, balances), 0],
  ])('needs no option for %s', async (_, text, status) => {
    expect((await check(text)).status).toBe(status);
  });
});

it('the functions guess no meaning either', () => {
  const history = (...calls: Call[]) => operationsOf(calls) as api.HistoryInput;
  const fromZero = history(read(0), write(1), read(1));
  const register = api.getModel('cas-register');
  const open = [
    api.checkLinearizability(fromZero, register),
    api.checkRegister(fromZero),
    api.checkSessions(fromZero),
    api.checkCounter(history(read(9), ['add', 1], read(10))),
    api.checkSetFull(history(read([9]), ['add', 1], read([9, 1]))),
    api.checkRwRegister(history(txn('r', 'x', 0), txn('w', 'x', 1))),
    api.checkBank(history(transfer, balances)),
  ];
  expect(open.map(({ valid }) => valid)).toEqual(open.map(() => 'unknown'));
  expect(api.checkRegister(fromZero, { semantics: { initial: 0 } }).valid).toBe(true);
  expect(api.checkLinearizability(history(write(1), failedCas), register).valid).toBe(true);
});

it('a register is invalid only if it is so both from an empty start and from 0', async () => {
  const value = fc.integer({ min: 0, max: 2 });
  const action = fc.oneof(
    fc.record({ f: fc.constant('write'), value }),
    fc.record({ f: fc.constant('read'), result: fc.option(value) }),
    fc.record({ f: fc.constant('cas'), value: fc.tuple(value, value), result: fc.boolean() }),
  );
  const calls = fc.array(fc.tuple(action, fc.nat(8), fc.nat(5)), { minLength: 1, maxLength: 6 });
  const property = fc.property(calls, (all) => {
    const history = all.map(([call, start, length], process) => ({ ...call, process, start, end: start + length + 1 }));
    const verdict = (semantics: Partial<api.Semantics>) =>
      api.checkLinearizability(history, api.getModel('cas-register'), { semantics }).valid;
    expect(verdict({}) === true).toBe(verdict({ initial: null }) === true);
    if (verdict({}) === false) {
      expect([verdict({ initial: null }), verdict({ initial: 0 })]).toEqual([false, false]);
    }
  });
  await fc.assert(property, { seed: testSeed(), numRuns: scaled(1000) });
});

describe('export', () => {
  const vanished = [write(1), read(null), read(1)];

  it.each([
    ['a lost value', jsonl(...vanished), '--format edn', '--nil-read'],
    ['an open nil', edn(...vanished), '--format jsonl', '--nil-read'],
    ['a wrong mismatch', jsonl(write(1), mismatch), '--format edn', '--failed-cas'],
  ])('refuses to change the verdict of %s', async (_, text, flags, option) => {
    const result = await withFile(text, (file) => runInProcess(['export', file, ...words(flags)]));
    expect(result).toEqual({ status: 254, stdout: '', stderr: expect.stringContaining(option) });
  });

  it.each([
    ['a nil read that fits', jsonl(read(null), write(1), read(1)), '--format edn', 0],
    ['an unknown result', edn(...vanished), '--format jsonl --nil-read unknown', 0],
    ['an absent value', edn(...vanished), '--format jsonl --nil-read absent', 1],
    ["Jepsen's failure", edn(write(1), mismatch, read(1)), '--format jsonl', 0],
    ['a cas that saw another value', edn(write(1), failedCas), '--format jsonl --failed-cas value-differed', 1],
    [
      'a dequeue without a result',
      jsonl(['enqueue', 1, { key: 'q' }], ['dequeue', undefined, { key: 'q' }]),
      '--format edn',
      0,
    ],
    ['the nil of a run', run(...vanished), '--format edn', 1],
    ['the mismatch of a run', run(write(1), mismatch), '--format edn', 1],
  ])('keeps the meaning of %s', async (_, text, flags, status) => {
    const copy = await withFile(text, (file) => runInProcess(['export', file, ...words(flags)]));
    expect([copy.status, (await check(copy.stdout)).status]).toEqual([0, status]);
  });

  it('never replaces its input', async () => {
    const text = jsonl(write(1));
    await withFile(text, async (file, directory) => {
      const [hard, soft, folder] = ['history.jsonl', 'soft', 'folder'].map((name) => join(directory, name));
      linkSync(file, hard!);
      symlinkSync(file, soft!);
      symlinkSync(directory, folder!);
      const paths = [
        [file, file],
        [soft, file],
        [file, hard],
        [file, `${folder}/./history`],
        [directory, hard],
      ];
      for (const [input, output] of paths) {
        const result = await runInProcess(['export', input!, '--format', 'edn', '--output', output!]);
        expect(result).toMatchObject({ status: 254, stderr: expect.stringContaining('replace') });
        expect(readFileSync(output!, 'utf8')).toBe(text);
      }
    });
  });
});

it('shrink names the option that decides', async () => {
  const result = await withFile(edn(write(1), read(1), read(null)), (file) => runInProcess(['shrink', file]));
  expect(result).toMatchObject({ status: 254, stderr: expect.stringContaining('--nil-read') });
});
