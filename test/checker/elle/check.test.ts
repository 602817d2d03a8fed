import { describe, expect, it } from 'vitest';
import { anomalyNames, withImplied, withImplying } from '../../../src/checker/elle/anomalies.ts';
import { checkListAppend, checkRwRegister } from '../../../src/checker/elle/check.ts';
import { anomaliesRuledOutBy, boundaryOf, consistencyModelNames } from '../../../src/checker/elle/models.ts';
import type { CheckerResult } from '../../../src/checker/verdict.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { scaled } from '../../support/scale.ts';
import { atOnce, inSequence, type MicroOperation } from './scripts.ts';
import { edgesOf, verifyCycle } from './verify.ts';

function kindsOf({ anomalies }: CheckerResult): string[] {
  return [...new Set(anomalies.map(({ kind }) => kind))].sort();
}

describe('the requested models and anomalies', () => {
  const writeSkew = atOnce('ax1ry', 'ay1rx');

  it('decide the verdict; other anomalies are only mentioned', () => {
    const result = checkListAppend(writeSkew, { consistencyModels: ['snapshot-isolation'] });
    expect(result).toMatchObject({
      valid: true,
      anomalies: [],
      stats: { not: ['repeatable-read'], unrequested: { anomalies: [{ kind: 'G2-item' }] } },
    });
    expect(result.reason).toContain('other anomalies (not requested): 1 G2-item');
  });

  it('default to strict serializability', () => {
    expect(checkListAppend(writeSkew)).toMatchObject({ valid: false, stats: { requested: 'strong-serializable' } });
  });

  it.each(['PL-3', 'serializable', 'conflict-serializable', 'repeatable-read'])('can use a model alias: %s', (name) => {
    expect(checkListAppend(writeSkew, { consistencyModels: [name] }).valid).toBe(false);
  });

  it.each(['G2', 'G2-item', 'G2-item-process', 'G2-realtime'])(
    'can name an anomaly that the history has: %s',
    (name) => {
      expect(kindsOf(checkListAppend(writeSkew, { anomalies: [name] }))).toEqual(['G2-item']);
    },
  );

  it.each(['G0', 'G1', 'G-single-item', 'G-nonadjacent'])(
    'can name an anomaly that the history does not have: %s',
    (name) => {
      expect(checkListAppend(writeSkew, { anomalies: [name] }).valid).toBe(true);
    },
  );

  it.each(['G-single-realtime', 'G-nonadjacent-realtime'])(
    'are reported even if the cycle exists without real-time edges, next to a more severe one: %s',
    (name) => {
      const history = inSequence('1:ax1ry', '2:ay1rx', 'fail 3:az1', '4:rz1', '5:rx1ry1');
      expect(kindsOf(checkListAppend(history))).toEqual(['G1a', 'G2-item']);
      expect(kindsOf(checkListAppend(history, { anomalies: [name] }))).toEqual(['G-single-realtime']);
    },
  );

  it('are reported next to a more severe, unrequested cycle of the same transactions', () => {
    const history = atOnce('rzax1ay2', 'az1ax2ay1', 'rx12ry12');
    expect(kindsOf(checkListAppend(history))).toEqual(['G0']);
    expect(kindsOf(checkListAppend(history, { anomalies: ['G-single'] }))).toEqual(['G-single']);
    expect(kindsOf(checkListAppend(history, { anomalies: ['G2'] }))).toEqual(['G-single']);
  });

  it("takes Elle's names, keywords or not", () => {
    const gSingle = atOnce('ax1ay1', 'ax2ry', 'rx12');
    for (const anomaly of [':G-single', ':G2', 'GSIb', 'G-SIb', ':GSI']) {
      expect(checkListAppend(gSingle, { anomalies: [anomaly] }).valid).toBe(false);
    }
    expect(checkListAppend(writeSkew, { consistencyModels: [':serializable', ':PL-2'] }).valid).toBe(false);
    const lostUpdate = atOnce('ax1', 'rx1ax2', 'rx1ax3');
    expect(kindsOf(checkListAppend(lostUpdate, { anomalies: ['write-skew'] }))).toEqual(['G2-item', 'lost-update']);
  });

  it.each([
    { anomalies: ['write-skew'] },
    { consistencyModels: ['1SR'] },
    { consistencyModels: ['view-serializable'] },
    { consistencyModels: ['session-serializable'] },
  ])('treat aliases of serializability alike: %j', (options) => {
    expect(checkListAppend(writeSkew, options).valid).toBe(false);
  });

  it('are confirmed through a stronger model if they cannot be checked directly', () => {
    for (const options of [{ anomalies: ['GSIa'] }, { consistencyModels: ['monotonic-snapshot-read'] }]) {
      expect(checkListAppend(writeSkew, options).valid).toBe(true);
    }
    const result = checkListAppend(atOnce('ax1ay1', 'ax2ry', 'rx12'), { consistencyModels: ['PL-MSR'] });
    expect(result.valid).toBe('unknown');
    expect(result.reason).toMatchSnapshot();
  });

  it('must use known names', () => {
    expect(() => checkListAppend([], { consistencyModels: ['perfect'] })).toThrow('no consistency model "perfect"');
    expect(() => checkListAppend([], { anomalies: ['G3'] })).toThrow('no anomaly "G3"');
  });

  it('determine the scope suffix of cycle names', () => {
    const staleRead = inSequence('1:ax1', '1:rx', '1:rx1');
    const kinds = (model: string) => kindsOf(checkListAppend(staleRead, { consistencyModels: [model] }));
    expect(kinds('strict-serializable')).toEqual(['G-single-realtime']);
    expect(kinds('strong-session-serializable')).toEqual(['G-single-process']);
    expect(kinds('serializable')).toEqual([]);
    const both = { consistencyModels: ['strong-session-serializable', 'strong-snapshot-isolation'] };
    expect(kindsOf(checkListAppend(staleRead, both))).toEqual(['G-single-process']);
  });
});

