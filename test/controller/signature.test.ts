import { describe, expect, it } from 'vitest';
import { analyzeHistory } from '../../src/checker/analyze.ts';
import type { Anomaly, FaultRecord } from '../../src/checker/verdict.ts';
import { lastOutputOf } from '../../src/cluster/last-lines.ts';
import { recurrenceIn, recursAlike } from '../../src/controller/recurrence.ts';
import { groupBySignature, loggedErrorsOf, oftenOccursWith, signaturesOf } from '../../src/controller/signature.ts';
import type { RunSpec } from '../../src/controller/spec/run-spec.ts';
import type { Operation } from '../../src/history/operation.ts';

/** The index of each operation is its time in seconds. */
const history = Array.from(
  { length: 20 },
  (_, index): Operation => ({
    index,
    time: index * 1e9,
    process: 0,
    type: index % 2 === 0 ? 'invoke' : 'ok',
    f: 'add',
    value: 1,
  }),
);

function at(kind: string, ...seconds: number[]): Anomaly {
  return { kind, sentence: `${kind}.`, operations: seconds };
}

function crash(second: number, output = 'Error: down', origin = {}): Anomaly {
  return { ...at('node-crash', second), details: { output, ...origin } };
}

function powerCut(second: number, lostWrites: number): FaultRecord {
  const period = { startTime: second * 1e9, endTime: (second + 1) * 1e9 };
  return {
    nemesis: 'power',
    description: 'n1',
    effective: true,
    evidence: [],
    operations: [],
    discarded: { n1: lostWrites === 0 ? [] : [{ operation: 'write', path: '/data/wal', count: lostWrites }] },
    ...period,
  };
}

function runWith(anomalies: Anomaly[], { workload = 'set', faults = [] as FaultRecord[] } = {}) {
  const results = analyzeHistory(history, { mine: () => ({ valid: false, reason: 'it is wrong', anomalies }) });
  return {
    signatures: signaturesOf(
      { workload: { name: workload, module: null, options: {} } },
      { ...results, faults },
      history,
    ),
  };
}

const idsOf = (...run: Parameters<typeof runWith>) => runWith(...run).signatures.map(({ id }) => id);

describe('a logged error that a response quotes', () => {
  const text = 'java.lang.NullPointerException';
  const failedRequest = { ...at('unexplained-error', 9), details: { error: `status 500, ${text}` } };

  function loggedIds(anomalies: Anomaly[], ...stacks: string[]) {
    const results = analyzeHistory(history, { mine: () => ({ valid: false, reason: 'it is wrong', anomalies }) });
    const line = { kind: 'logged-error', node: 'n2', source: 'stderr', line: 1, text };
    const value = {
      logs: 1,
      lines: 1,
      failing: [],
      unlisted: {},
      loggedErrors: stacks.map((stack) => ({ ...line, stack })),
    };
    const logs: Operation = { index: history.length, process: 'nemesis', type: 'info', f: 'node-logs', value };
    return loggedErrorsOf(results, [...history, logs]).map(({ id }) => id);
  }

  it('has only the signature of the failed request', () => {
    expect(loggedIds([failedRequest], 'A')).toEqual([]);
  });

  it('has its own if the request is attributed to a crash, or if several stacks have its text', () => {
    expect(loggedIds([crash(1), failedRequest], 'A')).toEqual(['logged-error: A']);
    expect(loggedIds([failedRequest], 'A', 'B')).toEqual(['logged-error: A', 'logged-error: B']);
  });
});

