import { expect, test } from 'vitest';
import { checkCrashes, unlessKilledExternally } from '../../../src/checker/health/crashes.ts';
import { checkRecovery } from '../../../src/checker/health/recovery.ts';
import type { Operation } from '../../../src/history/operation.ts';

function nemesis(f: string, value: unknown): Operation[] {
  return [
    { index: 0, time: 1, type: 'invoke', process: 'nemesis', f, value: {} },
    { index: 1, time: 2, type: 'info', process: 'nemesis', f, value },
  ];
}

test('a node that ends without a fault is a node-crash, with its last output', () => {
  const value = {
    node: 'n2',
    exitCode: 1,
    output: 'n2 is ready\n2026-12-24T04:11:41.692Z stopped: the term never goes back.\n',
  };
  const { valid, anomalies } = checkCrashes(nemesis('node-crash', value));
  expect(valid).toBe(false);
  expect(anomalies).toMatchObject([{ kind: 'node-crash', nodes: ['n2'], operations: [1] }]);
  expect(anomalies[0]?.sentence).toMatchSnapshot();
});

test('a node that exceeds its container memory limit is a node-crash', () => {
  const value = { node: 'n2', cause: 'memory-limit', exitCode: 137, output: '' };
  const { valid, anomalies } = checkCrashes(nemesis('node-crash', value));
  expect(valid).toBe(false);
  expect(anomalies[0]?.sentence).toContain('OOM-killed');
});

test.each([
  ['machine-memory', 'the host ran out of memory'],
  ['operator', 'its container was stopped'],
  ['unknown-signal', 'it received a SIGKILL that came from neither the harness nor Docker'],
])('a node that was killed externally (%s) makes the verdict unknown', (cause, culprit) => {
  const result = checkCrashes(nemesis('node-crash', { node: 'n2', cause, exitCode: 137, output: '' }));
  expect(result).toMatchObject({ valid: 'unknown', anomalies: [] });
  expect(result.reason).toContain(`n2 was killed externally: ${culprit}`);
});

test.each([
  ['operator', 'unknown'],
  ['itself', false],
])('after an exit caused by %s, a failed recovery has the verdict %s', (cause, valid) => {
  const failed = { valid: false, reason: 'n1 did not recover.', anomalies: [] };
  expect(
    unlessKilledExternally(failed, nemesis('node-crash', { node: 'db', cause, exitCode: 137, output: '' })).valid,
  ).toBe(valid);
});

test('a node that a supervisor restarted is only mentioned, unless it stays down', () => {
  const ended = { node: 'n2', cause: 'itself', exitCode: 1, output: 'left the cluster' };
  const restarts = [1, 2].flatMap((restart) => nemesis('node-crash', { ...ended, restart }));
  expect(checkCrashes(restarts)).toMatchObject({
    valid: true,
    reason: '2 node crashes followed by a restart (n2)',
  });
  expect(checkCrashes([...restarts, ...nemesis('node-crash', ended)]).anomalies).toMatchObject([
    {
      sentence: 'The process of n2 crashed with exit code 1: left the cluster. It had been restarted 2 times.',
    },
  ]);
});

test('is valid without crashes', () => {
  expect(checkCrashes([])).toMatchObject({ valid: true, anomalies: [] });
});

test('a node that does not respond in time after the heal is no-recovery', () => {
  const silent = { n2: { error: 'connect ECONNREFUSED 10.0.0.2:1 (ECONNREFUSED)', output: 'starting\nno cookie\n\n' } };
  const members = [
    { id: 'n1', role: 'voter' },
    { id: 'n2', role: 'learner' },
  ];
  const states = { n1: { isLeader: true, term: 3, lastIndex: 20, commitIndex: 18, members }, n2: null };
  const value = { timeoutMs: 30_000, recovered: false, answeredAfterMs: { n1: 12, n2: null }, silent, states };
  const { valid, anomalies } = checkRecovery(nemesis('recovery', value));
  expect(valid).toBe(false);
  expect(anomalies).toMatchObject([{ kind: 'no-recovery', nodes: ['n2'], operations: [1] }]);
  expect(anomalies[0]?.sentence).toMatchSnapshot();
});

test('no-recovery quotes an error once for all nodes that have it', () => {
  const closed = { error: 'pool closed', output: '' };
  const silent = { n3: closed, n2: { error: 'timeout', output: '' }, n1: closed };
  const value = { timeoutMs: 30_000, recovered: false, answeredAfterMs: { n1: null, n2: null, n3: null }, silent };
  expect(checkRecovery(nemesis('recovery', value)).anomalies[0]?.sentence).toMatch(
    /The last error of n1 and n3: pool closed. No output. The last error of n2: timeout. No output.$/,
  );
});