describe('consistency models', () => {
  it('are ruled out by anomalies, the weakest first', () => {
    expect(boundaryOf([])).toEqual({ not: [], alsoNot: [] });
    expect(boundaryOf(['G2-item'])).toEqual({
      not: ['repeatable-read'],
      alsoNot: ['serializable', 'strong-serializable', 'strong-session-serializable'],
    });
    expect(boundaryOf(['G-nonadjacent-process']).not).toEqual(['strong-session-snapshot-isolation']);
    expect(boundaryOf(['G0-realtime']).not).toEqual(['strong-read-uncommitted']);
    expect(boundaryOf(['internal']).not).toEqual(['read-atomic']);
    expect(boundaryOf(['G0']).alsoNot.length).toBe(25);
  });

  it('forbid at least as much as the models that they imply', () => {
    for (const name of anomalyNames) {
      const { not, alsoNot } = boundaryOf([name]);
      for (const model of [...not, ...alsoNot]) {
        expect(anomaliesRuledOutBy([model])).toContain(name);
      }
      for (const other of withImplied([name])) {
        expect(withImplying([other])).toContain(name);
      }
    }
    expect(consistencyModelNames).toEqual(expect.arrayContaining(['PRAM', 'causal', 'strict-serializable', 'PL-2+']));
  });
});

