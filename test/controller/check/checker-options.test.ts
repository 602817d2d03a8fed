import { describe, expect, it } from 'vitest';
import { UsageError } from '../../../src/base/errors.ts';
import { UnknownOperationError } from '../../../src/checker/vocabulary.ts';
import { checkHistory } from '../../../src/controller/check/check-history.ts';
import type { CheckerOptions } from '../../../src/controller/check/checker-options.ts';
import { getChecker, namedCheckers } from '../../../src/controller/check/named-checkers.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { selectionOf } from '../../checker/selection.ts';

type Call = readonly [f: string, value: unknown, response?: unknown, more?: Partial<Operation>];

/** The successive calls of one client. */
function historyOf(...calls: readonly Call[]): Operation[] {
  return calls.flatMap(([f, value, response = value, more = {}], at): Operation[] => [
    { index: 2 * at, time: 2 * at, process: 0, f, value, ...more, type: 'invoke' },
    { index: 2 * at + 1, time: 2 * at + 1, process: 0, f, value: response, type: 'ok', ...more },
  ]);
}

type Options = Partial<Omit<CheckerOptions, 'format' | 'checker'>>;

function verdict(name: string | undefined, history: readonly Operation[], options: Options) {
  return checkHistory(history, { ...selectionOf(name), format: 'jsonl', ...options }).valid;
}

/** Each option in the form of a request. */
const options: Readonly<Record<string, Options>> = {
  model: { model: 'register' },
  initial: { initial: null },
  nilRead: { nilRead: 'absent' },
  failedCas: { failedCas: 'value-differed' },
  partial: { partial: true },
  total: { total: 5 },
  negativeBalances: { negativeBalances: true },
  atLeastOnce: { atLeastOnce: true },
  consistencyModels: { consistencyModels: ['serializable'] },
  anomalies: { anomalies: ['G1a'] },
  memoryBytes: { memoryBytes: 1e9 },
  timeMs: { timeMs: 60_000 },
};

const send: Call = ['send', [['send', 'k', 'a']], [['send', 'k', [0, 'a']]]];
const pollOf = (value: string): Call => ['poll', [['poll']], [['poll', { k: [[0, value]] }]]];
const update: Call = ['update', { k: 'a' }, { revision: 1, changes: { k: 'a' } }];
const watch: Call = ['watch', { from: 1 }];
const eventsOf = (value: string): Call => ['events', null, [{ events: [[1, 'k', value]] }]];

/** A valid history for each checker. */
const histories: Readonly<Record<string, readonly Operation[]>> = {
  'total-order': [{ index: 0, type: 'invoke', process: 0, f: 'broadcast', value: 'a' }],
  log: historyOf(send, pollOf('a')),
  watch: historyOf(update, watch, eventsOf('a')),
  linearizability: historyOf(['write', 1], ['read', null, 1]),
  'set-full': historyOf(['add', 1], ['read', null, [1]]),
  bank: historyOf(['transfer', { from: 'a', to: 'b', amount: 1 }], ['read', null, { a: 2, b: 3 }]),
  counter: historyOf(['add', 1], ['read', null, 1]),
  'unique-ids': historyOf(['generate', null, 1]),
  'long-fork': historyOf([
    'read',
    [
      ['r', 1, null],
      ['r', 2, null],
    ],
  ]),
  sessions: historyOf(['write', 1], ['read', null, 1]),
  'unordered-queue': historyOf(['enqueue', 1], ['dequeue', null, 1]),
  'total-queue': historyOf(['enqueue', 1], ['dequeue', null, 1]),
  logs: [],
  'list-append': historyOf(['txn', [['append', 'x', 1]]], ['txn', [['r', 'x', [1]]]]),
  'rw-register': historyOf(['txn', [['w', 'x', 1]]], ['txn', [['r', 'x', 1]]]),
};

/** An invalid history for each checker. That of `logs` is invalid because of the log below. */
const violations: Readonly<Record<string, readonly Operation[]>> = {
  'total-order': historyOf(
    ['broadcast', 'a', { message: 'a', position: 1 }],
    ['deliveries', null, { node: 'n1', boot: 1, from: 1, messages: ['b'] }],
  ),
  log: historyOf(send, pollOf('b')),
  watch: historyOf(update, watch, eventsOf('b')),
  linearizability: historyOf(['write', 1], ['read', null, 2]),
  'set-full': historyOf(['add', 1], ['read', null, []]),
  bank: historyOf(['read', null, { a: 2 }], ['read', null, { a: 3 }]),
  counter: historyOf(['add', 1], ['read', null, 2]),
  'unique-ids': historyOf(['generate', null, 1], ['generate', null, 1]),
  'long-fork': historyOf(['write', [['w', 'x', 1]]], ['read', [['r', 'x', 2]]]),
  sessions: historyOf(['write', 1], ['read', null, null]),
  'unordered-queue': historyOf(['enqueue', 1], ['dequeue', null, 2]),
  'total-queue': historyOf(['enqueue', 1], ['drain', null, []]),
  logs: [],
  'list-append': historyOf(['txn', [['append', 'x', 1]]], ['txn', [['r', 'x', [2]]]]),
  'rw-register': historyOf(['txn', [['w', 'x', 1]]], ['txn', [['r', 'x', 2]]]),
};

