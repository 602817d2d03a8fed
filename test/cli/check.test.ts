import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';
import { isLong } from '../support/long.ts';
import { runHere as run, run as runAlone, withDirectory } from './command-line.ts';

/** Runs `check` on a file of this text. */
async function check(text: string, ...words: string[]) {
  return await withDirectory(async (directory) => {
    const file = join(directory, 'history');
    writeFileSync(file, text);
    return await run(['check', file, ...words]);
  });
}

const written = '{:type :invoke :process 0 :f :write :value 1} {:type :ok :process 0 :f :write :value 1}';
const readOf = (value: string) =>
  `{:type :invoke :process 1 :f :read :value nil} {:type :ok :process 1 :f :read :value ${value}}`;
const failedCas = '{:type :invoke :process 2 :f :cas :value [1 2]} {:type :fail :process 2 :f :cas :value [1 2]}';

describe('histories from elsewhere', () => {
  it.runIf(isLong)('are judged by what their operations are', async () => {
    const good = await check(written + readOf('1'));
    expect(good.stdout).toContain('all 2 operations are linearizable');
    expect(good.status).toBe(0);
    const bad = await check(written + readOf('2'), '--json');
    const results = JSON.parse(bad.stdout) as Results;
    expect(results).toMatchObject({ valid: false, checkers: { linearizability: { valid: false } } });
    expect(results.anomalies).toMatchObject([{ kind: 'thin-air-read', operations: expect.arrayContaining([2, 3]) }]);
    expect(bad.status).toBe(1);
  });

  it.each([
    ['a read of nil says nothing in EDN', written + readOf('nil'), [], 0],
    ['unless it is said to', written + readOf('nil'), ['--nil-read', 'absent'], 1],
    ['a failed cas says nothing in EDN', written + failedCas, [], 0],
    ['unless it is said to', written + failedCas, ['--failed-cas', 'value-differed'], 1],
    ['nothing is there at first', readOf('0'), [], 1],
    ['unless it is said to', readOf('0'), ['--initial', '0'], 0],
    ['a text, with or', readOf('"a b"'), ['--initial', 'a b'], 0],
    ['without quotes', readOf('"a b"'), ['--initial', '"a b"'], 0],
    ['the model is named', written + readOf('1'), ['--model', 'register'], 0],
    ['the checker is named', written + readOf('1'), ['--checker', 'linearizability', '--model', 'cas-register'], 0],
    ['there is nothing to judge', '[]', ['--model', 'register'], 2],
    ['there is no time', written + readOf('1'), ['--time', '10', '--memory', '1G'], 0],
  ])('%s: %s %j', async (_, text, words, status) => {
    expect((await check(text, ...words)).status).toBe(status);
  });
});

it.each([
  ['', 'The history is empty'],
  ['\n\n  \n', 'The history is empty'],
  ['{"type":"invoke","process":0,"f":"read"}', 'contains only invocations'],
  ['{"type":"info","process":"nemesis","f":"start"}', 'only nemesis operations'],
])('says why there is nothing to judge in %j', async (text, why) => {
  const { status, stdout } = await check(text);
  expect(stdout).toContain(why);
  expect(status).toBe(2);
});