describe('session guarantees', () => {
  it.each([
    ['monotonic-reads', 'non-monotonic-reads', inSequence('1:ax1', '2:rx1', '2:rx')],
    ['read-your-writes', 'missing-your-writes', inSequence('1:ax1', '1:rx', '2:rx1')],
    ['monotonic-writes', 'non-monotonic-writes', inSequence('1:ax1', '1:ax2', '2:rx21')],
    ['writes-follow-reads', 'missing-read-write-dependency', inSequence('1:ax1', '2:rx12', '2:ax2')],
  ])('%s', (model, kind, history) => {
    for (const name of [model, model === 'writes-follow-reads' ? 'causal' : 'PRAM']) {
      const result = checkListAppend(history, { consistencyModels: [name] });
      expect(result.valid).toBe(false);
      expect(kindsOf(result)).toContain(kind);
      expect(result.anomalies[0]?.sentence).toMatchSnapshot(name);
      expect(result.stats?.['not']).toContain(model);
    }
    expect(kindsOf(checkListAppend(history))).not.toContain(kind);
    const ofOthers = history.map((operation) => ({ ...operation, process: Math.floor(operation.index / 2) }));
    const inFull = { consistencyModels: ['monotonic-reads', 'monotonic-writes', 'read-your-writes'] };
    expect(checkListAppend(ofOthers, inFull).valid).toBe(true);
  });

  it('for single keys do not prove PRAM, which also orders writes to different keys', () => {
    const history = inSequence('1:ax1', '1:ay2', '2:ry2', '2:rx');
    const result = checkListAppend(history, { consistencyModels: ['PRAM'] });
    expect(result.valid).toBe('unknown');
    expect(result.reason).toMatchSnapshot();
  });

  it('hold for a process that sees everything in order', () => {
    const history = inSequence('1:ax1rx1', '1:ax2', '1:rx12ay1', '2:rx1', '2:rx12ax3', '2:rx123');
    expect(checkListAppend(history, { anomalies: ['N-MR', 'MYR', 'N-MW', 'MRWD'] }).valid).toBe(true);
  });
});

describe('transactions of unknown outcome', () => {
  it('took effect if a read shows their writes', () => {
    expect(checkListAppend(inSequence('info ax1', 'rx1', 'rx1')).valid).toBe(true);
    expect(kindsOf(checkListAppend(inSequence('info ax1', 'rx1', 'rx')))).toEqual(['G-single-realtime']);
  });

  it('may never take effect if no read shows them', () => {
    expect(checkListAppend(inSequence('ay1', 'info ax1', 'rxry1', 'rx')).valid).toBe(true);
  });

  it('include those that never completed', () => {
    const history = inSequence('1:ax1', '2:rx1', '3:rx1');
    const withoutCompletion = history.filter(({ index }) => index !== 1);
    expect(checkListAppend(withoutCompletion).valid).toBe(true);
  });

  it('take effect completely or not at all', () => {
    expect(kindsOf(checkListAppend(atOnce('info ax1ay1', 'rx1ry'), { anomalies: ['G2'] }))).toEqual(['G-single']);
  });

  it('may repeat the writes of a failed one', () => {
    expect(checkListAppend(inSequence('fail ax1', 'ax1', 'rx1')).valid).toBe(true);
  });
});

describe('the verdict is unknown', () => {
  it.each([
    ['nothing', []],
    ['appends alone', inSequence('ax1', 'ax2')],
    ['reads of keys that were never written', inSequence('rx', 'ry')],
    ['an element appended twice', inSequence('1:ax1', '2:ax1', '3:rx1')],
  ])('%s', (_, history) => {
    const result = checkListAppend(history);
    expect(result.valid).toBe('unknown');
    expect(result.reason).toMatchSnapshot();
  });

  it('for one key, which does not hide anomalies of others', () => {
    expect(checkListAppend(inSequence('1:ax1', '2:ax1', '3:rx1', '4:ay1', '5:ry'))).toMatchObject({ valid: false });
  });

  it('for a register whose initial value was also written', () => {
    const history = inSequence('wx1rx1', 'wx2rx2', 'wz1rx1');
    expect(checkRwRegister(history, { initial: 1 }).reason).toMatchSnapshot();
    expect(checkRwRegister(history, { initial: 1 }).valid).toBe('unknown');
  });
});