it.each(namedCheckers.map(({ name }) => name))('the checker %s can fail without any option', (checker) => {
  const logs = [{ node: 'n1', source: 'stderr', lines: ['panic: no leader'] }];
  expect(violations).toHaveProperty(checker);
  expect(checkHistory(violations[checker]!, { checker, format: 'jsonl', logs }).checkers[checker]?.valid).toBe(false);
});

describe('the checker of an ordered log is inferred', () => {
  const acknowledgement = { message: 'a', position: 1 };
  const streamed: [string, readonly Call[]][] = [
    ['total-order', [['broadcast', 'a', acknowledgement]]],
    ['total-order', [['broadcast', 'a', acknowledgement, { key: 'k' }]]],
    ['total-order', [['read-end', null, 0]]],
    ['total-order', [['send', { message: 'a' }, acknowledgement]]],
    ['log', [['assign', ['k']], send]],
    ['log', [pollOf('a')]],
    ['watch', [update]],
    ['watch', [['compact', 1], watch]],
  ];

  it.each(streamed)('%s from %j', (name, calls) => {
    expect(checkHistory(historyOf(...calls), { format: 'jsonl' }).checkers).toHaveProperty(name);
  });

  it.each(streamed)('%s checks %j before the rest is read', (checker, calls) => {
    function* history(): Generator<Operation> {
      yield* historyOf(...calls, ['nonsense', null]);
      throw new Error('read too far');
    }
    for (const selection of [{}, { checker }]) {
      expect(() => checkHistory(history(), { format: 'jsonl', ...selection })).toThrow(UnknownOperationError);
    }
  });

  it("but Maelstrom's broadcasts are a set", () => {
    const history = historyOf(['broadcast', 1], ['read', null, [1]]);
    expect(checkHistory(history, { format: 'edn' }).checkers).toHaveProperty('set-full');
  });

  it.each<[Call]>([[['txn', [['poll'], ['send', 'k', 'b']]]], [['subscribe', ['k', 'j']]]])(
    "and accepts Kafka's %j",
    (call) => {
      expect(() => verdict(undefined, historyOf(call), {})).not.toThrow();
    },
  );
});

describe('an unsupported option is rejected, and the error lists checkers that support it', () => {
  it.each(namedCheckers.map(({ name }) => name))('%s', (name) => {
    const history = histories[name]!;
    const request = { checker: name, format: 'jsonl', logs: [] } as const;
    for (const [option, given] of Object.entries(options)) {
      const check = () => checkHistory(history, { ...request, ...given });
      if (getChecker(name).options.includes(option as never)) {
        expect(check).not.toThrow();
      } else {
        expect(check, option).toThrow(/ does not support --/);
      }
    }
  });

  it('an option that a model does not support is rejected too', () => {
    const lock = historyOf(['acquire', null], ['release', null]);
    expect(() => verdict('mutex', lock, options['initial']!)).toThrow(UsageError);
  });
});

