// A stall lasts from 10 s to 20 s, and n3 has a fault. Better evidence hides the rest.

import { expect, it } from 'vitest';
import { type EventName, type EventValue, recordEvent } from '../../../src/history/events.ts';
import type { NewOperation } from '../../../src/history/operation.ts';
import { stallRow } from '../../../src/report/explanation/stall-row.ts';
import type { StallCause } from '../../../src/system/explanation.ts';

function event<Name extends EventName>(second: number, name: Name, value: EventValue<Name>) {
  const operations: NewOperation[] = [];
  recordEvent((operation) => operations.push(operation), name, value);
  return operations.map((operation) => ({ ...operation, time: second * 1e9 }));
}

type Timed = ReturnType<typeof event>;

const role = (second: number, node: string, role: 'leader' | 'follower' | 'silent', term = 1) =>
  event(second, 'node-role', { node, role, term });
const crash = (second: number, node: string, more: Partial<EventValue<'node-crash'>> = {}) =>
  event(second, 'node-crash', { node, exitCode: 1, output: 'Error: boom', ...more });
const failure = (second: number, node: string, code: string): Timed => [
  { time: second * 1e9, process: 0, type: 'info', f: 'write', node, error: { code, message: code } },
];
const wait = (condition: string, more: Partial<EventValue<'settle'>>) =>
  event(20, 'settle', {
    condition,
    check: 'recovery',
    outcome: 'stuck',
    timeoutMs: 0,
    durationNs: 0,
    gaps: [],
    ...more,
  });

const guess = { nodes: ['n1'], text: 'n1 rejects entries' };
const proof = { ...guess, isConclusive: true };
const crashed = 'The process of n1 crashed with exit code 1: Error: boom';

it.each<[string, Timed[], string | undefined, StallCause?]>([
  [
    'a failed action, before all else',
    [crash(12, 'n1'), wait('action', { subject: 'snapshot', gaps: [{ sentence: '', details: { error: 'full' } }] })],
    'the cluster served clients again, but snapshot keeps failing with "full"',
    proof,
  ],
  ['a conclusive trace, before a crash', [crash(12, 'n1')], guess.text, proof],
  ['a crash, before an inconclusive trace', [crash(12, 'n1')], crashed, guess],
  ['the last of two crashes', [crash(11, 'n2'), crash(12, 'n1')], `${crashed}; n2 exited too`],
  [
    'an earlier crash, if the node is still down',
    [crash(5, 'n1'), wait('nodes-serve', { stats: { exited: ['n1'] } })],
    crashed,
  ],
  ['no other earlier or later crash', [crash(5, 'n1'), crash(21, 'n2')], undefined],
  ['a restarted node in the second half', [crash(15, 'n1', { restart: 1 })], crashed],
  ['no restarted node in the first half', [crash(14, 'n1', { restart: 1 })], undefined],
  [
    'a kill from outside',
    [crash(12, 'n1', { cause: 'machine-memory' })],
    'n1 is down: the host ran out of memory, and the kernel killed this process',
  ],
  [
    'a silent node without a fault',
    [role(11, 'n2', 'silent'), role(11, 'n3', 'silent')],
    'status requests to n2 get no response',
  ],
  [
    'elections without a winner',
    [role(11, 'n1', 'follower', 2), role(12, 'n2', 'follower', 3), role(13, 'n1', 'follower', 4)],
    'there is no leader among n1 and n2, and the term rises from 2 to 4',
  ],
  ['two leaders', [role(1, 'n1', 'leader'), role(11, 'n2', 'leader', 2)], 'n1 and n2 each claim to lead'],
  [
    'a node that is ahead of its leader',
    [
      role(1, 'n1', 'leader'),
      role(1, 'n2', 'follower'),
      wait('commit-indexes', { gaps: [{ sentence: '', nodes: ['n1'] }] }),
    ],
    'n1 leads, but another node is ahead of it',
  ],
  [
    'a node that stays behind',
    [
      role(1, 'n1', 'leader'),
      role(1, 'n2', 'follower'),
      wait('commit-indexes', { gaps: [{ sentence: '', nodes: ['n2'] }] }),
    ],
    'n2 stays behind as follower in term 1, while n1 leads',
  ],
  ['no stable leader', [role(1, 'n1', 'leader'), role(1, 'n2', 'follower')], undefined],
  [
    'the most common late error of healthy nodes, after an inconclusive trace',
    [
      ...[11, 12, 13].map((second) => failure(second, 'n1', 'early')),
      ...[15, 16, 17].map((second) => failure(second, 'n3', 'faulted')),
      ...[failure(18, 'n1', 'rare'), failure(19, 'n2', 'busy'), failure(20, 'n1', 'busy')],
    ],
    'n1 rejects entries; clients of n1 and n2 get "busy"',
    guess,
  ],
])('blames %s', (_, events, text, traced) => {
  const history = events.flat().map((operation, index) => ({ ...operation, index }));
  const stall = { fromNs: 10e9, untilNs: 20e9, lagging: [], faulted: ['n3'] };
  expect(stallRow(stall, history, traced ?? null)?.text).toBe(text);
});

it('quotes an error only for the nodes that got it, and only if the anomaly is about them', () => {
  const errors = { n1: ['sealed', 'sealed'], n2: ['disk full'] };
  const history = Object.entries(errors)
    .flatMap(([node, messages]) =>
      messages.map((message) => ({ ...failure(19, node, '')[0]!, error: { code: 'client-error', message } })),
    )
    .map((operation, index) => ({ ...operation, index }));
  const causeFor = (...stuck: string[]) =>
    stallRow({ fromNs: 10e9, untilNs: 20e9, stuck, lagging: [], faulted: [] }, history, null)?.text;
  expect([causeFor(), causeFor('n2'), causeFor('n3')]).toEqual([
    'clients of n1 get "sealed"',
    'clients of n2 get "disk full"',
    undefined,
  ]);
});

it('reads the statuses of each group apart', () => {
  const causeIn = (groups: string[], ...later: Timed[]) => {
    const history = [
      event(0, 'node-role', { node: 'n1', group: 'a', role: 'leader', term: 1 }),
      event(0, 'node-role', { node: 'n2', group: 'b', role: 'leader', term: 1 }),
      event(0, 'node-role', { node: 'n2', group: 'leaderless', role: 'follower', term: 1 }),
      ...later,
    ]
      .flat()
      .map((operation, index) => ({ ...operation, index }));
    return stallRow({ fromNs: 10e9, untilNs: 20e9, groups, lagging: [], faulted: [] }, history, null)?.text;
  };
  const stepDown = event(11, 'node-role', { node: 'n2', group: 'b', role: 'follower', term: 1 });
  expect([causeIn([]), causeIn([], stepDown), causeIn(['b'], stepDown), causeIn(['a'], stepDown)]).toEqual([
    undefined,
    'there is no leader of b among n2',
    'there is no leader of b among n2',
    undefined,
  ]);
});
