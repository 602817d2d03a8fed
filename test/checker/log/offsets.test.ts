import { expect, it } from 'vitest';
import { checkOffsets } from '../../../src/checker/index.ts';
import { type Call, call, during, fail, final, info, type Outcome, ok, outcomeOf } from './offsets-histories.ts';

it('refuses a poll that requests offsets, instead of blaming the system for going there', () => {
  const history = [
    { process: 0, type: 'invoke', f: 'poll', value: [['poll', { k: 0 }]] },
    { process: 0, type: 'ok', f: 'poll', value: [['poll', {}]] },
  ];
  expect(() => checkOffsets(history)).toThrow(expect.objectContaining({ code: 'bad-history' }));
});

it.each<[string, Call]>([
  ['an unknown step', call(0, 'txn', [['append', 'k', 1]])],
  ['a transaction without steps', call(0, 'txn', [])],
  ['an assign without a list', call(0, 'assign', 'k')],
  ['a completion that lacks a step', [ok(0, 'send a b')[0]!, ok(0, 'send a@0')[1]!]],
])('refuses %s', (_name, malformed) => {
  expect(() => outcomeOf([malformed])).toThrow(expect.objectContaining({ code: 'bad-history' }));
});

const assign = (...keys: string[]) => call(1, 'assign', keys);
const subscribe = call(1, 'subscribe', ['k']);
const rewind = call(1, 'seek', { k: 0 });
const abc = [ok(0, 'send a@0 b@1 c@2'), ok(9, 'poll a@0 b@1 c@2')];
const zeroTwice = [ok(0, 'send a@0'), ok(0, 'send b@0'), ok(1, 'poll a@0 b@1')];
const zeroKinds = ['inconsistent-offsets', 'nonmonotonic-send', 'wrong-ack'];
const timedOut = info(2, 'send j:a b');
const halfRead = [timedOut, ok(3, 'poll j:a@0')];
const aborted = [...abc, ok(1, 'poll a@0'), fail(1, 'poll b@1')];
const onlyA = [ok(0, 'send a@0'), rewind, final(1, 'poll a@0')];
const far = 'a@1700000000000000 b@1800000000000000';

it.each<[string, Outcome, readonly Call[]]>([
  ['a batch of sends', 'valid', abc],
  ['huge offsets', 'valid', [ok(0, `send ${far}`), ok(1, `poll ${far}`)]],
  [
    'a skip after an assign that keeps the key',
    ['poll-skip'],
    [...abc, ok(1, 'poll a@0'), assign('k', 'j'), ok(1, 'poll c@2')],
  ],
  [
    'a skip after the key was dropped',
    'valid',
    [...abc, ok(1, 'poll a@0'), assign('j'), assign('k'), ok(1, 'poll c@2')],
  ],
  ['offset 0 for a later record', zeroKinds, zeroTwice],
  ['offset 0 for a later record, read by a group', zeroKinds, [subscribe, ...zeroTwice]],
  [
    'a group that repeats records',
    'valid',
    [...abc, subscribe, ok(1, 'poll a@0 b@1'), ok(1, 'poll b@1 c@2; poll a@0')],
  ],
  ['a group that skips within a poll', ['poll-skip'], [...abc, subscribe, ok(1, 'poll a@0 c@2')]],
  ['a refused record that is polled', ['G1a'], [fail(0, 'send a'), ok(1, 'poll a@0')]],
  ['an aborted transaction that is polled', ['G1a'], [fail(0, 'send a; send j:b'), ok(1, 'poll a@0')]],
  [
    'holes for an aborted record and for markers',
    'valid',
    [ok(0, 'send a@0'), fail(0, 'send b@2'), ok(0, 'send c@4'), ok(1, 'poll a@0 c@4')],
  ],
  ['no rewind after a timeout', 'valid', [...abc, ok(1, 'poll a@0'), info(1, 'poll b@1'), ok(1, 'poll c@2')]],
  ['a reset to committed offsets after an abort', 'valid', [...aborted, ok(1, 'poll a@0 b@1')]],
  ['two resets after one abort', ['nonmonotonic-poll'], [...aborted, ok(1, 'poll a@0; poll a@0')]],
  ['no rewind after an abort, recorded as a seek', 'valid', [...aborted, call(1, 'seek', { k: 2 }), ok(1, 'poll c@2')]],
  ['a lost txn without offsets', ['torn-transaction'], [ok(2, 'send b; send c'), ...onlyA]],
  ['a lost txn of one step', ['torn-transaction'], [call(2, 'txn', [['send', 'k', 'b']]), ...onlyA]],
  ['a lost send without an offset', 'valid', [ok(2, 'send b'), ...onlyA]],
  ['a group that skips between polls', 'valid', [...abc, subscribe, ok(1, 'poll a@0'), ok(1, 'poll c@2')]],
  ['a final poll of a group', 'valid', [ok(0, 'send a@0'), subscribe, final(1, 'poll a@0')]],
  ['a short final poll of a group', 'unknown', [ok(0, 'send a@0 b@1'), subscribe, final(1, 'poll a@0')]],
  ['a poll whose result is null', 'valid', [...abc, call(1, 'txn', [['poll', null]], 'fail')]],
  [
    'a final poll behind a hanging transaction',
    ['lost'],
    [info(2, 'send a@0'), ok(0, 'send b@1'), rewind, final(1, 'poll')],
  ],
  [
    'an ordinary poll behind an open transaction',
    'unknown',
    [info(2, 'send a@0'), ok(0, 'send b@1'), rewind, ok(1, 'poll')],
  ],
  ['a late commit', 'valid', [timedOut, ok(0, 'send c@0'), final(1, 'poll c@0'), ok(1, 'poll b@1 j:a@0')]],
  ['half a transaction, with the other key unread', 'unknown', [ok(0, 'send c@0'), ok(1, 'poll c@0'), ...halfRead]],
  [
    'half a transaction before a later record',
    ['torn-transaction'],
    [...halfRead, ok(0, 'send c@5'), rewind, ok(1, 'poll c@5')],
  ],
  ['half a transaction before a final read', ['torn-transaction'], [...halfRead, rewind, final(1, 'poll')]],
  ['half a transaction behind a seek', 'unknown', [...halfRead, call(1, 'seek', { k: 1 }), final(1, 'poll')]],
  ['half a transaction after a final read', 'unknown', [timedOut, rewind, final(1, 'poll'), ok(3, 'poll j:a@0')]],
  [
    'half a transaction whose other offset is passed',
    ['lost'],
    [info(2, 'send j:a b@3'), ok(0, 'send c@5'), rewind, ok(1, 'poll c@5 j:a@0')],
  ],
  [
    'a read of a transaction that later polls a newer record',
    ['precommitted-read'],
    [during(ok(0, 'send a@0; poll j:b@0'), ok(1, 'poll a@0'), ok(2, 'send j:b@0'))],
  ],
])('%s: %s', (_name, outcome, calls) => {
  expect(outcomeOf(calls)).toEqual(outcome);
});

it('does not claim that a consumer group left no gaps', () => {
  const skip = [subscribe, ok(1, 'poll a@0'), ok(1, 'poll c@2')];
  expect(checkOffsets(abc.flat()).reason).toContain('without gaps');
  expect(checkOffsets([...abc, ...skip].flat())).toMatchObject({
    valid: true,
    reason: expect.not.stringContaining('without gaps'),
  });
});
