import { describe, expect, test } from 'vitest';
import { checkRunSanity } from '../../../src/checker/analyze.ts';
import { checkProgress } from '../../../src/checker/health/progress.ts';
import type { NodeRole } from '../../../src/history/event-values.ts';
import { recordEvent } from '../../../src/history/events.ts';
import type { NewOperation } from '../../../src/history/operation.ts';
import { TraitTable } from '../../../src/history/operation-traits.ts';
import { NemesisScript } from '../nemesis-script.ts';

const one = { reach: { hit: ['n1'], nodeCount: 5 } };

/** Adds one operation per second in a time range, at a node that the fault does not affect. */
function deniedFrom(script: NemesisScript, from: number, to: number, f = 'broadcast'): NemesisScript {
  for (let second = from; second < to; second++) {
    script.at(second).client(f, 'info', 'n2');
  }
  return script;
}

describe('no-progress', () => {
  test('nothing succeeded for longer than the outage limit, though a majority was healthy', () => {
    const script = new NemesisScript().success().start('kill-1', one);
    deniedFrom(script, 0, 8).stop('kill-1').success();
    const result = checkProgress(script.history);
    expect(result.valid).toBe(false);
    expect(result.anomalies).toMatchObject([{ kind: 'no-progress', nodes: ['n2'], details: { f: 'broadcast' } }]);
    expect(result.anomalies[0]?.sentence).toMatchSnapshot();
  });

  test.each([
    [[4, 5, 6], false],
    [[5, 6], true],
    [[2, 5, 6], true],
  ])('after failures at %j s of an outage that may last 3 s, valid is %s', (seconds, valid) => {
    const script = new NemesisScript().success();
    for (const second of seconds) {
      deniedFrom(script, second, second + 1);
    }
    expect(checkProgress(script.at(7).success().history).valid).toBe(valid);
  });

  test('successes at the beginning of a fault do not excuse the rest of it', () => {
    const script = new NemesisScript().start('kill-1', one).at(1).success();
    deniedFrom(script, 2, 8).stop('kill-1');
    expect(checkProgress(script.history).valid).toBe(false);
  });

  test.each([
    [23, true],
    [28, false],
  ])('an outage until %i s counts from the end of a pause of the load', (until, valid) => {
    const script = new NemesisScript().success().at(20);
    recordEvent((operation) => script.record(operation), 'load-pause', { durationNs: 19e9 });
    expect(checkProgress(deniedFrom(script, 20, until).success().history).valid).toBe(valid);
  });

  test.each([
    [{ hasLinearizableReads: true }, 18, false],
    [{ hasLinearizableReads: true }, 13, true],
    [{ hasLinearizableReads: false }, 18, true],
  ])('with %j, if reads without writes fail from 10 s to %i s, valid is %s', (promises, until, valid) => {
    const script = new NemesisScript().success();
    const record = (operation: NewOperation) => script.record(operation);
    recordEvent(record, 'operation-traits', new TraitTable({ read: { access: 'read' } }).toEventValue());
    deniedFrom(script, 10, until, 'read').at(20);
    recordEvent(record, 'load-pause', { durationNs: 19e9 });
    script.success().client('read', 'ok');
    expect(checkProgress(script.history, 3000, undefined, promises).valid).toBe(valid);
  });

  test('an operation that was never served in time may just be slow', () => {
    const script = deniedFrom(new NemesisScript().success(), 0, 8, 'cas');
    expect(checkProgress(script.history)).toMatchObject({ valid: 'unknown', anomalies: [] });
  });

  test('one kind of operation does not excuse another', () => {
    const script = new NemesisScript().client('write', 'ok', 'n2').start('kill-1', one);
    for (let second = 0; second < 8; second++) {
      script.at(second).client('read', 'ok', 'n2').client('write', 'info', 'n2');
    }
    const { anomalies } = checkProgress(script.stop('kill-1').history);
    expect(anomalies.map(({ details }) => details?.['f'])).toEqual(['write']);
  });

  test('operations that are pending until the fault ends count as failed', () => {
    const script = new NemesisScript().success().start('kill-1', one);
    for (const node of ['n2', 'n3', 'n4']) {
      script.begin('broadcast', node);
    }
    expect(checkProgress(script.at(6).stop('kill-1').history).valid).toBe(false);
  });

  test('a killed majority may take time to start, but only until it has served clients', () => {
    const all = { leavesQuorum: false, reach: { hit: ['db1', 'db2'], nodeCount: 2 } };
    const healed = (fault: string) => new NemesisScript().success().start(fault, all).at(1).stop(fault);
    const verdict = (script: NemesisScript, startMs: number) =>
      checkProgress(deniedFrom(script, 3, 12).success().history, 3000, undefined, { startMs }).valid;
    expect([verdict(healed('kill-1'), 20_000), verdict(healed('kill-1'), 2000)]).toEqual([true, false]);
    expect(verdict(healed('pause-1'), 20_000)).toBe(false);
    // The killed nodes may be dependencies, which serve no client themselves.
    const served = healed('kill-1').at(2);
    served.record({ process: served.begin('read', 'api'), type: 'ok', f: 'read', node: 'api' });
    expect(verdict(served, 20_000)).toBe(false);
  });

  describe.each(['kill-1', 'disk-1'])('a node that %s has restarted', (fault) => {
    /** The majority needs n2 from 4 s on. Nothing succeeds until 14 s. */
    const verdict = (respondsAt: number, startMs = 20_000) => {
      const script = new NemesisScript().success().start(fault, { reach: { hit: ['n2'], nodeCount: 5 } });
      const report = (role: 'silent' | 'follower') =>
        recordEvent((operation) => script.record(operation), 'node-role', { node: 'n2', role, term: null });
      report('silent');
      script
        .at(2)
        .success()
        .start('partition-1', { reach: { hit: ['n1', 'n5'], nodeCount: 5 } });
      deniedFrom(script.at(4).stop(fault), 4, respondsAt);
      report('follower');
      deniedFrom(script, respondsAt, 14).stop('partition-1').success();
      return checkProgress(script.history, 3000, undefined, { startMs }).valid;
    };

    test('is down until it responds', () => expect(verdict(13)).toBe(true));
    test('is healthy once it has responded', () => expect(verdict(6)).toBe(false));
    test('may not start forever', () => expect(verdict(13, 1000)).toBe(false));
  });

  describe('an outage of 10 s, while a fault hits the leader n1', () => {
    const verdict = (fault: string, reportsBySecond: Record<number, NodeRole> = {}) => {
      const script = new NemesisScript().success();
      const report = (role: NodeRole) => recordEvent((operation) => script.record(operation), 'node-role', role);
      report({ node: 'n1', role: 'leader', term: 1 });
      script.start(fault, one);
      for (let second = 0; second <= 10; second++) {
        deniedFrom(script, second, second + 1);
        [reportsBySecond[second] ?? []].flat().forEach(report);
      }
      return checkProgress(script.stop(fault).success().history).valid;
    };
    const stepDown = { node: 'n1', role: 'follower', term: 1 } as const;

    test('is unknown if n1 stays in office with slow links', () => expect(verdict('delay-1')).toBe('unknown'));
    test('is unknown if n1 is soon elected again', () =>
      expect(verdict('delay-1', { 4: stepDown, 6: { node: 'n1', role: 'leader', term: 2 } })).toBe('unknown'));
    test('is unknown although an older leader still claims its office', () =>
      expect(verdict('delay-1', { 2: { node: 'n3', role: 'leader', term: 0 } })).toBe('unknown'));
    test('is invalid if packets are only duplicated', () => expect(verdict('duplicate-1')).toBe(false));
    test('is invalid if n1 is cut off', () => expect(verdict('partition-1')).toBe(false));
    test('is invalid if n1 steps down', () => expect(verdict('delay-1', { 2: stepDown })).toBe(false));
    test('is invalid if the others begin a new term', () =>
      expect(verdict('delay-1', { 2: { node: 'n2', role: 'follower', term: 2 } })).toBe(false));
  });

  test('an outage under a slowed leader does not hide a shorter one under its successor', () => {
    const script = new NemesisScript().success();
    const elect = (node: string, term: number) =>
      recordEvent((operation) => script.record(operation), 'node-role', { node, role: 'leader', term });
    elect('n1', 1);
    deniedFrom(script.start('delay-1', one), 0, 12).success();
    elect('n2', 2);
    expect(checkProgress(deniedFrom(script, 12, 20).stop('delay-1').history).valid).toBe(false);
  });

  test('operations that succeeded after the outage are not reported as failed', () => {
    const script = new NemesisScript().success();
    for (const process of ['n2', 'n3', 'n4'].map((node) => script.begin('broadcast', node))) {
      script
        .at(6 + process)
        .success()
        .at(6.5 + process)
        .end(process, 'ok');
    }
    expect(checkProgress(script.history).anomalies[0]?.sentence).toContain('only afterwards');
  });

  test.each([
    ['fail', false],
    ['info', 'unknown'],
  ] as const)('a %s at a faulted node, to which a healthy one redirected, gives %s', (type, valid) => {
    const script = new NemesisScript().success().start('partition-1', one);
    for (let second = 0; second < 8; second++) {
      script.at(second).record({ process: script.begin('broadcast', 'n2'), type, f: 'broadcast', node: 'n1' });
    }
    expect(checkProgress(script.stop('partition-1').success().history).valid).toBe(valid);
  });

  test('progress is also required without any fault', () => {
    expect(checkProgress(deniedFrom(new NemesisScript().success(), 1, 9).history).valid).toBe(false);
  });
});