describe('--initial also works if the checker is chosen automatically', () => {
  it.each<[string | undefined, unknown, readonly Call[], boolean]>([
    [
      undefined,
      100,
      [
        ['read', null, 100],
        ['add', 3],
        ['read', null, 103],
      ],
      true,
    ],
    [
      'counter',
      100,
      [
        ['add', 3],
        ['read', null, 3],
      ],
      false,
    ],
    [
      undefined,
      [1, 2],
      [
        ['read', null, [1, 2]],
        ['add', 3],
        ['read', null, [1, 2, 3]],
      ],
      true,
    ],
    [
      undefined,
      [1, 2],
      [
        ['add', 3],
        ['read', null, [2, 3]],
      ],
      false,
    ],
    [
      'set',
      [1, 2],
      [
        ['add', 3],
        ['read', null, [1, 2, 3]],
      ],
      true,
    ],
    [
      'set',
      [1, 2],
      [
        ['add', 3],
        ['read', null, [2, 3]],
      ],
      false,
    ],
    [
      undefined,
      [7],
      [
        ['dequeue', null, 7],
        ['enqueue', 8],
        ['drain', null, [8]],
      ],
      true,
    ],
    [
      'total-queue',
      [7],
      [
        ['enqueue', 8],
        ['drain', null, [8]],
      ],
      false,
    ],
    [
      'sessions',
      0,
      [
        ['read', null, 0],
        ['write', 1],
        ['read', null, 1],
      ],
      true,
    ],
    [
      'sessions',
      0,
      [
        ['write', 1],
        ['read', null, 0],
      ],
      false,
    ],
    [
      undefined,
      'a',
      [
        ['get', null, 'a'],
        ['put', 'b'],
        ['get', null, 'b'],
      ],
      true,
    ],
    [
      undefined,
      0,
      [
        ['txn', [['r', 'x', 0]]],
        ['txn', [['w', 'x', 1]]],
        ['txn', [['r', 'x', 1]]],
      ],
      true,
    ],
    [
      'multi-register',
      { x: 5 },
      [
        [
          'txn',
          [
            ['read', 'x', 5],
            ['read', 'y', 0],
          ],
        ],
      ],
      true,
    ],
  ])('%s from %j: %j is %s', (name, initial, calls, valid) => {
    expect(verdict(name, historyOf(...calls), { initial })).toBe(valid);
    if (valid) {
      expect(verdict(name, historyOf(...calls), { initial: null })).toBe(false);
      expect(verdict(name, historyOf(...calls), {})).not.toBe(true);
    }
  });

  it.each<[string, readonly Call[], unknown]>([
    [
      'counter',
      [
        ['add', 1, 1, { key: 'x' }],
        ['read', null, 6, { key: 'x' }],
        ['add', 1, 1, { key: 'y' }],
        ['read', null, 1, { key: 'y' }],
      ],
      { x: 5 },
    ],
    [
      'key-value',
      [
        ['get', null, 1, { key: 'x' }],
        ['get', null, { a: 1 }, { key: 'y' }],
        ['get', null, null, { key: 'z' }],
      ],
      { x: 1, y: { a: 1 } },
    ],
    [
      'sessions',
      [
        ['read', null, 1, { key: 3 }],
        ['write', 4, 4, { key: 3 }],
        ['read', null, 2, { key: 4 }],
      ],
      { 3: 1, 4: 2 },
    ],
    [
      'rw-register',
      [
        [
          'txn',
          [
            ['r', 'x', 1],
            ['r', 'y', 2],
          ],
        ],
        ['txn', [['w', 'x', 5]]],
        ['txn', [['r', 'x', 5]]],
      ],
      { x: 1, y: 2 },
    ],
  ])('with a value for each key: %s', (name, calls, initial) => {
    expect(verdict(name, historyOf(...calls), { initial })).toBe(true);
    expect(verdict(name, historyOf(...calls), { initial: null })).toBe(false);
    expect(verdict(name, historyOf(...calls), {})).not.toBe(true);
  });

  it('an object is a value if there are no keys', () => {
    expect(verdict('register', historyOf(['read', null, { a: 1 }]), { initial: { a: 1 } })).toBe(true);
  });
});

describe('a value that was never written gets a hint about its origin', () => {
  it.each<[string, readonly Call[], string]>([
    [
      'register',
      [
        ['write', 1],
        ['read', null, '1'],
      ],
      '1 was written as a number',
    ],
    [
      'set',
      [
        ['add', '1'],
        ['read', null, [1]],
      ],
      '1 was written as a string',
    ],
    [
      'rw-register',
      [
        ['txn', [['w', 'x', 1]]],
        ['txn', [['r', 'x', '1']]],
      ],
      '1 was written as a number',
    ],
    [
      'register',
      [
        ['write', 1],
        ['read', null, 5],
      ],
      'use --initial',
    ],
    [
      'rw-register',
      [
        ['txn', [['w', 'x', 1]]],
        ['txn', [['r', 'x', 5]]],
      ],
      'pass --initial',
    ],
    [
      'list-append',
      [
        ['txn', [['append', 'x', 1]]],
        ['txn', [['r', 'x', [5, 1]]]],
      ],
      'pass --partial',
    ],
  ])('%s: %j', (model, calls, hint) => {
    const { anomalies } = checkHistory(historyOf(...calls), { ...selectionOf(model), format: 'jsonl' });
    expect(anomalies.map(({ sentence }) => sentence).join(' ')).toContain(hint);
  });
});