test('no-recovery does not claim that all faults were healed if one was not', () => {
  const value = { timeoutMs: 30_000, recovered: false, answeredAfterMs: { n1: null } };
  const fault = nemesis('start-membership', { fault: 'membership-1', description: 'n1 is left out' });
  const history = [...fault, ...nemesis('recovery', value)];
  expect(checkRecovery(history).reason).toMatchSnapshot();
});

test('the first sentence mentions an unfinished membership change', () => {
  const members = [
    { id: 'n1', role: 'voter' },
    { id: 'n2', role: 'incoming' },
  ];
  const states = { n1: { isLeader: true, term: 3, lastIndex: 20, commitIndex: 20, members }, n2: null };
  const value = {
    timeoutMs: 30_000,
    recovered: false,
    answeredAfterMs: { n1: 1, n2: 2 },
    membersAfterMs: null,
    states,
  };
  expect(checkRecovery(nemesis('recovery', value)).reason).toMatchSnapshot();
});

test('the first sentence quotes an error shared by all unresponsive nodes', () => {
  const node = (error: string) => ({ error, output: 'ready' });
  const value = { timeoutMs: 30_000, recovered: false, answeredAfterMs: { n1: null, n2: null, n3: null } };
  const firstWith = (...errors: readonly string[]): string | undefined => {
    const silent = Object.fromEntries(errors.map((error, index) => [`n${index + 1}`, node(error)]));
    return checkRecovery(nemesis('recovery', { ...value, silent })).reason;
  };
  const failure = 'n1, n2, n3 did not complete an operation within 30 s after all faults were healed';
  expect(firstWith('too much waits', 'too much waits', 'too much waits')).toBe(`${failure}: too much waits.`);
  expect(firstWith('too much waits', 'no leader', 'no leader')).toBe(`${failure}.`);
});

test('names the missing entries of a node that does not recover', () => {
  const states = {
    n1: { isLeader: false, term: 3, lastIndex: 14, commitIndex: 14 },
    n2: { isLeader: true, term: 3, lastIndex: 105, commitIndex: 104, matchIndexes: { n1: 13, n3: 105 } },
    n3: { isLeader: false, term: 3, lastIndex: 105, commitIndex: 104 },
  };
  const value = { timeoutMs: 30_000, recovered: false, answeredAfterMs: { n1: null, n2: 4, n3: null }, states };
  expect(checkRecovery(nemesis('recovery', value)).anomalies[0]?.sentence).toMatch(
    /^n1, n3 did .* healed: the log of n1 ended at entry 14, and entry 104 was committed; the leader n2 had matchIndex 13 for it\. At the end/,
  );
});

test.each([
  [{ n1: 12, n2: 13 }, /^Not all nodes became voters again within 30 s/, []],
  [{ n1: 12, n2: null }, /^n2 did not complete an operation, and not all nodes became voters again, within/, ['n2']],
])('a membership that is not restored is no-recovery (%j)', (answeredAfterMs, sentence, nodes) => {
  const value = { timeoutMs: 30_000, recovered: false, answeredAfterMs, membersAfterMs: null };
  const { valid, anomalies } = checkRecovery(nemesis('recovery', value));
  expect(valid).toBe(false);
  expect(anomalies).toMatchObject([{ kind: 'no-recovery', sentence: expect.stringMatching(sentence), nodes }]);
});

test('reports how long the recovery took', () => {
  const value = { timeoutMs: 30_000, recovered: true, answeredAfterMs: { n1: 12, n2: 340 } };
  const result = checkRecovery(nemesis('recovery', value));
  expect(result.valid).toBe(true);
  expect(result.reason).toContain('within 340 ms');
});

test('a run that ended before recovery was tried is unknown', () => {
  expect(checkRecovery([]).valid).toBe('unknown');
  expect(checkRecovery(nemesis('recovery', {}).slice(0, 1)).valid).toBe('unknown');
});

test('a node that received no requests is not at fault', () => {
  const value = { timeoutMs: 30_000, recovered: false, answeredAfterMs: { n1: 12, n2: null } };
  const [begun, ended] = nemesis('recovery', value) as [Operation, Operation];
  const request = { process: 1, f: 'read', node: 'n2' };
  const error = { code: 'not-sent', message: 'the client program for n2 has not started yet' };
  const history: readonly Operation[] = [
    begun,
    { index: 1, time: 1, type: 'invoke', ...request },
    { index: 2, time: 2, type: 'fail', ...request, error },
    { ...ended, index: 3 },
  ];
  const { valid, reason } = checkRecovery(history);
  expect(valid).toBe('unknown');
  expect(reason).toMatch(
    /^n2 did not complete an operation within 30 s .*, but clients were not connected, so most operations were never sent$/,
  );
});