describe('registers', () => {
  it('may have initial values', () => {
    const history = atOnce('wx2ry1', 'wy2rx1');
    expect(kindsOf(checkRwRegister(history, { initial: 1 }))).toEqual(['G2-item']);
    expect(kindsOf(checkRwRegister(history))).toEqual(['garbage-read']);
  });

  it('are checked against the version order that the model implies', () => {
    const staleRead = inSequence('wx1', 'wx2', 'wy1rx2', 'wy2rx1');
    const check = (model: string) => checkRwRegister(staleRead, { consistencyModels: [model] });
    expect(check('serializable').valid).toBe(true);
    expect(check('strong-session-serializable').valid).toBe(true);
    const strict = check('strong-serializable');
    expect(strict).toMatchObject({ valid: false, stats: { not: ['strong-snapshot-isolation'] } });
    expect(strict.anomalies.map(({ kind, sentence }) => [kind, sentence])).toEqual([
      [
        'G-single-realtime',
        'T7, T3 and T5 form a cycle: T7 read x = 1, before T3 wrote 2 (T1 had completed (operation #1) before T3 began (operation #2)); T5 read x = 2, which T3 wrote; T5 had completed (operation #5) before T7 began (operation #6).',
      ],
    ]);
    expect(check('strong-snapshot-isolation').anomalies).toMatchObject([{ kind: 'G-single-realtime' }]);
    const ofOne = inSequence('1:wx1', '1:wx2', '2:wy1rx2', '2:wy2rx1');
    expect(checkRwRegister(ofOne, { consistencyModels: ['causal'] }).valid).toBe(false);
    expect(checkRwRegister(ofOne, { consistencyModels: ['causal-cerone'] }).valid).toBe(true);
  });

  it('keep the order of a session that has only completions', () => {
    const completions = inSequence('1:wx1', '1:wx2', '2:wy1rx2', '2:wy2rx1').filter(({ type }) => type === 'ok');
    const check = (model: string) => checkRwRegister(completions, { consistencyModels: [model] }).valid;
    const models = ['serializable', 'causal', 'strong-session-serializable', 'strong-session-snapshot-isolation'];
    expect(models.map(check)).toEqual([true, false, false, false]);
  });

  it('satisfy the session guarantees if they are causally consistent', () => {
    for (const name of ['PRAM', 'causal', 'monotonic-reads']) {
      expect(checkRwRegister(inSequence('wx1', 'wy1rx1'), { consistencyModels: [name] }).valid).toBe(true);
    }
  });

  it('stay valid or unknown if their initial value was also written', () => {
    const history = atOnce('rx5wx5', 'rx5wx6');
    expect(checkRwRegister(history, { consistencyModels: ['serializable'], initial: 5 }).valid).toBe('unknown');
  });
});

describe('keys and values', () => {
  const check = (...values: readonly MicroOperation[][]) =>
    checkListAppend(
      values.flatMap((value, i): Operation[] => [
        { index: 2 * i, type: 'invoke', process: i, f: 'txn', value },
        { index: 2 * i + 1, type: 'ok', process: i, f: 'txn', value },
      ]),
    );

  it('may have any type, and stay distinct', () => {
    const one = 9007199254740993n;
    const other = 9007199254740992n;
    expect(check([['append', one, one]], [['r', one, [one]]], [['r', other, []]]).valid).toBe(true);
    expect(check([['append', 1, 1]], [['r', '1', []]], [['r', 1, [1]]]).valid).toBe(true);
    expect(kindsOf(check([['append', 1, 1]], [['r', 1, ['1']]]))).toContain('garbage-read');
    expect(check([['append', ['a', 1], { b: 1 }]], [['r', ['a', 1], [{ b: 1 }]]]).valid).toBe(true);
    expect(check([['append', 'k', 'v']], [['r', 'k', ['v', null]]]).anomalies).toMatchObject([
      { kind: 'garbage-read' },
    ]);
  });

  it('in malformed transactions are errors', () => {
    const options = (value: unknown) => () => checkListAppend([{ index: 7, type: 'ok', process: 0, f: 'txn', value }]);
    expect(options('x')).toThrowErrorMatchingSnapshot();
    expect(options([['w', 'x', 1]])).toThrow('expected ["append", key, value] or ["r", key, value]');
    expect(options([['r', 'x', 1]])).toThrowErrorMatchingSnapshot();
    expect(options([['append', 'x', null]])).toThrow('writes null');
    expect(options([['append']])).toThrow('expected ["append", key, value]');
  });
});

