import { expect, it } from 'vitest';
import { searchNodeLogs } from '../../../src/controller/check/check-logs.ts';
import { RunCounters } from '../../../src/controller/run-counters.ts';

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
  expect(search({ failurePatterns: [/./] })).toMatchObject({ failing: [{ text }, { text }], suspicious: [] });
});
