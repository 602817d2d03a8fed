import { describe, expect, it } from 'vitest';
import { analyzeHistory, analyzeStream } from '../../src/checker/analyze.ts';
import { independently } from '../../src/checker/compose.ts';
import { checkListAppend } from '../../src/checker/elle/check.ts';
import { describeImpact, describeOutage, describeQuorum } from '../../src/checker/health/outages.ts';
import { twoLeaderWarnings } from '../../src/checker/health/two-leaders.ts';
import { checkSetFull } from '../../src/checker/invariants/set-full.ts';
import { checkRegister } from '../../src/checker/linearizability/register.ts';
import { checkProtocol } from '../../src/checker/protocol.ts';
import type { NewOperation, Operation } from '../../src/history/operation.ts';
import { accountOf, describeFaults } from '../../src/report/account.ts';
import { faultlessOutages } from '../../src/report/digest.ts';

type Timed = readonly [seconds: number, operation: NewOperation];

function historyOf(...events: readonly Timed[]): Operation[] {
  const sorted = events.toSorted(([a], [b]) => a - b);
  return sorted.map(([seconds, operation], index) => ({ ...operation, index, time: Math.round(seconds * 1e9) }));
}

let nextProcess = 0;

function call(at: number, operation: Partial<NewOperation> = {}, seconds = 0.002): Timed[] {
  const base = { f: 'write', process: nextProcess++, type: 'ok', ...operation } as const;
  return [
    [at, { ...base, type: 'invoke' }],
    [at + seconds, base],
  ];
}

function fault(nemesis: string, from: number, to: number, hit: readonly string[]): Timed[] {
  const value = { fault: nemesis, hit, leavesQuorum: true, nodeCount: 5, effective: true };
  return [
    ...call(from, { f: `start-${nemesis}`, process: 'nemesis', type: 'info', value }, 0),
    ...call(to, { f: `stop-${nemesis}`, process: 'nemesis', type: 'info', value }, 0),
  ];
}

const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

