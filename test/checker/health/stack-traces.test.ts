import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { noteSecret, withSecrets } from '../../../src/base/secrets/secrets.ts';
import { readStackTraces } from '../../../src/checker/health/stack-traces.ts';

/** The files are the output of the real runtimes. */
const outputOf = (name: string) =>
  readFileSync(new URL(`../../cluster/crash-outputs/${name}.txt`, import.meta.url), 'utf8');

const stacksIn = (output: string) =>
  readStackTraces(output.split('\n')).map(({ stack, isProgrammingError }) => [stack, isProgrammingError]);

it('reads the root causes of the JVM, whatever wraps them or is suppressed', () => {
  expect(stacksIn(outputOf('java-logged'))).toEqual([
    ['NullPointerException at Server$Log.last, Server.flush, Server.lambda$main', true],
    ['ConnectException at Server.main', false],
    ['NoSuchElementException at Server.main', true],
    ['StackOverflowError at Server.even, Server.odd', true],
  ]);
});

it('reads the last error of a chain in Python, because the others were handled', () => {
  expect(stacksIn(outputOf('python-logged'))).toEqual([
    ['IndexError at server.leader, server', true],
    ['LookupError at server.lookup, server', false],
    [expect.stringMatching(/^ConnectionRefusedError/), false],
    [expect.stringMatching(/^TypeError/), true],
  ]);
});

describe.each([
  ['console.error', `console.error('the request failed:', error)`],
  ['console.error after a label', `console.error('Error:', error)`],
  ['a JSON logger', 'console.error(JSON.stringify({ level: 50, err: { stack: error.stack } }))'],
])('an error of Node.js that %s prints', (_, print) => {
  it.each([
    ['undefined.length', 'TypeError', true],
    ['missing()', 'ReferenceError', true],
    ['assert.equal(1, 2)', 'AssertionError [ERR_ASSERTION]', true],
    ['Buffer.alloc(1).readInt32BE(7)', 'RangeError [ERR_BUFFER_OUT_OF_BOUNDS]', true],
    [`JSON.parse('{')`, 'SyntaxError', false],
    [`new URL('nowhere')`, 'TypeError', false],
    [`fs.readFileSync('/no/such/file')`, 'Error', false],
  ])('from %s', (code, type, isProgrammingError) => {
    const program = `function handle() { ${code} } try { handle() } catch (error) { ${print} }`;
    const { stderr } = spawnSync(process.execPath, ['-e', program], { encoding: 'utf8' });
    expect(stacksIn(stderr)).toEqual([[expect.stringContaining(type), isProgrammingError]]);
    expect(stacksIn(stderr)[0]![0]).toMatch(/ at \[eval\]\.handle$/);
  });
});

it('does not take a refused connection of fetch for a mistake, although it is a TypeError', () => {
  const program = `fetch('http://127.0.0.1:2').catch((error) => console.error(error, '\\n', error.stack))`;
  const { stderr } = spawnSync(process.execPath, ['-e', program], { encoding: 'utf8' });
  expect(stderr).toContain('TypeError: fetch failed');
  expect(stacksIn(stderr).filter(([, isProgrammingError]) => isProgrammingError)).toEqual([]);
});

it('skips the frames of a logger that panics for its caller', () => {
  const calls = [
    'go.uber.org/zap/zapcore.(*CheckedEntry).Write(0xc0, {0x0, 0x0})',
    'go.uber.org/zap.(*SugaredLogger).Panicf(...)',
    'go.etcd.io/raft/v3.(*raftLog).commitTo(0xc0, 0x5)',
    'go.etcd.io/raft/v3.(*raft).handleHeartbeat.func1(_)',
  ];
  const frames = calls.flatMap((call) => [call, '\t/src/file.go:12 +0x1d']);
  const output = ['panic: tocommit(5) is out of range', '', 'goroutine 7 [running]:', ...frames].join('\n');
  expect(stacksIn(output)).toEqual([['panic at raft.raftLog.commitTo, raft.raft.handleHeartbeat', false]]);
});

it('skips the frames of a handler that recovers and panics again', () => {
  const output = [
    'panic: bad entry [recovered]',
    '',
    'goroutine 1 [running]:',
    'example.org/util.HandleCrash()',
    '\t/src/util/crash.go:12 +0x1d',
    'panic({0x1, 0x2})',
    '\t/usr/local/go/src/runtime/panic.go:770 +0x132',
    'example.org/db.(*Store).apply(0xc0)',
    '\t/src/db/store.go:40 +0x110',
  ];
  expect(stacksIn(output.join('\n'))).toEqual([['panic at db.Store.apply', false]]);
});

it('finds no error in a dump of threads, or in the mere name of one', () => {
  const dump = ['"main" #1 prio=5', '   java.lang.Thread.State: RUNNABLE', '\tat org.example.Main.main(Main.java:1)'];
  expect(stacksIn([...dump, 'java.lang.NullPointerException', 'INFO done'].join('\n'))).toEqual([]);
});

const frame = '\tat org.example.Sync.flush(Sync.java:67)';
const nullPointer = ['NullPointerException at Sync.flush', true];

it.each([
  ['on the line of the log entry', ['ERROR cannot flush: java.lang.NullPointerException', frame], [nullPointer]],
  ['in colour', ['\x1b[31mjava.lang.NullPointerException\x1b[0m', frame], [nullPointer]],
  ['without frames, before a dump', ['java.lang.NullPointerException', '"main" #1 prio=5', frame], []],
  [
    'after a cause without frames',
    ['org.example.Failed', frame, 'Caused by: java.net.ConnectException', 'java.lang.NullPointerException', frame],
    [[undefined, false], nullPointer],
  ],
  [
    'that is an assertion with a cause',
    ['java.lang.AssertionError', frame, 'Caused by: java.io.IOException', frame],
    [['AssertionError at Sync.flush', true]],
  ],
])('reads an error of the JVM %s', (_, lines, expected) => {
  expect(stacksIn(lines.join('\n'))).toEqual(expected);
});

it('reads the errors in an exception group of Python', () => {
  expect(stacksIn(outputOf('python-group'))).toContainEqual(['KeyError at server.load', true]);
});

it('tells anonymous functions apart by their message, without its data or secrets', () =>
  withSecrets({ declared: [], common: [] }, async () => {
    noteSecret('correct-horse-battery-9', true);
    const output = `TypeError: no 'alice' for correct-horse-battery-9\n    at /app/server.js:1:1`;
    expect(stacksIn(output)).toEqual([["TypeError: no '#' for [redacted] at server", false]]);
  }));

it.each([`{"stack":"Error\\n    at ${'\\"'.repeat(5e6)}`, `${'a.'.repeat(8e6)}\n${frame}`])(
  'survives a huge line (%#)',
  (output) => expect(stacksIn(output)).toEqual([]),
);
