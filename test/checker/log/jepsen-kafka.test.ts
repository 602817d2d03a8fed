// The situations that the tests of jepsen.tests.kafka cover, rebuilt with our own histories. In
// those marked "differs", Jepsen has another verdict, names the anomalies differently, or lists more.

import { expect, it } from 'vitest';
import { type Call, call, during, fail, info, type Outcome, ok, outcomeOf } from './offsets-histories.ts';

const assign = (...keys: string[]) => call(1, 'assign', keys);
const subscribe = (...keys: string[]) => call(1, 'subscribe', keys);

/** Consumer 1 jumps over q, which another consumer polls, and then over s, which nobody polls. */
const twoJumps = (first: Call, second: Call) => [
  info(0, 'send p q r t'),
  during(ok(3, 'send s@16'), ok(1, 'poll p@10'), ok(2, 'poll q@11')),
  first,
  ok(1, 'poll r@13'),
  second,
  ok(1, 'poll t@17'),
];
const pollAgain = (between: Call) => [ok(0, 'send p@4 q@5 r@6'), ok(1, 'poll p@4 q@5'), between, ok(1, 'poll q@5 r@6')];
const sendLower = (between: Call) => [ok(1, 'send p@8 q@9'), between, ok(1, 'send r@5 s@6')];
const abort = [ok(0, 'send p@0 q@1 r@2 s@3'), ok(1, 'poll p@0'), fail(1, 'poll q@1')];
const rivals = [info(0, 'send p@4 j:q'), ok(1, 'send r@4')];
const inDoubt = [info(0, 'send j:p q@3'), info(1, 'send r'), ok(2, 'poll r@4')];
const crowd = [...'pqrs'].flatMap((value) => [ok(0, `send ${value}@3`), ok(1, `poll ${value}@4`)]);