describe('findings', () => {
  it.each([
    [
      ['not-converged', 'duplicated'],
      ['safety: duplicated', 'liveness: not-converged'],
    ],
    [
      ['not-converged', 'log-matching'],
      ['safety: log-matching', 'liveness: not-converged'],
    ],
    [
      ['hang', 'log-matching'],
      ['safety: log-matching', 'liveness: hang'],
    ],
    [['election-timer', 'one-vote'], ['safety: election-timer']],
    [['no-recovery', 'stalled'], ['liveness: no-recovery']],
    [['same-members'], ['liveness: same-members']],
    [['membership-change'], ['safety: membership-change']],
    [['node-crash'], ['crash: node-crash']],
    [['true-status'], ['safety: true-status']],
  ])('keeps safety apart from liveness: %j', (kinds, expected) => {
    const anomalies = kinds.map((kind) => ({ kind, sentence: 'Wrong.', operations: [1] }));
    const { findings } = analyzeHistory(historyOf(...call(1)), { a: () => ({ valid: false, reason: '', anomalies }) });
    expect(findings.map(({ severity, kind }) => `${severity}: ${kind}`)).toEqual(expected);
  });

  it('classes a forbidden line in a log as a crash, whatever its name', () => {
    const anomalies = [{ kind: 'not-converged', sentence: 'Logged.', operations: [] }];
    const { findings } = analyzeHistory(historyOf(...call(1)), {
      logs: () => ({ valid: false, reason: '', anomalies }),
    });
    expect(findings).toMatchObject([{ severity: 'crash' }]);
  });

  it('names a fault that the run ended too early to measure, as a shrunk run often does', () => {
    const start = call(0, { f: 'start-network', process: 'nemesis', type: 'info', value: { fault: 'F1' } }, 0);
    const anomalies = [{ kind: 'duplicated', sentence: 'Twice.', operations: [3] }];
    const results = analyzeHistory(historyOf(...start, ...call(1)), {
      a: () => ({ valid: false, reason: '', anomalies }),
    });
    expect(results).toMatchObject({ faults: [{ effective: false }], findings: [{ faults: [0] }] });
  });

  /** Analyzes one anomaly of each kind, a second apart and in this order. */
  function findingsOf(...kinds: readonly string[]) {
    const history = historyOf(...kinds.flatMap((_, index) => call(2 * index)));
    const anomalies = kinds.map((kind, index) => ({ kind, sentence: `A ${kind}.`, operations: [2 * index + 1] }));
    const acknowledgedWrites = kinds.length;
    return analyzeHistory(history, { a: () => ({ valid: false, reason: '', anomalies, acknowledgedWrites }) });
  }

  it.each([
    [['lost', 'split-brain', 'realtime'], ['lost']],
    [
      ['stalled', 'lost', 'node-crash'],
      ['lost', 'node-crash', 'stalled'],
    ],
    [['G2-item', 'G-single-realtime'], ['G-single-realtime']],
    [['node-crash', 'crash', 'no-recovery'], ['node-crash']],
    [
      ['G2-item', 'node-crash'],
      ['G2-item', 'node-crash'],
    ],
    [
      ['lost', 'duplicated'],
      ['lost', 'duplicated'],
    ],
    [
      ['G2-item', 'lost'],
      ['G2-item', 'lost'],
    ],
    [
      ['constructor', '__proto__'],
      ['constructor', '__proto__'],
    ],
  ])('of %j are %j', (kinds, expected) => {
    const { findings, anomalies } = findingsOf(...kinds);
    expect(findings.map(({ kind }) => kind)).toEqual(expected);
    expect(findings.flatMap((finding) => finding.anomalies).sort()).toEqual([...anomalies.keys()]);
  });

  it.each([
    [['n4', 'n4'], 0, /^1 replica /],
    [['n4', 'n2', 'n4'], 0, /^2 replicas /],
    [['n4', 'n4'], 5, /^At least 1 replica /],
  ])('count each replica of %j once, with %i unlisted anomalies', (nodes, omitted, title) => {
    const kind = 'not-converged';
    const anomalies = nodes.map((node) => ({ kind, sentence: 'It is behind.', operations: [1], nodes: [node] }));
    const { findings } = analyzeHistory(historyOf(...call(0)), {
      a: () => ({ valid: false, reason: '', anomalies, unlisted: { [kind]: omitted } }),
    });
    expect(findings[0]?.title).toMatch(title);
  });

  it('count a stale read once, however many elements it misses', () => {
    const history = historyOf(
      ...range(15).flatMap((value) => call(value, { f: 'add', value })),
      ...call(20, { f: 'read', value: [] }),
      ...call(21, { f: 'read', value: range(15) }),
    );
    const { findings } = analyzeHistory(history, { set: () => checkSetFull(history, { linearizable: true }) });
    expect(findings).toMatchObject([{ count: 1, title: expect.stringMatching(/^1 read /) }]);
  });

  it('are each named once in the summary', () => {
    expect(findingsOf('lost', 'realtime', 'node-crash').summary).toMatchSnapshot();
  });

  it('mark every lost element of every key at its acknowledgement', () => {
    const adds = range(40).flatMap((value) => call(value, { f: 'add', key: value % 2, value }));
    const history = historyOf(...adds, ...[0, 1].flatMap((key) => call(50, { f: 'read', key, value: [] })));
    const [finding] = analyzeHistory(history, { set: independently(checkSetFull) }).findings;
    expect(finding?.title).toMatchSnapshot();
    expect(finding?.operations.toSorted((a, b) => a - b)).toEqual(range(40).map((index) => 2 * index + 1));
  });

  it('count and mark the stale reads of keys that are not listed', () => {
    const history = historyOf(
      ...range(13).flatMap((key) => [
        ...call(key, { key, value: 1 }),
        ...call(key + 0.1, { key, value: 2 }),
        ...call(key + 0.10201, { key, f: 'read', value: 1 }),
        ...call(key + 0.5, { key, value: 3 }),
      ]),
    );
    const { findings, anomalies } = analyzeHistory(history, { register: (operations) => checkRegister(operations) });
    const reads = history.filter(({ f, type }) => f === 'read' && type === 'ok').map(({ index }) => index);
    expect(findings).toMatchObject([{ title: '13 keys had stale reads', operations: reads }]);
    expect(anomalies[0]?.sentence).toContain('had completed at 0.102000 s, before it began at 0.102010 s');
  });

  it('count and mark all transaction anomalies', () => {
    const title = '1 read saw an intermediate write (G1b), among 3 transaction anomalies';
    expect(findingsOf('lost-update', 'G0', 'G1b').findings).toMatchObject([{ title, operations: [5, 3, 1] }]);
  });

  it('name an ended fault only if none is active, and say if an anomaly precedes all faults', () => {
    const reads = [0, 3].flatMap((at) => call(at, { f: 'txn', value: [['r', at, [7]]] }));
    const history = historyOf(...fault('kill', 1, 2, ['n1']), ...fault('pause', 2.5, 4, ['n1']), ...reads);
    const { findings } = analyzeStream(history, 'append', (operations) => checkListAppend(operations));
    expect(findings).toMatchObject([{ faults: [1], precedesFaults: true }]);
  });

  it.each([
    ['stale', [1, 13], 'while the anomaly developed: 0,1'],
    ['lost', [0, 1], 'while the anomaly developed: 0,1'],
    ['hang', [0], 'while the anomaly developed: 0,1'],
    ['no-recovery', [13], 'none was active at the time of the anomaly; the last one before it: 1'],
    ['duplicated', [0, 1], 'it occurred before the first fault'],
  ])('of kind %s name the faults near them if none was active', (kind, operations, expected) => {
    const faults = [...fault('kill', 1, 2, ['n1']), ...fault('pause', 3, 4, ['n1'])];
    const history = historyOf(...call(0), ...faults, ...call(10), ...call(20));
    const anomalies = [{ kind, sentence: '', operations }];
    const results = analyzeHistory(history, { a: () => ({ valid: false, reason: '', anomalies }) });
    const accounts = results.findings.map((finding) => accountOf(results, finding).faults!);
    expect(accounts.map((account) => describeFaults(account, account.indices.join()))).toEqual([expected]);
    expect(results.findings[0]?.precedesFaults ?? false).toBe(kind === 'duplicated');
  });

  it('count requests as acknowledged writes', () => {
    const history = historyOf(...call(0, { f: 'request', value: 'a' }), ...call(1, { f: 'read', value: [] }));
    expect(analyzeHistory(history, { set: checkSetFull }).findings[0]?.title).toMatchSnapshot();
  });

  it('of a streamed history have their faults', () => {
    const reads = range(12).flatMap((key) => call(10 + key, { f: 'txn', value: [['r', key, [7]]] }));
    const history = historyOf(...fault('kill', 1, 2, ['n1']), ...fault('pause', 20, 30, ['n1']), ...reads);
    const { findings } = analyzeStream(history, 'append', (operations) => checkListAppend(operations));
    expect(findings).toMatchObject([{ count: 12, faults: [1], operations: { length: 12 } }]);
  });
});

