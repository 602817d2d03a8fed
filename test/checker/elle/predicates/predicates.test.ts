import { describe, expect, it } from 'vitest';
import { type CheckerResult, checkRwRegister } from '../../../../src/checker/index.ts';
import { run, withDirectory, writeFiles } from '../../../cli/command-line.ts';
import { concurrently } from './histories.ts';
import type { Step } from './oracle.ts';

type Transactions = Parameters<typeof concurrently>[0];

function check(model: string, transactions: Transactions, initial: unknown = null) {
  return checkRwRegister(concurrently(transactions), { consistencyModels: [model], initial });
}

const kindsOf = ({ anomalies }: CheckerResult) => anomalies.map(({ kind }) => kind);
const sentenceOf = ({ anomalies }: CheckerResult) => anomalies[0]?.sentence;
const teens = { value: [10, 20] };
const multiplesOf = (divisor: number) => ({ remainder: [divisor, 0] });

// The situations, and the levels that prevent them, are those of Martin Kleppmann's Hermitage
// (https://github.com/ept/hermitage). Its table starts with two rows.
describe("Hermitage's cases with predicates", () => {
  const start = { 1: 10, 2: 20 };
  const levels = ['read-committed', 'monotonic-atomic-view', 'repeatable-read', 'snapshot-isolation', 'serializable'];
  const verdicts = (transactions: Transactions) => levels.map((level) => check(level, transactions, start).valid);

  it('PMP is prevented from snapshot isolation on', () => {
    const history = (rows: unknown) => [
      [
        ['rp', { value: 30 }, []],
        ['rp', multiplesOf(3), rows],
      ],
      [['insert', 3, 30]],
    ];
    expect(verdicts(history([[3, 30]]))).toEqual([true, true, true, false, false]);
    expect(verdicts(history([]))).toEqual([true, true, true, true, true]);
    expect(kindsOf(check('snapshot-isolation', history([[3, 30]]), start))).toEqual(['G-single-predicate']);
  });

  it('G-single through a predicate is also prevented by repeatable read, because it changes a returned row', () => {
    const history = (rows: unknown) => [
      [
        ['rp', multiplesOf(5), { 1: 10, 2: 20 }],
        ['rp', multiplesOf(3), rows],
      ],
      [
        ['rp', { value: 10 }, { 1: 10 }],
        ['w', 1, 12],
      ],
    ];
    expect(verdicts(history({ 1: 12 }))).toEqual([true, true, false, false, false]);
    expect(verdicts(history({}))).toEqual([true, true, true, true, true]);
  });

  it('G2 is prevented only by serializability', () => {
    const first = [
      ['rp', multiplesOf(3), []],
      ['insert', 3, 30],
    ];
    const second = [
      ['rp', multiplesOf(3), []],
      ['insert', 4, 42],
    ];
    expect(verdicts([first, second])).toEqual([true, true, true, true, false]);
    expect(verdicts([first, { type: 'fail' as const, steps: second }]).includes(false)).toBe(false);
    expect(check('serializable', [first, second], start).stats).toMatchObject({ not: ['serializable'] });
  });

  it('so is G2 with a read-only transaction', () => {
    const history = [
      [
        ['rp', {}, { 1: 10, 2: 20 }],
        ['w', 1, 0],
      ],
      [
        ['r', 2, 20],
        ['w', 2, 25],
      ],
      [['rp', {}, { 1: 10, 2: 25 }]],
    ];
    expect(verdicts(history)).toEqual([true, true, false, true, false]);
  });
});