describe('operations that only some checkers know', () => {
  const calls = (...all: readonly (readonly [f: string, value: unknown, more?: object])[]) =>
    all
      .map(([f, value, more], at) =>
        JSON.stringify({ process: 'client-1', f, value, start: 2 * at, end: 2 * at + 1, ...more }),
      )
      .join('\n');
  const taken = calls(['add', 3], ['remove', 3], ['read', []]);
  const denied = calls(['add', 3], ['contains', 3, { result: false }]);
  const counted = calls(['increment', null], ['increment', 4], ['decrement', 2], ['read', 3]);
  const stored = calls(['put', 1, { key: 'a' }], ['get', 1, { key: 'a' }], ['delete', null, { key: 'a' }]);
  const neverFree = (end: object) => calls(['acquire', null], ['release', null], ['acquire', null, end]);
  const refusal = (code: string) => ({ type: 'fail', error: { code, message: 'no' } });
  const found = (value: unknown) => `${stored}\n${calls(['get', value, { key: 'a', start: 90, end: 91 }])}`;

  it.each([
    ['an element that was taken out', taken, [], 0],
    ['also if the name is also that of a weaker checker', taken, ['--model', 'set'], 0],
    ['or is said to be a checker', taken, ['--checker', 'set'], 0],
    ['a set that denies what it has', denied, ['--model', 'set'], 1],
    ['a counter that is incremented', counted, [], 0],
    ['with its name', counted, ['--model', 'counter'], 0],
    [
      'whose additions return the new number',
      calls(['add', 5, { result: 5 }], ['add', 2, { result: 7 }], ['read', 7]),
      [],
      0,
    ],
    ['and do not count each other', calls(['add', 5, { result: 5 }], ['add', 2, { result: 3 }], ['read', 7]), [], 1],
    [
      'or return the same number twice',
      calls(['increment', null, { result: 1 }], ['increment', null, { result: 1 }]),
      [],
      1,
    ],
    ['a cas that says no by 0, as Redis does', calls(['write', 5], ['cas', [7, 6], { result: 0 }], ['read', 5]), [], 0],
    [
      'or by false, where strings are appended to',
      calls(['append', 'a'], ['cas', ['b', 'c'], { result: false }], ['get', 'a']),
      [],
      0,
    ],
    ['a lock that is refused by 0', calls(['acquire', null, { result: 1 }], ['acquire', null, { result: 0 }]), [], 0],
    ['a lock that is refused though it is free', neverFree({ result: false }), [], 1],
    ['also by an error', neverFree(refusal('held')), [], 1],
    ['but not for another reason', neverFree(refusal('no-leader')), [], 0],
    ['or where a refusal says nothing', neverFree({ result: false }), ['--failed-cas', 'never-happened'], 0],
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
    ['an empty error, which is none', calls(['write', 5, { error: '' }], ['read', null]), [], 1],
    ['a call without a name', calls(['', 5, { f: undefined, op: 'write' }]), [], 254],
    ['a key-value store after a delete', found(null), [], 0],
    ['in which an empty text is nothing, too', found(''), ['--model', 'key-value'], 0],
    ['that brings back what was deleted', found(1), [], 1],
    ['strings that are appended to', calls(['put', 'a'], ['append', 'b'], ['get', 'ab']), ['--model', 'key-value'], 0],
    ['a queue that is drained', calls(['enqueue', 1], ['drain', [1]]), ['--model', 'queue'], 0],
  ])('%s', async (_, text, words, status) => {
    expect((await check(text, ...words)).status).toBe(status);
  });

  it('are refused by all others, with the line and what knows them', async () => {
    const { status, stderr } = await check(calls(['enqueue', 1], ['pop', 1]), '--checker', 'total-queue');
    expect(stderr).toContain('line 2: operation 2 (pop): queue does not support this operation');
    expect(stderr).toContain('stack can check pop');
    expect(status).toBe(254);
  });

  it('name the failed write of a value that was read, and the lines', async () => {
    const { stdout } = await check(calls(['write', 1, { type: 'fail' }], ['read', 1]));
    expect(stdout).toContain('The write of 1 by process client-1 had failed (operation 1). See lines 1 and 2.');
  });
});

describe('completions without invocations', () => {
  const ok = (value: string) => `{:type :ok :value ${value}}`;
  const read = ok('[[:append :x 1]]') + ok('[[:r :x [1]]]');

  it.each([
    ['are enough without the order of time', read, ['--consistency-models', 'serializable'], 0],
    ['say nothing of it', read, [], 2],
    ['show what is wrong in any order', ok('[[:append :x 1]]') + ok('[[:r :x [1 2]]]'), [], 1],
    ['do not tell which calls overlapped', '{:type :ok :f :write :value 1} {:type :ok :f :read :value 1}', [], 254],
    ['show an id that came twice', '{:type :ok :f :generate :value 1} {:type :ok :f :generate :value 1}', [], 1],
  ])('%s', async (_, text, words, status) => {
    expect((await check(text, ...words)).status).toBe(status);
  });
});

describe('what a history is of', () => {
  const txns = (...values: string[]) =>
    values
      .map(
        (value, at) =>
          `{:type :invoke :process ${at} :f :txn :value ${value}} {:type :ok :process ${at} :f :txn :value ${value}}`,
      )
      .join('\n');

  it.each([
    ['lists', txns('[[:append 0 1]]', '[[:r 0 [1]]]'), 'list-append: true', 0],
    ['registers', txns('[[:w 0 1]]', '[[:r 0 nil]]'), 'G-single-realtime', 1],
    ['whole words', txns('[[:write :x 1]]', '[[:read :x 0]]'), 'linearizability: false', 1],
    [
      'keys are told apart',
      txns('[3 [[:append 0 1]]]', '[4 [[:append 0 1]]]', '[3 [[:r 0 [1]]]]', '[4 [[:r 0 [1]]]]'),
      '2 of 2 keys are valid',
      0,
    ],
    ['on each key', txns('[3 [[:append 0 1]]]', '[4 [[:append 0 1]]]', '[4 [[:r 0 []]]]'), 'Key 4: T5', 1],
  ])('%s', async (_, text, output, status) => {
    const judged = await check(text);
    expect(judged.stdout).toContain(output);
    expect(judged.status).toBe(status);
  });

  it('keys are told apart where the model is named, too', async () => {
    const keyed = txns('[3 [[:append 0 1]]]', '[4 [[:append 0 1]]]', '[3 [[:r 0 [1]]]]', '[4 [[:r 0 [1]]]]');
    expect((await check(keyed, '--model', 'list-append')).stdout).toContain('2 of 2 keys are valid');
  });

  it('numbers that were only added may be those of a set or of a counter', async () => {
    const added = '{:type :invoke :process 0 :f :add :value 1} {:type :ok :process 0 :f :add :value 1}';
    expect((await check(added)).status).toBe(2);
    expect((await check(added, '--model', 'counter')).status).toBe(0);
  });
});