describe('a message does not deny a write that is in the history', () => {
  const failed = (f: string, value: unknown): Operation[] =>
    historyOf([f, value]).map((operation) => (operation.type === 'ok' ? { ...operation, type: 'fail' } : operation));
  const sentenceOf = (name: string, ...parts: readonly Operation[][]): string => {
    // The event of a run settles that the objects began empty.
    const event = (['invoke', 'info'] as const).map((type) => ({ type, process: 'nemesis', f: 'first-operations' }));
    const history = [...parts.flat(), ...event].map((operation, index) => ({ ...operation, index, time: index }));
    return checkHistory(history, { ...selectionOf(name), format: 'jsonl' }).anomalies[0]!.sentence;
  };
  const denial = /never|no transaction (wrote|appended)/;

  describe.each<[string, Call, Call, string]>([
    ['register', ['read', null, 0], ['write', 0], '--initial'],
    ['key-value', ['get', null, 0], ['put', 0], '--initial'],
    ['counter', ['read', null, 5], ['add', 5], '--initial'],
    ['kv-append', ['get', null, 'a'], ['put', 'a'], '--initial'],
    ['set-full', ['read', null, [0]], ['add', 0], '--initial'],
    ['unordered-queue', ['dequeue', null, 0], ['enqueue', 0], '--initial'],
  ])('%s', (name, read, write, option) => {
    it.each([
      ['later', [historyOf(read), historyOf(write)]],
      ['failed', [failed(write[0], write[1]), historyOf(read)]],
      ['later and failed', [historyOf(read), failed(write[0], write[1])]],
    ])('a write that is %s', (_, parts) => {
      expect(sentenceOf(name, ...parts)).not.toMatch(denial);
      expect(sentenceOf(name, ...parts)).toContain(option);
    });
  });

  it.each<[string, Call, Call, string]>([
    ['sessions', ['read', null, 0], ['write', 0], '--initial'],
    ['rw-register', ['txn', [['r', 'x', 0]]], ['txn', [['w', 'x', 0]]], '--initial'],
    ['list-append', ['txn', [['r', 'x', [0]]]], ['txn', [['append', 'x', 0]]], '--partial'],
  ])('%s: a later write that failed', (name, read, [f, value], option) => {
    const sentence = sentenceOf(name, historyOf(read), failed(f, value));
    expect(sentence).not.toMatch(denial);
    expect(sentence).toContain(option);
  });

  it('cites the later write', () => {
    expect(sentenceOf('register', historyOf(['read', null, 0], ['write', 0]))).toMatchInlineSnapshot(
      `"Read by process 0 returned 0 (operation #1), but a write of that value began only afterwards (operation #2). If the system held data before the history began, use --initial, or --partial if the file is an excerpt."`,
    );
  });

  it('long-fork cites a failed write although another write of the key succeeded', () => {
    const others = historyOf(['write', [['w', 'x', 2]]], ['read', [['r', 'x', 1]]]);
    const sentence = sentenceOf('long-fork', failed('write', [['w', 'x', 1]]), others);
    expect(sentence).toContain('had definitely failed (operation #1)');
    expect(sentence, 'long-fork has no such option').not.toContain('--initial');
  });

  it('a value that was only read with another type is not said to be written', () => {
    const reads = historyOf(['txn', [['r', 'x', 1]]], ['txn', [['r', 'x', '1']]]);
    expect(sentenceOf('rw-register', reads)).not.toContain('was written as');
  });
});

describe('an eventual counter', () => {
  const final = { final: true } as const;
  it.each<[readonly Call[], ReturnType<typeof verdict>]>([
    [
      [
        ['add', 5],
        ['read', null, 0],
        ['read', null, 5, final],
      ],
      true,
    ],
    [
      [
        ['add', 5],
        ['add', -3],
        ['read', null, -3],
        ['read', null, 2, final],
      ],
      true,
    ],
    [
      [
        ['add', 5],
        ['read', null, 0],
        ['read', null, 0, final],
      ],
      false,
    ],
    [
      [
        ['add', 5],
        ['read', null, 6],
        ['read', null, 5, final],
      ],
      false,
    ],
    [
      [
        ['add', 5],
        ['read', null, 0],
      ],
      false,
    ],
  ])('%j: %s', (calls, valid) => expect(verdict(undefined, historyOf(...calls), {})).toBe(valid));

  it('has an unknown verdict if its last reads fail', () => {
    const history = historyOf(['add', 5], ['read', null, 0], ['read', null, null, { final: true }]);
    const failed = history.map((each) => (each.index === 5 ? { ...each, type: 'fail' as const } : each));
    expect(verdict('counter', failed, {})).toBe('unknown');
  });
});