describe('a cycle', () => {
  it('is explained in the words of the application', () => {
    const result = check('serializable', [
      [
        ['rp', teens, []],
        ['insert', 7, 14],
      ],
      [
        ['rp', teens, []],
        ['insert', 8, 15],
      ],
    ]);
    expect(sentenceOf(result)).toMatchInlineSnapshot(
      `"T2 and T3 form a cycle: T2 read all rows with 10 ≤ value < 20, and did not see row 8, which T3 had inserted with 15; T3 read all rows with 10 ≤ value < 20, and did not see row 7, which T2 had inserted with 14."`,
    );
  });

  it('is G1c if two transactions saw the deletes of each other', () => {
    const history = [
      [
        ['delete', 'x'],
        ['rp', { key: 'y' }, []],
      ],
      [
        ['delete', 'y'],
        ['r', 'x', null],
      ],
    ];
    const result = check('read-committed', history, { x: 1, y: 2 });
    expect(kindsOf(result)).toEqual(['G1c']);
    expect(sentenceOf(result)).toMatchInlineSnapshot(
      `"T2 and T3 form a cycle: T3 did not find row x, because T2 had deleted it; T2 read all rows with key = y, and did not see row y, because T3 had deleted it."`,
    );
  });

  it('may need a row with many versions, of which only the last matches', () => {
    const steps = (key: string) =>
      [1, 2, 3].map((value) => [
        ['r', key, value - 1],
        ['w', key, value],
      ]);
    const enter = (key: string, rows: unknown) => [
      ['rp', teens, rows],
      ['r', key, 3],
      ['w', key, 15],
    ];
    const history = (rows: unknown) => [...steps('x'), ...steps('y'), enter('x', []), enter('y', rows)];
    expect(kindsOf(check('serializable', history([]), { x: 0, y: 0 }))).toEqual(['G2']);
    expect(check('serializable', history([['x', 15]]), { x: 0, y: 0 })).toMatchObject({
      valid: true,
      stats: { predicateReads: 2, decidedPredicateReads: 2 },
    });
  });

  it('may need to tell a deleted row from one that is not yet inserted, which only stronger levels can', () => {
    const history = [
      [
        ['insert', 'x', 11],
        ['insert', 'fixed', 1],
      ],
      [
        ['r', 'x', 11],
        ['delete', 'x', true],
        ['insert', 'y', 2],
      ],
      [
        ['r', 'fixed', 1],
        ['rp', teens, []],
        ['r', 'y', null],
      ],
    ];
    const result = check('snapshot-isolation', history);
    expect(kindsOf(result)).toEqual(['fractured-read-predicate']);
    expect(sentenceOf(result)).toMatchInlineSnapshot(
      `"T5 and T4 form a cycle: T5 read the initial value of y and so did not see T4's write of 2; T5 read all rows with 10 ≤ value < 20, and did not see row x, because T4 had deleted it (it had read from T3, which wrote that row)."`,
    );
    expect(check('repeatable-read', history).valid).toBe(true);
  });

  it('may need that a transaction which missed one write of another has missed all', () => {
    const history = [
      [
        ['insert', 'x', 1],
        ['insert', 'fixed', 1],
      ],
      [
        ['w', 'x', 15],
        ['insert', 'y', 1],
      ],
      [
        ['r', 'fixed', null],
        ['r', 'y', 1],
        ['rp', teens, []],
      ],
    ];
    expect(check('serializable', history).valid).toBe(false);
  });

  it('may come from counts', () => {
    const doctor = (key: string) => [
      ['count', { value: 1 }, 2],
      ['w', key, 0],
    ];
    expect(
      sentenceOf(check('serializable', [doctor('alice'), doctor('bob')], { alice: 1, bob: 1 })),
    ).toMatchInlineSnapshot(
      `"T2 and T3 form a cycle: T2 counted 2 rows with value = 1, so it counted row bob, which T3 had set to 0; T3 counted 2 rows with value = 1, so it counted row alice, which T2 had set to 0."`,
    );
  });

  it('is forbidden by the name G-single, but not by G-single-item', () => {
    const history = concurrently([
      [
        ['rp', teens, []],
        ['r', 7, 14],
      ],
      [['insert', 7, 14]],
    ]);
    const verdict = (name: string) => checkRwRegister(history, { anomalies: [name] }).valid;
    expect(['G-single', 'G2', 'G-single-item', 'G2-item'].map(verdict)).toEqual([false, false, true, true]);
  });
});

it.each([
  ['non-matching-row', [[['rp', teens, { x: 5 }]]], { x: 5 }],
  [
    'duplicate-elements',
    [
      [
        [
          'rp',
          teens,
          [
            ['x', 11],
            ['x', 11],
          ],
        ],
      ],
    ],
    { x: 11 },
  ],
  ['missing-row', [[['rp', teens, []]], [['w', 'x', 12]]], { x: 11 }],
  ['missing-row', [[['rp', {}, []]]], { unnamed: 11 }],
  [
    'missed-own-write',
    [
      [
        ['insert', 'x', 11],
        ['rp', teens, []],
      ],
    ],
    null,
  ],
  [
    'missed-own-write',
    [
      [
        ['delete', 'x', true],
        ['r', 'x', null],
        ['rp', teens, { x: 11 }],
      ],
    ],
    { x: 11 },
  ],
  ['G1a', [[['rp', teens, []]], { type: 'fail' as const, steps: [['delete', 'x']] }], { x: 11 }],
  ['G1a', [[['r', 'x', null]], { type: 'fail' as const, steps: [['delete', 'x']] }], { x: 11 }],
  [
    'G1b',
    [
      [['rp', teens, []]],
      [
        ['w', 'x', 30],
        ['w', 'x', 12],
      ],
    ],
    { x: 11 },
  ],
  ['wrong-count', [[['count', teens, 3]], [['insert', 'y', 12]]], { x: 11 }],
])('one read can show %s', (kind, history, initial) => {
  const result = check('read-committed', history, initial);
  expect(kindsOf(result)).toEqual([kind]);
  expect(sentenceOf(result)).toMatchSnapshot();
});

