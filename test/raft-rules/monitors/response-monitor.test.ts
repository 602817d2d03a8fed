import { expect, it } from 'vitest';
import type { MessageTrace, TraceEvent } from '../../../src/raft-rules/trace.ts';
import { violationsIn } from './violations.ts';

const line = { time: 0, node: 'n1', boot: 1 };
const message = { ...line, id: '', term: 3, index: null, from: 'n2', to: 'n1' };
const receive = (kind: string, fields: Partial<MessageTrace> = {}): MessageTrace => ({
  ...message,
  event: 'receive',
  kind,
  ...fields,
});
const send = (kind: string, fields: Partial<MessageTrace> = {}) =>
  receive(kind, { event: 'send', from: 'n1', to: 'n2', ...fields });

/** The log of n1 ends at entry 5 of term 2. */
function rulesBrokenBy(messages: readonly TraceEvent[], hasLeases = false): string[] {
  const members = ['n1', 'n2', 'n3'].map((id) => ({ id, role: 'voter' as const }));
  const log = { index: 5, lastTerm: 2, snapshot: 0, configurations: [{ index: 0, members }] };
  const boot: TraceEvent[] = [
    { ...line, event: 'start', members: [], wallMs: 0, hasLeases },
    {
      ...line,
      event: 'recovered',
      term: 3,
      votedFor: null,
      terms: [
        [0, 0],
        [1, 2],
      ],
      ...log,
    },
  ];
  return violationsIn([...boot, ...messages]).map(({ rule }) => rule);
}

it.each([
  [5, 2, []],
  [4, 2, ['election-restriction']],
  [9, 1, ['election-restriction']],
])('checks a vote for a log that ends at entry %i of term %i', (index, lastTerm, rules) => {
  const request = receive('request-vote', { index, lastTerm });
  expect(rulesBrokenBy([request, send('vote', { granted: true })])).toEqual(rules);
  expect(rulesBrokenBy([request, send('vote', { granted: false })])).toEqual([]);
});

it('allows an acknowledgement only for entries that were compared', () => {
  const request = receive('append-entries', { index: 3 });
  expect(rulesBrokenBy([request, send('append-accepted', { index: 3 })])).toEqual([]);
  expect(rulesBrokenBy([request, send('append-accepted', { index: 5 })])).toEqual(['follower-progress']);
});

it("allows acknowledging an earlier leader's snapshot to a new one", () => {
  const snapshot: TraceEvent = {
    ...line,
    event: 'snapshot',
    index: 9,
    installed: true,
    term: 2,
    members: [],
    position: 8,
  };
  expect(rulesBrokenBy([snapshot, send('append-accepted', { index: 9 })])).toEqual([]);
});

it('requires a heartbeat after a read has arrived, or a lease', () => {
  const read = receive('forward-read', { requestId: 7 });
  const heartbeat = send('append-entries');
  const rest = [receive('append-accepted'), send('read-index', { requestId: 7, index: 5 })];
  expect(rulesBrokenBy([read, heartbeat, ...rest])).toEqual([]);
  expect(rulesBrokenBy([heartbeat, read, ...rest])).toEqual(['current-leader']);
  expect(rulesBrokenBy([heartbeat, read, ...rest], true)).toEqual([]);
});