describe('the signatures of a run', () => {
  it('do not hide a wrong result behind members that only disagreed for too long', () => {
    const { signatures } = runWith([at('same-members', 1), at('duplicated', 2)]);
    expect(signatures.map(({ severity, id }) => `${severity}: ${id}`)).toEqual([
      'safety: duplicated in set',
      'liveness: invariant: same-members',
    ]);
  });

  it.each([
    [
      'omit what follows the first violation',
      [at('log-matching', 5), at('one-vote', 3), at('lost', 1, 9), at('stalled', 9)],
      ['invariant: one-vote'],
    ],
    [
      'keep an anomaly that precedes the violation',
      [at('one-vote', 9), at('lost', 1, 3)],
      ['invariant: one-vote', 'loss in set'],
    ],
    [
      'put a violation before an earlier crash',
      [crash(1), at('one-vote', 9)],
      ['invariant: one-vote', 'crash: Error: down'],
    ],
    ['put a loss before an earlier stall', [at('stalled', 1), at('lost', 3, 9)], ['loss in set', 'invariant: stalled']],
    [
      'tell a stuck replica from a stale read',
      [at('stale-read', 1, 3), at('not-converged', 9)],
      ['staleness in set', 'non-convergence in set'],
    ],
    ['omit a stuck replica after a loss', [at('lost', 1, 3), at('not-converged', 9)], ['loss in set']],
    ['omit a stale read long before a loss', [at('stale-read', 1, 3), at('lost', 7, 9)], ['loss in set']],
    ['omit a stall after a crash', [crash(1), at('no-recovery', 9)], ['crash: Error: down']],
    ['keep a stall before a crash', [crash(9), at('no-progress', 1)], ['crash: Error: down', 'liveness: no-progress']],
    [
      'name the unmet condition and its error, and omit the pause before it',
      [
        at('no-progress', 1),
        { ...at('no-recovery', 9), details: { condition: 'load', error: 'status 503, n2 is full' } },
      ],
      ['liveness: load: status 503, # is full'],
    ],
    ['name a loss as in containers', [at('premature-ack', 1), at('lost', 3, 9)], ['loss in set']],
    ['name a stale read alike, whichever rule finds it', [at('current-leader', 1)], ['staleness in set']],
    ['do so before clients notice it', [at('premature-ack', 1)], ['loss in set']],
    [
      'tell the violations of one rule apart',
      [at('premature-ack', 1), at('failed-but-delivered', 3)],
      ['failed-but-delivered in set'],
    ],
    ['name a check that failed without an anomaly', [], ['check: mine in set']],
  ])('%s', (_, anomalies, ids) => {
    expect(idsOf(anomalies)).toEqual(ids);
  });

  it.each([
    [
      [at('fresh-read', 1), at('lost', 3, 9), at('one-vote', 5)],
      ['loss in set', 'invariant: one-vote'],
    ],
    [[at('lost', 1, 3), at('vanished', 5), at('G1c', 9)], ['isolation in set']],
    [
      [at('stale-read', 1, 3), at('lost', 7, 9), at('G1c', 11)],
      ['isolation in set', 'staleness in set'],
    ],
    [[at('stale-read', 1, 3), at('lost', 7, 9), at('premature-ack', 11)], ['staleness in set']],
  ])('keep what they subsume (%#)', (anomalies, ids) => {
    expect(runWith(anomalies).signatures).toMatchObject([{ subsumed: ids.map((id) => ({ id })) }]);
  });

  it.each([
    ['Error: down', 'other-failure'],
    ['Error: other', 'not-recurred'],
  ])('decide what a later "%s" at another frame says about a crash', (message, outcome) => {
    const anomalies = [crash(9, message, { source: 'db.ts:1', function: 'renamed' })];
    const results = analyzeHistory(history, { mine: () => ({ valid: false, reason: 'it crashed', anomalies }) });
    const options = { workload: { name: 'set', module: null } } as RunSpec;
    const target = { signature: 'crash: Error: down at db.load', crashedAt: { timeNs: 1, succeeded: 1 } };
    expect(recurrenceIn({ options, results, operations: history }, target)).toBe(outcome);
  });

  it('are not enough for a shrunk run, whose failure must also show at the same stage', () => {
    const options = { workload: { name: 'set', module: null } } as RunSpec;
    const original = at('stale-read', 1, 3);
    const recurs = (anomaly: Anomaly) => {
      const checked = analyzeHistory(history, {
        mine: () => ({ valid: false, reason: 'stale', anomalies: [anomaly] }),
      });
      const run = { options, results: { ...checked, anomalies: [anomaly] }, operations: history };
      return recursAlike(run, { signature: 'staleness in set', crashedAt: null }, original);
    };
    expect([recurs(original), recurs({ ...original, after: 'final-power-cut' })]).toEqual([true, false]);
  });

  it('tell crashes apart by their function, but not by their message, line or backend', () => {
    const printed = (second: number, ...lines: string[]) => {
      const { output, ...origin } = lastOutputOf(lines.join('\n'));
      return crash(second, output, origin);
    };
    const crashes = [
      printed(1, 'Uncaught Error: no row b', '    at load (src/db.ts:12:1)'),
      printed(
        2,
        'Error: no row d',
        '    at query (/app/node_modules/pg/index.js:1:1)',
        '    at async Store.load (file:///app/dist/db.js:40:3)',
        '    at main (file:///app/dist/main.js:2:3)',
      ),
      printed(3, 'Uncaught Error: no row b', '    at save (src/db.ts:20:1)'),
    ];
    expect(idsOf(crashes)).toEqual(['crash: Error at db.load', 'crash: Error at db.save']);
    expect(runWith(crashes).signatures[0]).toMatchObject({
      title: 'A node crashed: Error: no row b',
      source: 'src/db.ts:12',
    });
  });

  it('name the root cause of a crash on the JVM, without routine log entries', () => {
    const { output, ...origin } = lastOutputOf(
      [
        '[main] ERROR org.example.Main - exiting abnormally',
        'java.lang.RuntimeException: cannot start',
        '\tat org.example.Main.main(Main.java:7)',
        'Caused by: java.io.IOException: no snapshot',
        '\tat org.example.Peer.load(Peer.java:12)',
        '[main] INFO org.example.Audit - audit is disabled',
        '[main] ERROR org.example.Main - exit code 1',
      ].join('\n'),
    );
    expect(runWith([crash(1, output, origin)]).signatures).toMatchObject([
      {
        id: 'crash: IOException at Peer.load',
        title: 'A node crashed: java.io.IOException: no snapshot; [main] ERROR org.example.Main - exit code 1',
      },
    ]);
  });

  it('blame a power cut only if it discarded data between the write and the read', () => {
    const lossWith = (fault: FaultRecord) => idsOf([at('lost', 5, 9)], { faults: [fault] });
    expect(lossWith(powerCut(6, 2))).toEqual(['loss after a power cut in set']);
    for (const unrelated of [powerCut(6, 0), powerCut(1, 2), powerCut(12, 2)]) {
      expect(lossWith(unrelated)).toEqual(['loss in set']);
    }
  });

  it('keep a stale read before a loss that a power cut explains', () => {
    const ids = idsOf([at('stale-read', 1, 3), at('lost', 5, 9)], { faults: [powerCut(6, 2)] });
    expect(ids).toEqual(['staleness in set', 'loss after a power cut in set']);
  });

  it('name the workload whose client was borrowed', () => {
    expect(idsOf([at('lost', 1, 3)], { workload: 'long-fork' })).toEqual(['loss in rw-register']);
  });
});

it('does not merge a rare loss into the frequent crash that it occurs with', () => {
  const runs = [runWith([crash(1)]), runWith([crash(1)]), runWith([crash(1), at('lost', 3, 5)])];
  expect(groupBySignature(runs).map((group) => [group.signature.id, group.runs.length])).toEqual([
    ['loss in set', 1],
    ['crash: Error: down', 3],
  ]);
  expect(oftenOccursWith('loss in set', runs)).toEqual(['crash: Error: down']);
  expect(oftenOccursWith('crash: Error: down', runs)).toEqual([]);
});