describe('an operation that was never sent', () => {
  const error = { code: 'not-sent', message: 'no client of n2 is open yet' };
  const unsent = (script: NemesisScript, from: number, to: number) => {
    for (let second = from; second < to; second++) {
      script.at(second).record({ process: script.begin('broadcast', 'n2'), type: 'fail', f: 'broadcast', error });
    }
    return script;
  };

  test('says nothing about the system', () => {
    const script = unsent(new NemesisScript().success().start('kill-1', one), 0, 8).stop('kill-1').success();
    const { valid, reason, stats } = checkProgress(script.history);
    expect(valid).toBe('unknown');
    expect(reason).toMatch(
      /^No broadcast succeeded for 7\.0 s, .*, but some operations were never sent, since no client was connected$/,
    );
    expect(stats).toMatchObject({ attempted: 2, answered: 2 });
    expect(checkRunSanity(script.history, []).reason).toContain(': 2 of 2 sent under load');
  });

  test('does not excuse an outage that other operations show', () => {
    const script = unsent(new NemesisScript().success().start('kill-1', one), 0, 4);
    expect(checkProgress(deniedFrom(script, 0, 8).stop('kill-1').history).valid).toBe(false);
  });
});

describe('a lock', () => {
  const request = (script: NemesisScript, second: number, type: 'ok' | 'info', key: string) => {
    const operation = { process: script.history.length, f: 'acquire', key, value: 'owner-1', node: 'n2' };
    script.at(second).record({ ...operation, type: 'invoke' });
    script.at(second + 0.9).record({ ...operation, type });
  };

  test('that one client holds for a long time is not an outage', () => {
    const script = new NemesisScript();
    request(script, 0, 'ok', 'k1');
    for (let second = 1; second < 20; second++) {
      request(script, second, 'info', 'k1');
    }
    expect(checkProgress(script.history).valid).toBe(true);
  });

  test('that nobody holds must be granted', () => {
    const script = new NemesisScript();
    request(script, 0, 'ok', 'k0');
    for (let second = 1; second < 20; second++) {
      request(script, second, 'info', `k${second}`);
    }
    expect(checkProgress(script.history).valid).toBe(false);
  });
});