describe('checkers of single promises', () => {
  const reads = (...values: string[]) =>
    values
      .map((value) => `{:type :invoke :process 1 :f :read} {:type :ok :process 1 :f :read :value ${value}}`)
      .join('\n');

  it.each([
    ['a bank is told by its transfers', `${reads('{0 5, 1 5}')} {:type :invoke :process 0 :f :transfer}`, [], 0],
    ['a bank may be named', reads('{0 5}', '{0 6}'), ['--model', 'bank'], 1],
    ['its total may be given', reads('{0 5, 1 5}'), ['--checker', 'bank', '--total-amount', '11'], 1],
    ['no balance is below zero', reads('{0 11, 1 -1}'), ['--model', 'bank'], 1],
    ['unless it may be', reads('{0 11, 1 -1}'), ['--model', 'bank', '--negative-balances'], 0],
    ['a group has a size', reads('[[:r 0 1] [:r 1 nil]]'), ['--model', 'long-fork', '--group-size', '2'], 0],
    ['a long fork is told by its lists', reads('[[:r 0 1] [:r 1 nil]]', '[[:r 1 1] [:r 0 nil]]'), [], 1],
    ['which all reads keep to', reads('[[:r 0 1] [:r 1 nil]]'), ['--model', 'long-fork', '--group-size', '3'], 2],
  ])('%s', async (_, text, words, status) => {
    expect((await check(text, ...words)).status).toBe(status);
  });
});

it.runIf(isLong)("judges the nodes' logs of a run", async () => {
  await withDirectory(async (directory) => {
    await runAlone(['run', '--backend', 'sim', '--seed', '1', '--time-limit', '2', '--runs-dir', directory]);
    const folder = join(directory, 'latest');
    expect((await run(['check', folder, '--checker', 'logs'])).stdout).toContain('no error patterns in');
    writeFileSync(join(folder, 'nodes', 'n1', 'stderr.log'), 'all is well\npanic: no leader\n');
    const patterns = join(directory, 'patterns.json');
    writeFileSync(patterns, '[{"kind": "boast", "pattern": "well$"}]');
    const crash = await run(['check', folder, '--checker', 'logs']);
    expect(crash.stdout).toContain('crash: n1 logged at line 2 of stderr.log: panic: no leader');
    expect((await run(['check', folder, '--checker', 'logs', '--log-patterns', patterns])).stdout).toContain(
      'boast: n1',
    );
    writeFileSync(patterns, '[{"kind": "boast", "pattern": "("}]');
    expect(await run(['check', folder, '--checker', 'logs', '--log-patterns', patterns])).toMatchObject({
      status: 254,
    });
    expect((await run(['check', join(folder, 'history.jsonl'), '--checker', 'logs'])).stderr).toContain(
      'no logs of nodes',
    );
  });
});