const situations: readonly (readonly [string, Outcome, readonly Call[]])[] = [
  [
    'a timed-out transaction disagrees with a poll (differs)',
    ['lost', 'wrong-ack'],
    [ok(0, 'send p@2'), info(2, 'send q@3 r@5 s@6'), ok(1, 'poll p@2 r@3')],
  ],
  ['two sends get one offset', ['inconsistent-offsets'], [during(ok(0, 'send p@70'), ok(1, 'send q@70'))]],
  ['a transaction that may have aborted shares an offset (differs)', 'unknown', rivals],
  [
    'a transaction that a poll proves committed shares an offset',
    ['inconsistent-offsets'],
    [...rivals, ok(2, 'poll j:q@9')],
  ],
  ['a part of a failed batch is polled', ['G1a'], [fail(0, 'send p j:q'), ok(1, 'poll p@0')]],

  [
    'the only poll starts above acknowledged records (differs)',
    'unknown',
    [info(2, 'send r'), ok(0, 'send p@4'), ok(0, 'send q@5 s@7'), ok(1, 'poll r@6')],
  ],
  [
    'a later batch overwrites a record',
    ['inconsistent-offsets', 'lost', 'nonmonotonic-send'],
    [ok(0, 'send p@4'), ok(0, 'send q@4 r@7'), ok(1, 'poll q@4 r@7')],
  ],
  ['the only poll starts above a record that may have aborted (differs)', 'unknown', inDoubt],
  [
    'the only poll starts above a record whose sibling was polled (differs)',
    'unknown',
    [...inDoubt, ok(3, 'poll j:p@0')],
  ],

  ['a consumer jumps over records (differs)', ['lost', 'poll-skip'], twoJumps([], [])],
  ['it jumps after giving up the key (differs)', 'unknown', twoJumps(subscribe('j'), call(1, 'assign', ['j'], 'info'))],
  [
    'it jumps after subscribing to the key, and then assigning it (differs)',
    'unknown',
    twoJumps(subscribe('k', 'j'), assign('k', 'j')),
  ],
  [
    'it rewinds after an abort and after a timeout',
    'valid',
    [...abort, info(1, 'poll q@1'), ok(1, 'poll q@1 r@2 s@3')],
  ],
  ['it does not rewind after two aborts', ['poll-skip'], [...abort, fail(1, 'poll r@2'), ok(1, 'poll s@3')]],
  ['it does not rewind after an abort, and then times out', ['poll-skip'], [...abort, info(1, 'poll r@2')]],

  ['a consumer polls a record again', ['nonmonotonic-poll'], pollAgain([])],
  ['it does so after subscribing to another key', 'valid', pollAgain(subscribe('j'))],
  ['it does so after assigning another key', 'valid', pollAgain(assign('j'))],
  ['it does so after subscribing to the same key (differs)', 'valid', pollAgain(subscribe('k', 'j'))],
  ['it does so after assigning the same key', ['nonmonotonic-poll'], pollAgain(assign('k', 'j'))],

  ['a producer gets lower offsets than before', ['nonmonotonic-send'], sendLower([])],
  ['it gets them after subscribing to another key (differs)', ['nonmonotonic-send'], sendLower(subscribe('j'))],
  [
    'it gets them after assigning another key (differs)',
    ['nonmonotonic-send'],
    sendLower(call(1, 'assign', ['j'], 'info')),
  ],
  ['it gets them after subscribing to the same key', ['nonmonotonic-send'], sendLower(subscribe('k', 'j'))],
  ['it gets them after assigning the same key', ['nonmonotonic-send'], sendLower(assign('k', 'j'))],

  [
    'polls skip within an operation (differs)',
    ['poll-skip'],
    [info(0, 'send p q r'), ok(1, 'poll p@3 r@8'), ok(2, 'poll p@3; poll r@8'), ok(3, 'poll q@5')],
  ],
  [
    "a record lands between a transaction's records (differs)",
    'valid',
    [ok(0, 'send p@3 r'), info(2, 'send q'), ok(1, 'poll p@3 q@4 r@5')],
  ],
  [
    'polls go back within an operation (differs)',
    ['nonmonotonic-poll'],
    [info(0, 'send p q r'), ok(1, 'poll r@7 p@5'), ok(2, 'poll q@6 r@7; poll r@7')],
  ],
  [
    'sends are reordered within an operation',
    ['int-nonmonotonic-send'],
    [ok(0, 'send p@6 q@4'), info(0, 'send j:r j:s'), ok(1, 'poll j:s@0 j:r@2')],
  ],

  [
    'a record is polled above its acknowledged offset (differs)',
    ['wrong-ack'],
    [ok(0, 'send p@4'), info(2, 'send q'), ok(1, 'poll q@5 p@6')],
  ],
  [
    'many records share the same two offsets (differs)',
    ['inconsistent-offsets', 'nonmonotonic-poll', 'nonmonotonic-send', 'wrong-ack'],
    crowd,
  ],
  [
    'a failed poll has a moved and an aborted record (differs)',
    ['G1a', 'wrong-ack'],
    [ok(0, 'send p@4'), fail(0, 'send q@5'), fail(1, 'poll p@20 q@21')],
  ],

  [
    'a consumer lags, starts over and catches up (differs)',
    'valid',
    [
      assign('k'),
      ok(1, 'poll'),
      ok(0, 'send p@0 q@1 r@3'),
      call(1, 'poll', [['poll']]),
      ok(1, 'poll p@0'),
      assign('k', 'j'),
      ok(1, 'poll'),
      assign('j'),
      assign('k'),
      ok(1, 'poll p@0; poll q@1 r@3'),
    ],
  ],
  ['nothing is sent (differs)', 'unknown', [assign('k')]],
  [
    'records are unseen for a while (differs)',
    'valid',
    [ok(1, 'poll'), ok(1, 'send p@2 q@3'), ok(1, 'poll p@2'), ok(1, 'poll q@3')],
  ],

  [
    'two keys order two transactions differently (differs)',
    'valid',
    [during(ok(0, 'send p@2 j:p@5'), ok(1, 'send q@3 j:q@4')), ok(2, 'poll p@2 q@3 j:q@4 j:p@5')],
  ],
  ['two transactions poll each other', ['G1c'], [during(ok(0, 'send p@2; poll j:q@4'), ok(1, 'send j:q@4; poll p@2'))]],
  [
    'a transaction polls another, and writes below it (differs)',
    'valid',
    [during(ok(0, 'send p@2 j:q@5'), ok(1, 'poll p@2; send j:r@4')), ok(2, 'poll j:r@4 j:q@5')],
  ],
  ['a transaction polls its own record', ['precommitted-read'], [ok(0, 'send p@2; poll p@2')]],
];

it.each(situations)('%s: %s', (_name, outcome, calls) => {
  expect(outcomeOf(calls)).toEqual(outcome);
});