describe('a witness', () => {
  it('names the observations behind each edge', () => {
    const history = atOnce('ax1ay1', 'ax2ry', 'rx12');
    const { anomalies } = checkListAppend(history, { consistencyModels: ['serializable'] });
    expect(anomalies).toMatchSnapshot();
    expect(anomalies).toMatchObject([
      {
        kind: 'G-single',
        operations: [0, 1, 3, 4],
        details: {
          transactions: [
            { transaction: 4, invocation: 1, completion: 4 },
            { transaction: 3, invocation: 0, completion: 3 },
          ],
          edges: [
            { from: 4, to: 3, kind: 'rw' },
            { from: 3, to: 4, kind: 'ww' },
          ],
          componentSize: 2,
        },
      },
    ]);
  });

  it('is not reported twice if real-time edges add nothing', () => {
    const lostUpdate = inSequence('ax1', 'rx1ax2', 'rx1ax3');
    expect(kindsOf(checkListAppend(lostUpdate))).toEqual(['G2-item', 'lost-update']);
    const writeSkew = inSequence('ax1ry', 'ay1rx');
    expect(kindsOf(checkListAppend(writeSkew))).toEqual(['G-single-realtime', 'G2-item']);
  });

  it('is found in a component of thousands of transactions', { tags: 'slow' }, () => {
    const count = scaled(1500, 3000);
    const history = Array.from({ length: count }, (_, i): Operation[] => {
      const value = (read: unknown): MicroOperation[] => [
        ['append', i, 1],
        ['r', (i + 1) % count, read],
      ];
      return [
        { index: 2 * i, type: 'invoke', process: i, f: 'txn', value: value(null) },
        { index: 2 * i + 1, type: 'ok', process: i, f: 'txn', value: value([]) },
      ];
    }).flat();
    const result = checkListAppend(history, { consistencyModels: ['serializable'] });
    expect(kindsOf(result)).toEqual(['G2-item']);
    const [anomaly] = result.anomalies;
    expect(anomaly && edgesOf(anomaly)?.length).toBe(count);
    const strict = checkListAppend(history);
    expect(kindsOf(strict)).toEqual(['G-single-realtime', 'G2-item']);
    expect(strict.stats?.['largestComponent']).toBe(count);
    const [shortest] = strict.anomalies.filter(({ kind }) => kind === 'G-single-realtime');
    expect(shortest && verifyCycle(history, shortest)).toBeNull();
  });
});

it('reads a history one operation at a time', () => {
  function* stream() {
    yield* inSequence('ax1', 'rx1');
  }
  expect(checkListAppend(stream()).valid).toBe(true);
});

it('matches completions to invocations if a process has several open ones', () => {
  const a = inSequence('0:ax1ry', '0:ay1rx');
  const b = atOnce('0:ax1ry', '0:ay1rx');
  expect(checkListAppend(a).stats).toMatchObject({ ok: 2, info: 0 });
  expect(checkListAppend(b).stats).toMatchObject({ ok: 2, info: 0 });
});

it('reports the cycle found so far on timeout', () => {
  const budget = { deadlineReached: () => true, memoryBytes: 1e9 };
  expect(kindsOf(checkListAppend(atOnce('ax1ry', 'ay1rx'), { budget }))).toEqual(['G2-item']);
});