it('attributes a violation in a trace to the faults of its own time', () => {
  const value = { rule: 'one-vote', nodes: ['n1'], sentence: 'n1 votes twice', timeNs: 1.5e9 };
  const found: Timed = [9, { type: 'info', process: 'nemesis', f: 'broken-rule', value }];
  const history = historyOf(...fault('kill', 1, 2, ['n1']), ...fault('pause', 5, 6, ['n2']), found);
  expect(analyzeHistory(history, { protocol: checkProtocol }).findings).toMatchObject([{ faults: [0] }]);
});

it.each([
  [4, ['lost', 'premature-ack']],
  [9.5, ['lost']],
  [11, ['lost']],
  [13, ['lost', 'premature-ack']],
])('joins a violation at %d s to a write that is lost between 10 s and 12 s only if it concerns it', (at, kinds) => {
  const value = { rule: 'premature-ack', nodes: ['n1'], sentence: 'n1 acknowledges early', timeNs: at * 1e9 };
  const found: Timed = [20, { type: 'info', process: 'nemesis', f: 'broken-rule', value }];
  const history = historyOf(...call(10, { f: 'add', value: 1 }), ...call(12, { f: 'read', value: [] }), found);
  const { findings } = analyzeHistory(history, { set: checkSetFull, protocol: checkProtocol });
  expect(findings.map(({ kind }) => kind)).toEqual(kinds);
});