test('the verdict is unknown if one kind of operation never succeeds, and quotes its last error', () => {
  const script = new NemesisScript();
  const error = { code: 'client-error', message: 'rows is not a function' };
  for (let second = 0; second < 20; second++) {
    script.at(second / 10).client('write', 'ok', 'n2');
    script.record({ process: script.begin('read', 'n2'), type: 'info', f: 'read', error });
  }
  expect(checkProgress(script.history)).toMatchObject({
    valid: 'unknown',
    reason: 'no read ever succeeded in 20 attempts; the last error: rows is not a function (client-error)',
  });
});

test('startup time is allowed only until the first clients are served', () => {
  const script = new NemesisScript();
  const starting = (type: 'invoke' | 'info') => script.record({ process: 'nemesis', type, f: 'first-operations' });
  starting('invoke');
  deniedFrom(script, 0, 20);
  expect(checkProgress(script.history).valid).not.toBe(false);
  starting('info');
  deniedFrom(script.success(), 21, 30);
  expect(checkProgress(script.history).anomalies).toMatchObject([{ details: { beginNs: 19e9 } }]);
});

describe('progress is not required', () => {
  const success = () => new NemesisScript().success().success();

  test.each<[string, (script: NemesisScript) => void]>([
    ['while a fault is short', (script) => deniedFrom(script.start('p-1', one), 0, 2).stop('p-1')],
    [
      'while a fault is undone slowly',
      (script) => deniedFrom(script.start('p-1', one).at(2).beginStop('p-1'), 2, 9).endStop('p-1'),
    ],
    [
      'while a fault leaves no quorum',
      (script) => deniedFrom(script.start('p-1', { leavesQuorum: false }), 0, 9).stop('p-1'),
    ],
    [
      'while another fault begins that leaves none, seen to take effect or not',
      (script) =>
        deniedFrom(script.start('p-1', one).at(2).start('m-1', { leavesQuorum: false, effective: false }), 2, 9)
          .stop('m-1')
          .stop('p-1'),
    ],
    [
      'after a fault that leaves none and could not be undone',
      (script) =>
        deniedFrom(script.start('m-1', { leavesQuorum: false }).stopInVain('m-1').start('p-1', one), 0, 9).stop('p-1'),
    ],
    [
      'while the faults change again and again',
      (script) => {
        for (let second = 0; second < 12; second += 2) {
          deniedFrom(script.at(second).start(`p-${second}`, one), second, second + 2).stop(`p-${second}`);
        }
      },
    ],
    [
      'of nodes that the fault hits',
      (script) => {
        script.start('p-1', one);
        for (let second = 0; second < 9; second++) {
          script.at(second).client('broadcast', 'info', 'n1');
        }
        script.stop('p-1');
      },
    ],
    ['if too few ask', (script) => script.start('p-1', one).at(4).client('broadcast', 'info', 'n2').at(8).stop('p-1')],
    [
      'of comparisons that find another value',
      (script) => {
        script.start('p-1', one);
        for (let second = 0; second < 9; second++) {
          script.at(second).client('cas', 'fail', 'n2');
        }
        script.stop('p-1');
      },
    ],
    [
      'of locks that another client holds',
      (script) => {
        script.start('p-1', one);
        const error = { code: 'held', message: 'by another' };
        for (let second = 0; second < 9; second++) {
          script.at(second).record({ process: script.begin('acquire', 'n2'), type: 'fail', f: 'acquire', error });
        }
        script.stop('p-1');
      },
    ],
    [
      'once a node has crashed',
      (script) => {
        script.record({
          process: 'nemesis',
          type: 'info',
          f: 'node-crash',
          value: { node: 'n1', exitCode: 1, output: '' },
        });
        deniedFrom(script, 0, 9);
      },
    ],
    ...(
      [
        ['two faults hit a majority together', { hit: ['n1', 'n2'] }, { hit: ['n3'] }],
        ['one fault hits the node that bridges another', { hit: [], hub: 'n3' }, { hit: ['n3'] }],
        [
          'one fault hits a node that may know more than the bridge of another',
          { hit: ['n2', 'n5'], hub: 'n1' },
          { hit: ['n2'] },
        ],
        ['two faults leave different bridges', { hit: [], hub: 'n3' }, { hit: [], hub: 'n4' }],
      ] as const
    ).map(([what, left, right]): [string, (script: NemesisScript) => void] => [
      `while ${what}`,
      (script) => {
        script.start('p-1', { reach: { ...left, nodeCount: 5 } }).start('k-1', { reach: { ...right, nodeCount: 5 } });
        deniedFrom(script, 0, 9).stop('k-1').stop('p-1');
      },
    ]),
  ])('%s', (_, plant) => {
    const script = success();
    plant(script);
    expect(checkProgress(script.history).anomalies).toEqual([]);
  });
});

