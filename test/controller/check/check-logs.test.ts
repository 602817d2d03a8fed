import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { searchNodeLogs } from '../../../src/controller/check/check-logs.ts';
import { RunCounters } from '../../../src/controller/run-counters.ts';
import type { LogMatch } from '../../../src/history/event-values.ts';

it('ignores a crash that is a reaction to an injected disk fault', () => {
  const tally = new RunCounters();
  for (const [node, kind] of Object.entries({ n1: 'faulty-disk', n2: 'slow-disk' })) {
    const value = { fault: `disk-${node}`, effects: [{ kind, nodes: [node] }] };
    tally.count({ process: 'nemesis', type: 'invoke', f: 'start-disk', value });
  }
  const lines = ['PANIC:  could not write to log file: Input/output error', 'WARNING: DATA RACE'];
  const logs = ['n1', 'n2'].map((node) => ({ node, source: 'stderr.log', lines }));
  const { failing } = searchNodeLogs(logs, {}, tally.damagedNodes);
  expect(failing.map(({ node, kind }) => `${node} ${kind}`)).toEqual(['n1 data-race', 'n2 crash', 'n2 data-race']);
  const segfault = {
    node: 'n1',
    source: 'stderr.log',
    lines: ['server process (PID 42) was terminated by signal 11: Segmentation fault'],
  };
  expect(searchNodeLogs([segfault], {}, tally.damagedNodes).failing).toHaveLength(1);
});

it.each([
  ['go-nil', 1],
  ['java-signal', 1],
  ['python-signal', 1],
  ['go-panic', 0],
])('excuses no segmentation fault by a disk fault, whichever line names it: %s', (name, count) => {
  const output = readFileSync(new URL(`../../cluster/crash-outputs/${name}.txt`, import.meta.url), 'utf8');
  const logs = [{ node: 'n1', source: 'stderr.log', lines: output.split('\n') }];
  expect(searchNodeLogs(logs, {}, new Set(['n1'])).failing).toHaveLength(count);
});

it.each([
  'JVM arguments: -Xmx1g -XX:+ExitOnOutOfMemoryError',
  'installed a handler for SIGSEGV',
  'recovered from panic: bad request',
  'checksum mismatch in the last record, truncating',
  'INVARIANT checks are on',
])('leaves it to the user whether this is a failure: %s', (text) => {
  const search = (system: object) =>
    searchNodeLogs([{ node: 'n1', source: 'stdout.log', lines: [text, text] }], system, new Set());
  expect(search({})).toMatchObject({ failing: [], suspicious: [{ text, line: 1 }] });
  expect(search({ ignorePatterns: [/./] })).toMatchObject({ failing: [], suspicious: [] });
  expect(search({ failurePatterns: [/./] })).toMatchObject({
    failing: [{ text }],
    unlisted: { 'failing-line': 1 },
    suspicious: [],
  });
});

const logOf = (...lines: string[]) => [{ node: 'n1', source: 'stderr.log', lines }];
const thrown = (error: string, method: string) => [error, `\tat org.example.Sync.${method}(Sync.java:67)`];

it('lists a rare line behind many repetitions of another', () => {
  const lines = [...Array.from({ length: 50 }, (_, index) => `FATAL no row ${index}`), 'FATAL no disk'];
  const { failing } = searchNodeLogs(logOf(...lines), { failurePatterns: [/FATAL/] }, new Set());
  expect(failing.map(({ text }) => text)).toEqual(['FATAL no row 0', 'FATAL no disk']);
});

it('lists a second panic of a node if it has another stack', () => {
  const panic = (name: string) => ['panic: no', '', 'goroutine 1 [running]:', `main.${name}()`, '\tmain.go:3 +0x1', ''];
  const { failing } = searchNodeLogs(logOf(...panic('load'), ...panic('load'), ...panic('save')), {}, new Set());
  expect(failing.map(({ stack }) => stack)).toEqual(['panic at main.load', 'panic at main.save']);
});

describe('a logged programming error', () => {
  const logs = logOf(
    'ERROR the thread has ended',
    ...thrown('java.lang.NullPointerException: socket', 'flush'),
    ...thrown('java.lang.NullPointerException: stream', 'flush'),
    ...thrown('java.net.ConnectException: Connection refused', 'connect'),
    ...thrown('Exception in thread "main" java.lang.AssertionError', 'load'),
  );
  const stacks = (matches: readonly LogMatch[] = []) => matches.map(({ stack }) => stack);
  const both = ['NullPointerException at Sync.flush', 'AssertionError at Sync.load'];

  it('is listed once, and is no failure', () => {
    const { failing, suspicious, loggedErrors } = searchNodeLogs(logs, {}, new Set());
    expect([failing, suspicious, stacks(loggedErrors)]).toEqual([[], [], both]);
  });

  it('is a failure if the system asks for that', () => {
    const { failing, loggedErrors } = searchNodeLogs(logs, { failOnLoggedErrors: true }, new Set());
    expect([stacks(failing), loggedErrors]).toEqual([both, undefined]);
  });

  it('is ignored by its own line, or by the one before it', () => {
    const ignorePatterns = [/thread has ended/, /stream/];
    expect(stacks(searchNodeLogs(logs, { ignorePatterns }, new Set()).loggedErrors)).toEqual(both.slice(1));
  });

  it('is excused by a disk fault only if it is an assertion', () => {
    expect(stacks(searchNodeLogs(logs, {}, new Set(['n1'])).loggedErrors)).toEqual(both.slice(0, 1));
  });
});
