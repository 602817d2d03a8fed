import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { checkLinearizability, getModel } from '../../../src/checker/linearizability/check.ts';
import type { Results } from '../../../src/checker/verdict.ts';
import { formatEdn } from '../../../src/history/formats/edn-writer.ts';
import { JsonlParser } from '../../../src/history/formats/jsonl.ts';
import { exitStatusOf } from '../../../src/runner/status.ts';
import { runInProcess as run, run as runInSubprocess, withDirectory } from '../command-line.ts';

/** Runs `check` on a file with this content. */
async function check(text: string, ...args: string[]) {
  return await withDirectory(async (directory) => {
    const file = join(directory, 'history');
    writeFileSync(file, text);
    return await run(['check', file, ...args]);
  });
}

const written = '{:type :invoke :process 0 :f :write :value 1} {:type :ok :process 0 :f :write :value 1}';

const readOf = (value: string) =>
  `{:type :invoke :process 1 :f :read :value nil} {:type :ok :process 1 :f :read :value ${value}}`;

const failedCas = '{:type :invoke :process 2 :f :cas :value [1 2]} {:type :fail :process 2 :f :cas :value [1 2]}';

describe('imported histories', () => {
  it('shows no rate for a history of less than a second', async () => {
    const write = (type: string, time: number) => `{:type :${type} :process 0 :f :write :value 1 :time ${time}}`;
    const { stdout } = await check(write('invoke', 1) + write('ok', 9), '--model', 'register');
    expect(stdout).toMatch(/operations: 1 \(.*\)\n/);
  });

  it.each([
    ['a nil read is inconclusive in EDN', written + readOf('nil'), [], 2],
    ['unless an option overrides that', written + readOf('nil'), ['--nil-read', 'absent'], 1],
    ['a failed cas is inconclusive in EDN', written + failedCas, [], 0],
    ['unless an option overrides that', written + failedCas, ['--failed-cas', 'value-differed'], 1],
    ['the register may be initially empty', readOf('0'), ['--initial', 'null'], 1],
    ['unless an option overrides that', readOf('0'), ['--initial', '0'], 0],
    ['an unquoted initial string', readOf('"a b"'), ['--initial', 'a b'], 0],
    ['a quoted initial string', readOf('"a b"'), ['--initial', '"a b"'], 0],
    ['an explicit model', written + readOf('1'), ['--model', 'register'], 0],
    ['an explicit checker', written + readOf('1'), ['--checker', 'linearizability', '--model', 'cas-register'], 0],
    ['there is nothing to check', '[]', ['--model', 'register'], 2],
    ['time and memory limits', written + readOf('1'), ['--time', '10', '--memory', '1G'], 0],
  ])('%s: %s %j', async (_, text, args, status) => {
    expect((await check(text, ...args)).status).toBe(status);
  });

  it('get a checker inferred from their operations', { tags: 'slow' }, async () => {
    const good = await check(written + readOf('1'));
    expect(good.stdout).toContain('all 2 operations are linearizable');
    expect(good.status).toBe(0);
    const bad = await check(written + readOf('2'), '--json');
    const results = JSON.parse(bad.stdout) as Results;
    expect(results).toMatchObject({ valid: false, checkers: { linearizability: { valid: false } } });
    expect(results.anomalies).toMatchObject([{ kind: 'thin-air-read', operations: expect.arrayContaining([2, 3]) }]);
    expect(bad.status).toBe(1);
  });
});

it.each([
  ['', 'The history is empty'],
  ['\n\n  \n', 'The history is empty'],
  ['{"type":"invoke","process":0,"f":"read"}', 'contains only invocations'],
  ['{"type":"info","process":"nemesis","f":"start"}', 'only nemesis operations'],
])('reports why there is nothing to check in %j', async (text, reason) => {
  const { status, stdout } = await check(text);
  expect(stdout).toContain(reason);
  expect(status).toBe(2);
});