test('the reason says what a short fault showed, or that availability was not tested', () => {
  const reasonAfter = (plant: (script: NemesisScript) => void) => {
    const script = new NemesisScript().success().start('kill-1', one).at(1);
    plant(script);
    return checkProgress(script.at(2).stop('kill-1').history).reason;
  };
  const untested = 'availability was not tested, since no fault was both mild and long enough to require progress';
  const served = (script: NemesisScript) => script.end(script.begin('read', 'n2'), 'ok');
  expect(reasonAfter(served)).toMatchSnapshot();
  expect(reasonAfter((script) => served(script).client('write', 'info', 'n2'))).toBe(untested);
  expect(reasonAfter((script) => script.client('read', 'ok', 'n1'))).toBe(untested);
  expect(checkProgress(new NemesisScript().success().history).reason).toBe(untested);
});

test('progress is required if two faults together leave a majority', () => {
  const script = new NemesisScript()
    .success()
    .start('p-1', { reach: { hit: ['n1'], nodeCount: 5 } })
    .start('k-1', { reach: { hit: ['n3'], nodeCount: 5 } });
  expect(checkProgress(deniedFrom(script, 0, 8).stop('k-1').stop('p-1').history).valid).toBe(false);
});

test('a fault without client requests proves nothing', () => {
  const script = new NemesisScript().success().start('p-1', one).at(5).stop('p-1');
  expect(checkProgress(script.history)).toMatchObject({ valid: 'unknown' });
});