describe('outages', () => {
  /** Analyzes 20 s at 100 requests a second. `outcomeAt` returns null while the clients pause. */
  function resultsOf(outcomeAt: (at: number, index: number) => 'ok' | 'fail' | null, ...faults: readonly Timed[]) {
    const calls = range(2000).flatMap((index) => {
      const type = outcomeAt(index / 100, index);
      return type === null ? [] : call(index / 100, { type });
    });
    return analyzeHistory(historyOf(...calls, ...faults), {});
  }

  it('are stated for each of two faults that together leave no quorum, despite a trickle of successes', () => {
    const faults = [...fault('partition', 2, 15, ['n1', 'n2']), ...fault('kill', 5, 18, ['n3'])];
    const results = resultsOf((at, index) => (at < 5 || at >= 15.5 || index % 300 === 0 ? 'ok' : 'fail'), ...faults);
    const outage = 'Only 4 operations got a result in 10.5 s, from 5.0 s to 15.5 s';
    expect([0, 1].map((index) => describeImpact(results, index))).toEqual([
      `${outage}, shared with F2 (kill). Service resumed 502 ms after healing began.`,
      `${outage}, shared with F1 (partition). Service resumed 10.5 s after the fault began, before it was healed.`,
    ]);
    expect(describeQuorum(results.faults, 0)).toBe('no, together with F2 (kill)');
    expect(results.valid).toBe(true);
  });

  it('do not include a slow start, a pause of the clients or a quick failover', () => {
    const outcomeAt = (at: number) => {
      if (at < 2 || (at >= 12 && at < 12.3)) {
        return 'fail';
      }
      return at > 5 && at < 9 ? null : 'ok';
    };
    const results = resultsOf(outcomeAt, ...fault('kill', 12, 14, ['n1']));
    expect(results.outages).toEqual([]);
    expect(describeImpact(results, 0)).toMatchSnapshot();
    expect(describeQuorum(results.faults, 0)).toBe('yes');
  });

  it('need requests that were sent in vain, and the time after the load does not lower throughput', () => {
    const recovery = call(20, { f: 'recovery', process: 'nemesis', type: 'info' });
    const endingWith = (...calls: readonly Timed[]) => resultsOf(() => 'ok', ...recovery, ...calls);
    const polls = (type: 'ok' | 'fail') => range(20).flatMap((index) => call(20.5 + 0.6 * index, { type }));
    expect(endingWith(...call(15, { type: 'info' }, 10)).outages).toEqual([]);
    expect(endingWith(...polls('ok'))).toMatchObject({ outages: [], stats: { throughput: expect.closeTo(100, 0) } });
    expect(endingWith(...polls('fail')).outages).toHaveLength(1);
    expect(endingWith(...call(20.1, {}, 3)).outages).toHaveLength(1);
  });

  it.each([
    [['n3'], 'No operation on n3 succeeded for'],
    [['n1', 'n2', 'n3'], 'No operation succeeded for'],
  ])('are only of the nodes that got requests: %j', (asked, subject) => {
    const load = range(300).flatMap((index) => call(index / 100, { node: `n${(index % 3) + 1}` }));
    const probes = range(50).flatMap((index) => asked.flatMap((node) => call(3 + index / 10, { node, type: 'fail' })));
    const { outages } = analyzeHistory(historyOf(...load, ...probes), {});
    expect(outages.map(describeOutage)).toEqual([expect.stringContaining(subject)]);
  });

  it('are not cut into pieces by the backoff of the clients', () => {
    const retry = (index: number) => (index % 105 === 0 ? 'fail' : null);
    const outcomeAt = (at: number, index: number) => (at < 5 || at >= 15 ? 'ok' : retry(index));
    expect(resultsOf(outcomeAt).outages.map(describeOutage)).toEqual([expect.stringContaining('from 5.0 s to 15.0 s')]);
  });

  it.each([1.5, 8])('and gaps leave out a pause of the load of %d s', (seconds) => {
    const pause = call(
      5 + seconds,
      { process: 'nemesis', f: 'load-pause', type: 'info', value: { durationNs: seconds * 1e9 } },
      0,
    );
    const results = resultsOf(
      (at) => (at > 5 && at < 5 + seconds ? null : 'ok'),
      ...pause,
      ...fault('kill', 4, 15, ['n1']),
    );
    expect(describeImpact(results, 0)).toMatch(/the longest gap in service was 10 ms/);
  });

  it('are said to be without a fault only if none came before', () => {
    const outcomeAt = (at: number) => ((at >= 2 && at < 4) || (at >= 12 && at < 15) ? 'fail' : 'ok');
    expect(faultlessOutages(resultsOf(outcomeAt, ...fault('kill', 6, 8, ['n1'])))).toEqual([
      expect.stringMatching(/^an outage without a fault: .* from 2.0 s/),
      expect.stringMatching(/^an outage 4.0 s after a fault ended: .* from 12.0 s/),
    ]);
  });

  it('do not claim a recovery that was not seen', () => {
    const results = resultsOf((at) => (at < 10 ? 'ok' : 'fail'), ...fault('kill', 10, 12, ['n1']));
    expect(describeImpact(results, 0)).toMatch(/^No operation succeeded for 10 s, .* had not resumed/);
  });
});

describe('two leaders', () => {
  function warningsOf(...roles: readonly (readonly [at: number, node: string, role: string, term: number | null])[]) {
    const events = roles.flatMap(([at, node, role, term]) =>
      call(at, { process: 'nemesis', f: 'node-role', type: 'info', value: { node, role, term } }, 0),
    );
    return twoLeaderWarnings(historyOf(...events, ...call(30)));
  }

  it('of one term are a warning', () => {
    expect(warningsOf([1, 'n1', 'leader', 3], [5, 'n2', 'leader', 3], [10, 'n1', 'follower', 3])).toEqual([
      'n1 and n2 both reported being the leader of term 3 from 5.0 s until at least 8.5 s',
    ]);
  });

  it('without terms may be a deposed one and its successor', () => {
    expect(warningsOf([1, 'n1', 'leader', null], [5, 'n2', 'leader', null])[0]).toContain('may have been deposed');
  });

  it('are no warning if one has an older term, or if polling explains the overlap', () => {
    expect(warningsOf([1, 'n1', 'leader', 3], [5, 'n2', 'leader', 4])).toEqual([]);
    expect(warningsOf([1, 'n1', 'leader', null], [5, 'n2', 'leader', null], [6, 'n1', 'silent', null])).toEqual([]);
  });
});