const skewed =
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
    ['are known by their micro-operations', skewed, [], 1],
    ['are known by the first that writes', readsFirst + skewed, [], 1],
    ['also among operations of other names', written + skewed, [], 254],
    ['may do nothing but read', readsFirst, [], 2],
    ['with a key each are judged key by key', skewed.replaceAll(':process', ':key 1 :process'), [], 1],
    [
      'are held against the models asked for',
      skewed,
      ['--consistency-models', 'read-committed, snapshot-isolation'],
      0,
    ],
    ['and against the anomalies', skewed, ['--anomalies', 'G2-item'], 1],
    ['the model is named', skewed, ['--model', 'list-append', '--consistency-models', 'PL-3'], 1],
    ['the checker is named', skewed, ['--checker', 'list-append', '--anomalies', 'G0,G1'], 0],
    ['of registers say little', overwritten, ['--consistency-models', 'serializable'], 0],
    [
      'or of what it holds at first',
      readOf('[[:r :x 5]]').replaceAll(':f :read', ''),
      ['--model', 'rw-register', '--initial', '5'],
      2,
    ],
  ])('%s: %s %j', async (_, text, words, status) => {
    expect((await check(text, ...words)).status).toBe(status);
  });

  it('have keys, or have none', async () => {
    const { stderr, status } = await check(skewed + skewed.replaceAll(':process', ':key 5 :process'));
    expect(stderr).toContain('operation 4 has the key 5, but transactions before it have none');
    expect(status).toBe(254);
  });

  it('are judged with what rules out which models, and the observations', async () => {
    const { stdout } = await check(skewed, '--json');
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
    [['--model', 'long-fork', '--group-size', '1'], '--group-size "1"', 'an integer'],
    [
      ['--model', 'bank'],
      'line 1: operation 0 (write): bank does not support this operation',
      'register, cas-register',
    ],
    [
      ['--consistency-models', 'perfect', '--model', 'list-append'],
      'no consistency model "perfect"',
      'snapshot-isolation',
    ],
    [['--anomalies', 'G7', '--model', 'list-append'], 'no anomaly "G7"', 'G-single'],
    [['--anomalies', 'G0'], 'register does not know --anomalies', 'list-append'],
    [['--model', 'list-append'], 'expected an array of micro-operations', 'another model'],
    [['--checker', 'total-order', '--model', 'register'], 'does not use a model', 'Leave out'],
    [
      ['--model', 'mutex'],
      'line 1: operation 0 (write): mutex does not support this operation',
      'mutex supports acquire, release',
    ],
    [['--model', 'sessions', '--nil-read', 'absent'], 'sessions does not know --nil-read', 'linearizability'],
    [['--memory', 'lots'], '--memory "lots"', '512M'],
    [['--time', 'soon'], '"soon" is not a duration', '500ms'],
    [['--format', 'xml'], '--format "xml"', 'porcupine'],
    [['--nil-read', 'maybe'], '--nil-read "maybe"', 'absent'],
    [['--format', 'porcupine'], 'line 1', '--format'],
    [['--format', 'jsonl'], 'not JSON', '--format'],
  ])('%j', async (words, problem, remedy) => {
    const text = words.includes('porcupine') ? 'INFO  jepsen.util - 0\t:invoke\n' : `[${written}${readOf('1')}]`;
    const { status, stdout, stderr } = await check(text, ...words);
    expect(stderr).toContain(problem);
    expect(stderr).toContain(remedy);
    expect(stderr).not.toMatch(/\n\s+at /);
    expect([stdout, status]).toEqual(['', 254]);
  });

  it('names what is misspelled, and what does not go together', async () => {
    const misspelled = await check('{:type :invoke :process 0 :f :incremnt}');
    expect(misspelled.stderr).toContain('line 1: operation 0 (incremnt): no checker supports this operation');
    expect(misspelled.stderr).toContain('Did you mean increment?');
    const mixed = await check('{:type :invoke :process 0 :f :pop} {:type :invoke :process 1 :f :acquire}');
    expect(mixed.stderr).toContain('pop: stack; acquire: mutex');
  });

  it.each([
    [['lock', 'unlock'], 'Did you mean acquire by lock, release by unlock?'],
    [['incr', 'read'], 'Did you mean increment by incr?'],
    [['inc'], 'Did you mean increment?'],
    [['insert', 'read'], 'Did you mean add by insert?'],
    [['push', 'shift'], 'Did you mean enqueue by push, dequeue by shift?'],
  ])('says what is meant by %j', async (functions, question) => {
    const { stderr } = await check(functions.map((f, at) => `{:type :invoke :process ${at} :f :${f}}`).join('\n'));
    expect(stderr).toContain(question);
  });

  it('knows how Python prints its objects, and what others call our fields', async () => {
    const printed = await check("{'process': 1, 'type': 'invoke', 'f': 'read', 'value': None}\n");
    expect(printed.stderr).toContain('json.dumps');
    const renamed = await check('{"client":"a","op":"write","value":1,"status":"ok"}');
    expect(renamed.stderr).toContain('--rename client=process,op=f,status=type');
    expect([printed.status, renamed.status]).toEqual([254, 254]);
  });

  it('says so where no checker knows the operations', async () => {
    const { status, stderr } = await check('{:type :invoke :process 0 :f :juggle}');
    expect(stderr).toContain('operation 0 (juggle): no checker supports this operation');
    expect(status).toBe(254);
  });
});

it('lists the models and the checkers, those of single promises in both', async () => {
  const { stdout } = await run(['list', 'models']);
  expect(stdout).toMatch(/^ {2}cas-register {2}a value/m);
  expect(stdout).toMatch(/^ {2}bank {2}transfers between accounts/m);
  const checkers = await run(['list', 'checkers', '--json']);
  const { checkers: names } = JSON.parse(checkers.stdout) as { checkers: { name: string }[] };
  expect(names.map(({ name }) => name)).toEqual(
    expect.arrayContaining(['total-order', 'linearizability', 'bank', 'set-full']),
  );
});