describe('at the end', () => {
  function checkFinal(transactions: Transactions, last: Step) {
    const final = concurrently([[last]]).map((operation) => ({ ...operation, final: true }));
    const history = [...concurrently(transactions), ...final].map((operation, index) => ({ ...operation, index }));
    return checkRwRegister(history, { consistencyModels: ['read-committed'], initial: null });
  }
  const inserted = [['insert', 'x', 11]];
  const deleted = [
    ['r', 'x', 11],
    ['delete', 'x', true],
  ];

  it('a deleted row must not come back', () => {
    expect(sentenceOf(checkFinal([inserted, deleted], ['rp', {}, { x: 11 }]))).toMatchInlineSnapshot(
      `"T3 was acknowledged, but its delete of x is lost, and the row has come back: T5, a final read, returned x = 11."`,
    );
    expect(checkFinal([inserted, deleted], ['r', 'x', null]).anomalies).toEqual([]);
  });

  it('nor may it be counted', () => {
    expect(kindsOf(checkFinal([inserted, deleted], ['count', {}, 1]))).toEqual(['lost']);
  });

  it('an inserted row must be there, unless a delete may have removed it', () => {
    expect(sentenceOf(checkFinal([inserted], ['rp', {}, []]))).toMatchInlineSnapshot(
      `"T1 was acknowledged, but its write of 11 to x is lost: in a final read, T3 read all rows, and did not see row x."`,
    );
    expect(checkFinal([inserted, { type: 'info', steps: deleted }], ['rp', {}, []]).anomalies).toEqual([]);
  });
});

describe('a read of one key stays an item read', () => {
  it('if a delete of that key has failed', () => {
    const update = (value: number) => [
      ['r', 'x', null],
      ['w', 'x', value],
    ];
    const history = [update(1), update(2), { type: 'fail' as const, steps: [['delete', 'x']] }];
    expect(kindsOf(check('cursor-stability', history))).toContain('lost-update');
  });

  it('so repeatable read forbids that a row disappears', () => {
    const history = [
      [['insert', 'x', 1]],
      [
        ['r', 'x', 1],
        ['delete', 'x', true],
      ],
      [
        ['r', 'x', 1],
        ['r', 'x', null],
      ],
    ];
    expect(check('repeatable-read', history).valid).toBe(false);
    expect(check('read-committed', history).valid).toBe(true);
  });
});

describe('at read atomic, seeing a version does not mean seeing the writers of earlier ones', () => {
  const update = (from: number, to: number) => [
    ['r', 'x', from],
    ['w', 'x', to],
  ];

  it('so a read that may have seen the later of two is allowed', () => {
    const history = [
      [['w', 'y', 0]],
      [...update(15, 50), ['r', 'y', 0], ['w', 'y', 1]],
      update(50, 60),
      [
        ['rp', teens, []],
        ['r', 'y', 0],
      ],
      [['rp', { value: 99 }, []]],
    ];
    expect(check('read-atomic', history, { x: 15 })).toMatchObject({
      valid: true,
      stats: { decidedPredicateReads: 1 },
    });
    expect(check('snapshot-isolation', history, { x: 15 }).valid).toBe(false);
  });

  it('but a read must not miss the last of several', () => {
    const history = [
      [['w', 'x', 50]],
      update(50, 15),
      [...update(15, 16), ['w', 'y', 1]],
      [
        ['r', 'y', 1],
        ['rp', teens, []],
      ],
    ];
    expect(check('read-atomic', history).valid).toBe(false);
  });
});