describe('operations that only some checkers support', () => {
  const calls = (...all: readonly (readonly [f: string, value: unknown, more?: object])[]) =>
    all
      .map(([f, value, extra], index) =>
        JSON.stringify({ process: 'client-1', f, value, start: 2 * index, end: 2 * index + 1, ...extra }),
      )
      .join('\n');
  const removed = calls(['add', 3], ['remove', 3], ['read', []]);
  const denied = calls(['add', 3], ['contains', 3, { result: false }]);
  const counted = calls(['increment', null], ['increment', 4], ['decrement', 2], ['read', 3]);
  const stored = calls(['put', 1, { key: 'a' }], ['get', 1, { key: 'a' }], ['delete', null, { key: 'a' }]);
  const reacquire = (end: object) => calls(['acquire', null], ['release', null], ['acquire', null, end]);
  const failure = (code: string) => ({ type: 'fail', error: { code, message: 'no' } });
  const thenGet = (value: unknown) => `${stored}\n${calls(['get', value, { key: 'a', start: 90, end: 91 }])}`;

  it.each([
    ['a removed element', removed, [], 0],
    ['also with an explicit model', removed, ['--model', 'set'], 0],
    ['but not with a checker that knows no removals', removed, ['--checker', 'set'], 254],
    ['a set that misses an added element', denied, ['--model', 'set'], 1],
    ['a counter that is incremented', counted, [], 0],
    ['with an explicit model', counted, ['--model', 'counter'], 0],
    [
      'whose additions return the new value',
      calls(['add', 5, { result: 5 }], ['add', 2, { result: 7 }], ['read', 7]),
      [],
      0,
    ],
    ['and lose an update', calls(['add', 5, { result: 5 }], ['add', 2, { result: 3 }], ['read', 7]), [], 1],
    [
      'or return the same number twice',
      calls(['increment', null, { result: 1 }], ['increment', null, { result: 1 }]),
      [],
      1,
    ],
    [
      'a cas that fails with the result 0, as in Redis',
      calls(['write', 5], ['cas', [7, 6], { result: 0 }], ['read', 5]),
      [],
      0,
    ],
    [
      'or with false, among string appends',
      calls(['append', 'a'], ['cas', ['b', 'c'], { result: false }], ['get', 'a']),
      [],
      0,
    ],
    [
      'an acquire that fails with the result 0',
      calls(['acquire', null, { result: 1 }], ['acquire', null, { result: 0 }]),
      [],
      0,
    ],
    ['an acquire that fails although the lock is free', reacquire({ result: false }), [], 1],
    ['also with an error code', reacquire(failure('held')), [], 1],
    ['but not for another reason', reacquire(failure('no-leader')), [], 0],
    ['or if failures are inconclusive', reacquire({ result: false }), ['--failed-cas', 'never-happened'], 0],
    [
      'a result that leaves out a write of its transaction',
      calls([
        'txn',
        [
          ['r', 'x', null],
          ['w', 'y', 2],
        ],
        { result: [['r', 'x', null]] },
      ]),
      [],
      254,
    ],
    [
      'an error without a type: the write may have happened',
      calls(['write', 5, { error: 'timeout' }], ['read', null]),
      [],
      0,
    ],
    ['an empty error counts as success', calls(['write', 5, { error: '' }], ['read', null]), [], 1],
    ['a call without a name', calls(['', 5, { f: undefined, op: 'write' }]), [], 254],
    ['a key-value store after a delete', thenGet(null), [], 0],
    ['in which an empty string also means absent', thenGet(''), ['--model', 'key-value'], 0],
    ['that resurrects a deleted value', thenGet(1), [], 1],
    ['string appends', calls(['put', 'a'], ['append', 'b'], ['get', 'ab']), ['--model', 'kv-append'], 0],
    ['a queue that is drained', calls(['enqueue', 1], ['drain', [1]]), ['--checker', 'unordered-queue'], 0],
  ])('%s', async (_, text, args, status) => {
    expect((await check(text, ...args)).status).toBe(status);
  });

  it.each([
    ['--model queue', { status: 1 }],
    ['--checker linearizability', { status: 1 }],
    ['--checker unordered-queue', { status: 0 }],
    ['--checker queue', { status: 254, error: { code: 'unknown-checker' } }],
    ['--checker availability', { status: 254, error: { code: 'unknown-checker' } }],
    ['--model total-queue', { status: 254, error: { code: 'unknown-model' } }],
    ['--checker total-queue --model queue', { status: 254, error: { code: 'bad-option' } }],
  ])('one name means one checker: a FIFO violation with %s', async (flags, expected) => {
    const reordered = calls(['enqueue', 1], ['enqueue', 2], ['dequeue', 2], ['dequeue', 1]);
    const { stdout } = await check(reordered, ...flags.split(' '), '--json');
    expect(JSON.parse(stdout)).toMatchObject(expected);
  });

  it('are rejected by other checkers, with the line and a checker that supports them', async () => {
    const { status, stderr } = await check(calls(['enqueue', 1], ['acquire', 1]), '--checker', 'total-queue');
    expect(stderr).toContain('line 2: operation 2 (acquire): queue');
    expect(stderr).toContain('mutex');
    expect(status).toBe(254);
  });

  it('name the failed write of a value that was read, and the lines', async () => {
    const { stdout } = await check(calls(['write', 1, { type: 'fail' }], ['read', 1]));
    expect(stdout).toMatch(/client-1 had failed .*#1.* lines 1 and 2/);
  });
});

describe('completions without invocations', () => {
  const ok = (value: string) => `{:type :ok :value ${value}}`;
  const read = ok('[[:append :x 1]]') + ok('[[:r :x [1]]]');

  it.each([
    ['suffice for models without real-time order', read, ['--consistency-models', 'serializable'], 0],
    ['cannot prove real-time order', read, [], 2],
    ['reveal anomalies that hold in any order', ok('[[:append :x 1]]') + ok('[[:r :x [1 2]]]'), [], 1],
    [
      'do not show which calls were concurrent',
      '{:type :ok :f :write :value 1} {:type :ok :f :read :value 1}',
      [],
      254,
    ],
    ['reveal a duplicate ID', '{:type :ok :f :generate :value 1} {:type :ok :f :generate :value 1}', [], 1],
  ])('%s', async (_, text, args, status) => {
    expect((await check(text, ...args)).status).toBe(status);
  });
});

describe('checker inference', () => {
  const txns = (...values: string[]) =>
    values
      .map(
        (value, index) =>
          `{:type :invoke :process ${index} :f :txn :value ${value}} {:type :ok :process ${index} :f :txn :value ${value}}`,
      )
      .join('\n');

  it.each([
    ['lists', txns('[[:append 0 1]]', '[[:r 0 [1]]]'), '✓ list-append', 0],
    ['registers', txns('[[:w 0 1]]', '[[:r 0 nil]]'), 'G-single-realtime', 1],
    ['unabbreviated micro-operations', txns('[[:write :x 1]]', '[[:read :x 0]]'), '✗ linearizability', 1],
    [
      'independent keys',
      txns('[3 [[:append 0 1]]]', '[4 [[:append 0 1]]]', '[3 [[:r 0 [1]]]]', '[4 [[:r 0 [1]]]]'),
      '2 of 2 keys are valid',
      0,
    ],
    ['an anomaly on one key', txns('[3 [[:append 0 1]]]', '[4 [[:append 0 1]]]', '[4 [[:r 0 []]]]'), 'Key 4: T5', 1],
  ])('%s', async (_, text, output, status) => {
    const checked = await check(text);
    expect(checked.stdout).toContain(output);
    expect(checked.status).toBe(status);
  });

  it('detects independent keys with an explicit checker too', async () => {
    const keyed = txns('[3 [[:append 0 1]]]', '[4 [[:append 0 1]]]', '[3 [[:r 0 [1]]]]', '[4 [[:r 0 [1]]]]');
    expect((await check(keyed, '--checker', 'list-append')).stdout).toContain('2 of 2 keys are valid');
  });

  it('a history of adds alone is ambiguous between a set and a counter', async () => {
    const added = '{:type :invoke :process 0 :f :add :value 1} {:type :ok :process 0 :f :add :value 1}';
    expect((await check(added)).status).toBe(2);
    expect((await check(added, '--checker', 'counter')).status).toBe(0);
  });
});

describe('invariant checkers', () => {
  const reads = (...values: string[]) =>
    values
      .map((value) => `{:type :invoke :process 1 :f :read} {:type :ok :process 1 :f :read :value ${value}}`)
      .join('\n');

  it.each([
    [
      'a bank is inferred from transfers',
      `${reads('{0 5, 1 5}', '{0 5, 1 5}')} {:type :invoke :process 0 :f :transfer}`,
      [],
      0,
    ],
    ['a bank may be named', reads('{0 5}', '{0 6}'), ['--checker', 'bank'], 1],
    ['its total may be given', reads('{0 5, 1 5}'), ['--checker', 'bank', '--total-amount', '11'], 1],
    ['no balance is below zero', reads('{0 11, 1 -1}'), ['--checker', 'bank'], 1],
    ['unless that is allowed', reads('{0 11, 1 -1}', '{0 11, 1 -1}'), ['--checker', 'bank', '--negative-balances'], 0],
    ['long-fork needs no writes', reads('[[:r 0 1] [:r 1 nil]]'), ['--checker', 'long-fork'], 0],
    ['long-fork is inferred from its reads', reads('[[:r 0 1] [:r 1 nil]]', '[[:r 1 1] [:r 0 nil]]'), [], 1],
  ])('%s', async (_, text, args, status) => {
    expect((await check(text, ...args)).status).toBe(status);
  });
});

const writeSkew =
  '{:type :invoke :process 0 :value [[:append :x 1] [:r :y nil]]} {:type :invoke :process 1 :value [[:append :y 1] [:r :x nil]]}' +
  '{:type :ok :process 0 :value [[:append :x 1] [:r :y []]]} {:type :ok :process 1 :value [[:append :y 1] [:r :x []]]}';
const overwritten =
  '{:type :ok :process 0 :value [[:w :x 1]]} {:type :ok :process 0 :value [[:w :x 2]]} {:type :ok :process 0 :value [[:r :x 1]]}'.replace(
    /\{:type :ok (.*?)\}/g,
    '{:type :invoke $1} {:type :ok $1}',
  );

const readsFirst =
  '{:type :info :process :nemesis :f :start :value [[:w 1]]} {:type :invoke :process 2 :value [[:r :x nil]]} {:type :ok :process 2 :value [[:r :x nil]]}';

describe('transactions', () => {
  it.each([
    ['are detected by their micro-operations', writeSkew, [], 1],
    ['are detected by the first write', readsFirst + writeSkew, [], 1],
    ['also among operations of other names', written + writeSkew, [], 254],
    ['may be read-only', readsFirst, [], 2],
    ['with keys are checked per key', writeSkew.replaceAll(':process', ':key 1 :process'), [], 1],
    [
      'are checked against the requested models',
      writeSkew,
      ['--consistency-models', 'read-committed, snapshot-isolation'],
      0,
    ],
    ['and for the requested anomalies', writeSkew, ['--anomalies', 'G2-item'], 1],
    ['an explicit consistency model', writeSkew, ['--checker', 'list-append', '--consistency-models', 'PL-3'], 1],
    ['an explicit checker', writeSkew, ['--checker', 'list-append', '--anomalies', 'G0,G1'], 0],
    ['on registers reveal little about version order', overwritten, ['--consistency-models', 'serializable'], 0],
    [
      'may read the initial value',
      readOf('[[:r :x 5]]').replaceAll(':f :read', ''),
      ['--checker', 'rw-register', '--initial', '5'],
      2,
    ],
  ])('%s: %s %j', async (_, text, args, status) => {
    expect((await check(text, ...args)).status).toBe(status);
  });

  it('must all have keys, or none', async () => {
    const { stderr, status } = await check(writeSkew + writeSkew.replaceAll(':process', ':key 5 :process'));
    expect(stderr).toMatch(/operation 4 .* key 5/);
    expect(status).toBe(254);
  });

  it('report the models that are ruled out, and the edges of the cycle', async () => {
    const { stdout } = await check(writeSkew, '--json');
    const { checkers, anomalies } = JSON.parse(stdout) as Results;
    expect(checkers['list-append']?.stats).toMatchObject({
      not: ['repeatable-read'],
      requested: 'strong-serializable',
    });
    expect(anomalies).toMatchObject([{ kind: 'G2-item', details: { edges: [{ kind: 'rw' }, { kind: 'rw' }] } }]);
  });
});

describe('bad usage', () => {
  it.each([
    [['--model', 'juggling'], 'there is no model "juggling"', 'cas-register'],
    [['--model', 'cas-regsiter'], 'there is no model "cas-regsiter"', 'Did you mean cas-register?'],
    [['--checker', 'juggling'], 'there is no checker "juggling"', 'linearizability'],
    [['--checker', 'bank'], 'line 1: operation 0 (write): bank', '--model cas-register'],
    [
      ['--consistency-models', 'perfect', '--checker', 'list-append'],
      'no consistency model "perfect"',
      'snapshot-isolation',
    ],
    [['--anomalies', 'G7', '--checker', 'list-append'], 'no anomaly "G7"', 'G-single'],
    [['--anomalies', 'G0'], 'register does not support --anomalies', 'list-append'],
    [['--checker', 'list-append'], 'expected an array of micro-operations', 'another checker'],
    [['--checker', 'total-order', '--model', 'register'], 'does not support --model', 'Remove'],
    [['--model', 'mutex'], 'line 1: operation 0 (write): mutex', 'mutex supports acquire, release'],
    [['--checker', 'sessions', '--nil-read', 'absent'], 'sessions does not support --nil-read', 'linearizability'],
    [['--memory', 'lots'], '--memory "lots"', '512M'],
    [['--time', 'soon'], '"soon" is not a duration', '500ms'],
    [['--format', 'xml'], '--format "xml"', 'porcupine'],
    [['--nil-read', 'maybe'], '--nil-read "maybe"', 'absent'],
    [['--format', 'porcupine'], 'line 1', '--format'],
    [['--format', 'jsonl'], 'not JSON', '--format'],
  ])('%j', async (args, problem, remedy) => {
    const text = args.includes('porcupine') ? 'INFO  jepsen.util - 0\t:invoke\n' : `[${written}${readOf('1')}]`;
    const { status, stdout, stderr } = await check(text, ...args);
    expect(stderr).toContain(problem);
    expect(stderr).toContain(remedy);
    expect(stderr).not.toMatch(/\n\s+at /);
    expect([stdout, status]).toEqual(['', 254]);
  });

  it('reports misspelled and incompatible operations', async () => {
    const misspelled = await check('{:type :invoke :process 0 :f :incremnt}');
    expect(misspelled.stderr).toContain('line 1: operation 0 (incremnt): no checker');
    expect(misspelled.stderr).toContain('Did you mean increment?');
    const mixed = await check('{:type :invoke :process 0 :f :generate} {:type :invoke :process 1 :f :acquire}');
    expect(mixed.stderr).toContain('--checker unique-ids; acquire: --model mutex');
  });

  it('points to --rename for an operation under another name', async () => {
    const locked = '{"process":0,"f":"lock","start":1,"end":2}';
    expect((await check(locked)).stderr).toMatch(/acquire.*--rename lock=/);
    expect((await check(locked, '--rename', 'lock=acquire')).status).toBe(0);
  });

  it('refuses Python reprs and unknown fields', async () => {
    const printed = await check("{'process': 1, 'type': 'invoke', 'f': 'read', 'value': None}\n");
    expect(printed.stderr).toContain('json.dumps');
    const renamed = await check('{"client":"a","op":"write","value":1,"status":"ok"}');
    expect(renamed.stderr).toContain('"client", "op", "status"');
    expect([printed.status, renamed.status]).toEqual([254, 254]);
  });

  it('fails if no checker supports the operations', async () => {
    const { status, stderr } = await check('{:type :invoke :process 0 :f :juggle}');
    expect(stderr).toContain('operation 0 (juggle): no checker');
    expect(status).toBe(254);
  });
});

it('lists the models and the checkers apart', async () => {
  const { stdout } = await run(['list', 'models']);
  expect(stdout).toMatch(/^ {2}cas-register +a value/m);
  expect(stdout).not.toContain('bank');
  const checkers = await run(['list', 'checkers', '--json']);
  const { checkers: names } = JSON.parse(checkers.stdout) as { checkers: { name: string }[] };
  expect(names.map(({ name }) => name)).toEqual(
    expect.arrayContaining(['total-order', 'linearizability', 'bank', 'set-full']),
  );
});

type Row = Readonly<Record<string, unknown>>;

const jsonl = (rows: readonly Row[]) => rows.map((row) => `${JSON.stringify(row)}\n`).join('');

const edn = (rows: readonly Row[]) =>
  rows
    .map(({ type, process, f, value }) => `{:type :${type} :process ${process} :f :${f} :value ${formatEdn(value)}}\n`)
    .join('');

/** The successive calls of one client, as JSON lines. */
const sequential = (...rows: readonly Row[]) =>
  jsonl(rows.map((row, at) => ({ process: 0, start: 10 * at + 1, end: 10 * at + 2, ...row })));

const ednCall = (f: string, value: unknown, result = value, type = 'ok') =>
  edn([
    { type: 'invoke', process: 0, f, value },
    { type, process: 0, f, value: result },
  ]);

async function resultsOf(text: string, ...flags: string[]): Promise<Results> {
  return JSON.parse((await check(text, ...flags, '--json')).stdout);
}

interface PublicReport {
  readonly name: string;
  readonly format?: 'edn';
  readonly history: readonly Row[];
  readonly checks: readonly { readonly arguments: string[]; readonly valid: boolean | 'not false' | 'refused' }[];
}

describe('histories rebuilt from public bug reports', () => {
  const lines = readFileSync(new URL('public-reports.jsonl', import.meta.url), 'utf8')
    .trim()
    .split('\n');
  const reports = lines.map((line): PublicReport => JSON.parse(line));
  const statuses = { true: [0], false: [1], 'not false': [0, 2], refused: [254] };

  it.each(reports)('$name', async ({ format, history, checks }) => {
    for (const { arguments: flags, valid } of checks) {
      const { status } = await check(format === 'edn' ? edn(history) : jsonl(history), ...flags);
      expect(statuses[`${valid}`], flags.join(' ')).toContain(status);
    }
  });

  it('an append that its list has grown past is lost, if real-time order is promised', async () => {
    const text = jsonl(reports.find(({ name }) => name.startsWith('ydb#2765'))!.history);
    const { findings, anomalies } = await resultsOf(text);
    expect(findings).toMatchObject([{ kind: 'lost', count: 1 }]);
    expect(anomalies[0]?.details).toEqual({ key: 'k', value: '20' });
    expect((await resultsOf(text, '--consistency-models', 'serializable')).valid).toBe(true);
  });
});

const txn = (...step: unknown[]) => ({ f: 'txn', value: [step], result: [step] });

it('an append that only the last read misses is not called lost', async () => {
  const { findings } = await resultsOf(sequential(txn('append', 'x', 1), txn('append', 'x', 2), txn('r', 'x', [1])));
  expect(findings).toMatchObject([{ kind: 'G-single-realtime' }]);
});

describe.each([
  ['lists', txn('append', 'x', 1), txn('r', 'x', [1]), []],
  ['register transactions', txn('w', 'x', 1), txn('r', 'x', 1), []],
  ['registers', { f: 'write', value: 1 }, { f: 'read', result: 1 }, []],
  ['sessions', { f: 'write', value: 1 }, { f: 'read', result: 1 }, ['--checker', 'sessions']],
])('a failed write that began after a read is not its source: %s', (name, write, read, flags) => {
  const failed = { ...write, type: 'fail' };

  it('an earlier attempt is cited', async () => {
    expect((await resultsOf(sequential(failed, read, failed), ...flags)).anomalies).toMatchObject([{ lines: [1, 2] }]);
  });

  it('without one, only the read is', async () => {
    const start = name === 'lists' ? [] : ['--initial', 'null'];
    expect((await resultsOf(sequential(read, failed), ...flags, ...start)).anomalies).toMatchObject([{ lines: [1] }]);
  });
});

describe.each([
  [[1], true],
  [[2], true],
  [[1, 2], true],
  [[2, 1], false],
  [[null], false],
])('a session writes 1, times out writing 2, and reads %j', (reads, valid) => {
  it('sessions', async () => {
    const calls = [
      ednCall('write', 1),
      ednCall('write', 2, 2, 'info'),
      ...reads.map((value) => ednCall('read', null, value)),
    ];
    expect((await resultsOf(calls.join(''), '--checker', 'sessions')).valid).toBe(valid);
  });

  it.each(['w', 'append'])('transactions with %s', async (f) => {
    const results = reads.map((value) => (f === 'w' ? value : [1, 2].slice(0, value ?? 0)));
    const text = sequential(
      txn(f, 'x', 1),
      { ...txn(f, 'x', 2), type: 'info' },
      ...results.map((value) => txn('r', 'x', value)),
    );
    expect((await resultsOf(text, '--consistency-models', 'strong-session-serializable')).valid).toBe(valid);
  });
});

it.each([
  ['queue', 'enqueue', 1, 'dequeue'],
  ['set', 'add', 1, 'read'],
  ['log', 'append', 1, 'read'],
  ['counter', 'add', 1, 'read'],
  ['kv-append', 'append', 'a', 'get'],
])('in EDN, nil means that a %s is empty', async (model, write, value, read) => {
  const [update, nil] = [ednCall(write, value), ednCall(read, null)];
  expect((await check(update + nil, '--model', model)).status).toBe(1);
  expect((await check(nil + update, '--model', model)).status).toBe(0);
  expect((await check(update + nil, '--model', model, '--nil-read', 'unknown')).status).toBe(0);
});

describe('versions', () => {
  const put = (key: string, version: unknown) => ({ f: 'put', key, value: 1, version });
  const grants = (...fields: Row[]) => fields.flatMap((field) => [{ f: 'acquire', ...field }, { f: 'release' }]);

  it.each<[string, Row[], number, number]>([
    ['a repeated version', [put('x', 5), put('x', 5)], 1, 1],
    ['a lower one on another key', [put('x', 5), put('y', 4)], 0, 1],
    ['a restart after a delete', [put('x', 5), { f: 'delete', key: 'x' }, put('x', 1)], 0, 1],
    ['a read of an older key', [put('x', 4), put('y', 5), { f: 'get', key: 'x', result: 1, version: 4 }], 0, 0],
    ['versions beyond 2^53', [put('x', '9007199254740992'), put('x', '9007199254740993')], 0, 0],
    ['rising tokens', grants({ result: 1 }, { result: 2 }), 0, 0],
    ['falling tokens', grants({ result: 2 }, { result: 1 }), 1, 1],
    ['a repeated token', grants({ version: 1 }, { version: 1 }), 1, 1],
    ['the status of SETNX', grants({ result: 1 }, { result: 1 }), 0, 2],
    ['numbered owners', grants({ value: 3, result: 3 }, { value: 2, result: 2 }), 0, 2],
  ])('%s, per key and globally', async (_, rows, perKey, globally) => {
    expect((await check(sequential(...rows))).status).toBe(perKey);
    const parser = new JsonlParser('history');
    for (const line of sequential(...rows).split('\n')) {
      parser.line(line);
    }
    const { operations } = parser.end();
    const model = getModel(rows[0]!['f'] === 'put' ? 'key-value' : 'mutex');
    expect(exitStatusOf(checkLinearizability(operations, model, { globalVersions: true }).valid)).toBe(globally);
  });

  it.each<[string, Row, unknown]>([
    ['--model key-value', { f: 'put', value: 1 }, 'etag'],
    ['--model mutex', { f: 'release' }, 1],
    ['--model queue', { f: 'enqueue', value: 1 }, 1],
    ['--checker sessions', { f: 'write', value: 1 }, 1],
    ['--checker list-append', txn('append', 'x', 1), 1],
    ['--checker total-order', { f: 'read-end', result: 0 }, 1],
  ])('%s refuses a version that it cannot check', async (choice, row, version) => {
    const text = sequential(row, { ...row, version });
    const { status, stderr } = await check(text, ...choice.split(' '));
    expect(status).toBe(254);
    expect(stderr).toMatch(/(:|line )2\b.*version/s);
    expect((await check(text, ...choice.split(' '), '--rename', 'version=')).status).not.toBe(254);
  });
});

it('checks the node logs of a run', { tags: 'slow' }, async () => {
  await withDirectory(async (directory) => {
    await runInSubprocess(['run', '--backend', 'sim', '--seed', '1', '--time-limit', '2', '--runs-dir', directory]);
    const folder = join(directory, 'latest');
    expect((await run(['check', folder, '--checker', 'logs'])).stdout).toContain('no crash report in');
    writeFileSync(join(folder, 'nodes', 'n1', 'stderr.log'), 'all is well\npanic: no leader\n');
    const crash = await run(['check', folder, '--checker', 'logs']);
    expect(crash.stdout).toContain('crash: n1 logged at line 2 of stderr.log: panic: no leader');
    expect((await run(['check', join(folder, 'history.jsonl'), '--checker', 'logs'])).stderr).toContain(
      'requires node logs',
    );
  });
});