describe('nothing is invented', () => {
  it('in an excerpt, which may lack the write that explains a missing row', () => {
    const history = concurrently([
      [
        ['w', 'x', 15],
        ['w', 'y', 1],
      ],
      [
        ['r', 'y', 1],
        ['rp', teens, []],
      ],
    ]);
    expect(checkRwRegister(history).valid).toBe(false);
    expect(checkRwRegister(history, { partial: true }).valid).toBe('unknown');
  });

  it('from a count, if the reads only suggest some rows at the start', () => {
    expect(
      checkRwRegister(
        concurrently([
          [
            ['r', 'x', 5],
            ['count', {}, 3],
          ],
          [['w', 'x', 6]],
        ]),
      ).valid,
    ).toBe('unknown');
  });

  it('from a range of texts, if the keys are numbers', () => {
    expect(check('serializable', [[['insert', 3, 1]], [['rp', { key: ['1', '9'] }, []]]]).valid).toBe('unknown');
  });

  it('where a row may be missing for two reasons, and the verdict says so', () => {
    const history = [
      [['insert', 'x', 11]],
      [
        ['r', 'x', 11],
        ['delete', 'x', true],
      ],
      [['rp', teens, []]],
    ];
    expect(check('serializable', history).valid).toBe('unknown');
    expect(check('serializable', [...history, [['rp', teens, { x: 11 }]]])).toMatchObject({
      valid: true,
      reason: expect.stringContaining('1 of 2 predicate reads'),
    });
  });

  it('from a count of a value that the transaction overwrites later', () => {
    const steps = [
      ['w', 'x', 15],
      ['count', teens, 1],
      ['w', 'x', 1],
    ];
    expect(check('read-committed', [steps]).anomalies).toEqual([]);
  });

  it('from a delete that found no row', () => {
    const history = [
      [
        ['delete', 'x', false],
        ['r', 'x', 11],
      ],
      [['insert', 'x', 11]],
    ];
    expect(check('read-committed', history).valid).toBe(true);
  });

  it('from the order of the rows in a result', () => {
    const history = [
      [
        [
          'rp',
          {},
          [
            ['x', 2],
            ['y', 1],
          ],
        ],
      ],
      [
        ['w', 'x', 2],
        ['w', 'y', 2],
      ],
    ];
    expect(check('monotonic-atomic-view', history, { x: 1, y: 1 }).valid).toBe(true);
    expect(check('read-atomic', history, { x: 1, y: 1 }).valid).toBe(false);
  });

  it('from a count, if the table may have had rows at the start', () => {
    expect(checkRwRegister(concurrently([[['count', {}, 3]], [['insert', 'x', 1]]])).valid).toBe('unknown');
  });

  it('from a row that may have been there at the start', () => {
    const result = checkRwRegister(concurrently([[['rp', {}, { 1: 10 }]], [['w', 1, 11]]]));
    expect(result).toMatchObject({ valid: 'unknown', reason: expect.stringContaining(`--initial '{"1":10}'`) });
  });
});

it.each([
  [['rp', ['<', 3], []], 'expected a predicate'],
  [['rp', { values: [1, 2] }, []], 'expected a predicate'],
  [['rp', {}, null], 'expected rows'],
  [['rp', {}, [], 7], 'has no version'],
  [['rp', teens, [['x', '11']]], 'other types than the predicate'],
  [['count', {}, '3'], 'expected the number of rows'],
  [['delete', 'x', 0], 'expected true or false'],
])('%j is refused', (step, message) => {
  expect(() => check('serializable', [[step]])).toThrow(message);
});

it("the command line reads, exports and shrinks Elle's spelling", { tags: 'integration' }, () =>
  withDirectory(async (folder) => {
    const lines = [
      [0, 'invoke', 'init', '{1 1, 2 3}'],
      [0, 'ok', 'init', '{1 1, 2 3}'],
      [1, 'invoke', 'txn', '[[:rp [:mod 2 0] nil] [:insert 3 4]]'],
      [2, 'invoke', 'txn', '[[:rp :true nil] [:w 1 2] [:delete 2]]'],
      [3, 'invoke', 'txn', '[[:rp [:= 1] nil]]'],
      [1, 'ok', 'txn', '[[:rp [:mod 2 0] {}] [:insert 3 4]]'],
      [2, 'ok', 'txn', '[[:rp :true {1 1, 2 3}] [:w 1 2] [:delete 2]]'],
      [3, 'ok', 'txn', '[[:rp [:= 1] {1 1}]]'],
    ].map(([process, type, f, value]) => `{:process ${process}, :type :${type}, :f :${f}, :value ${value}}\n`);
    writeFiles(folder, { 'history.edn': lines.join('') });
    const command = (text: string) => run(text.split(' '), {}, folder);

    expect((await command('check history.edn')).stdout).toMatch(/^INVALID .*\(G2\)/);
    expect((await command('check history.edn --consistency-models snapshot-isolation')).stdout).toMatch(/^VALID /);
    expect((await command('check history.edn --initial null')).stderr).toContain('and so does --initial');
    expect((await command('export history.edn --format edn')).stdout).toMatch(/:rp \[:mod 2 0\].*:rp :true/s);
    expect((await command('shrink history.edn')).stdout).toMatch(/shrunk: +from 4 operations to 2/);
  }),
);
