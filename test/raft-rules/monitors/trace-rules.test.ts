// Each mistake is paired with the closest behaviour that Raft allows.

import { describe, expect, it } from 'vitest';
import { TraceMonitor } from '../../../src/raft-rules/monitors/trace-monitor.ts';
import { parseTraceLine } from '../../../src/raft-rules/parse-trace.ts';
import type { TraceContext } from '../../../src/system/observer.ts';
import { threeNodes, violationsIn } from './violations.ts';

type Line = { readonly event: string; readonly node?: string };

const role = (name: string, term: number) => ({ event: 'role', role: name, term });
const append = (index: number, ...terms: number[]) => ({
  event: 'append',
  index,
  entries: terms.map((term) => ({ term })),
});
const truncate = (index: number) => ({ event: 'truncate', index });
const durable = (index: number) => ({ event: 'durable', index });
const commit = (commitIndex: number, position?: number) => ({ event: 'commit', commitIndex, term: 3, position });
const snapshot = (index: number, term: number, installed: boolean) => ({ event: 'snapshot', index, term, installed });
const read = (index?: number, lease?: boolean) => ({ event: 'read', id: 7, index, lease });
const send = (to: string, kind: string, term: number, fields = {}) => ({ event: 'send', to, kind, term, ...fields });
const receive = (from: string, kind: string, term: number, fields = {}) => ({
  event: 'receive',
  from,
  kind,
  term,
  ...fields,
});
const on = (node: string, ...lines: Line[]) => lines.map((line) => ({ ...line, node }));
const granted = { granted: true };
const voters = (...ids: string[]) => ids.map((id) => ({ id, role: 'voter' }));

/** The log has `index` entries, all of term 1. */
function recovered(term: number, index: number, votedFor: string | null = null) {
  return { event: 'recovered', term, votedFor, index, terms: [0, 1].map((each) => [each, each]) };
}

/** Lines are from n1 unless they say otherwise, and 100 ms apart. */
function check(lines: readonly Line[], context: Partial<TraceContext> = {}): string[] {
  const events = lines.map(
    (line, index) => parseTraceLine(JSON.stringify({ time: index * 1e8, ...line }), line.node ?? 'n1')!,
  );
  return violationsIn(events, context).map(({ rule, sentence }) => `${rule}: ${sentence}`);
}

const candidate = [recovered(2, 5), role('candidate', 3), send('n3', 'request-vote', 3)];
const heartbeat = send('n3', 'append-entries', 3, { index: 5 });
const leader = [...candidate, receive('n3', 'vote', 3, granted), role('leader', 3), heartbeat];
const ackFrom = (node: string, index: number, term = 3) => receive(node, 'append-accepted', term, { index });
const ack = (index?: number) => send('n2', 'append-accepted', 3, { index });
const offer = (index: number, term = 3) => receive('n2', 'append-entries', term, { index });
/** n1 follows n2, which lacks its entries 6 and 7. */
const follower = [...on('n2', ...leader), recovered(2, 7), offer(3), role('follower', 3), commit(1), ack(3)];
const vote = (fields = {}) => [
  receive('n2', 'request-vote', 3, fields),
  role('follower', 3),
  send('n2', 'vote', 3, granted),
];
const rejections = (count: number) =>
  Array.from({ length: count }, () => [receive('n3', 'append-rejected', 4), heartbeat]).flat();
const change = (index: number) => ({ event: 'append', index, entries: [{ term: 3, members: voters('n1', 'n3') }] });
/** n1 appends these members as entry 7, and uses them at once. */
const switchTo = (members: readonly object[]) => [
  { event: 'append', index: 7, entries: [{ term: 3, members }] },
  { event: 'members', members },
];
const forwarded = receive('n2', 'forward-read', 3, { requestId: 7 });
const readIndex = send('n2', 'read-index', 3, { requestId: 7, index: 5 });
const start = { event: 'start', hasLeases: false };
const committedIn = (term: number, index: number) => ({ ...commit(index), term });
const command = (summary: string) => ({ event: 'append', index: 6, entries: [{ term: 3, summary }] });
/** The log has 6 entries, and term 2 begins at `index`. */
const recoveredWithTerm2From = (index: number) => ({
  ...recovered(2, 6),
  terms: [...recovered(2, 6).terms, [index, 2]],
});
const alone = { event: 'members', members: voters('n1') };

describe.each<[string, { before: Line[]; wrong: Line[]; allowed: Line[][] }]>([
  [
    'votes for a shorter log',
    {
      before: on('n2', ...candidate),
      wrong: [recovered(2, 5), append(6, 1), ...vote()],
      allowed: [[recovered(2, 5), ...vote(), append(6, 3), ...vote()]],
    },
  ],
  [
    'votes for an older log',
    {
      before: [recovered(2, 5), append(6, 2)],
      wrong: vote({ index: 9, lastTerm: 1 }),
      allowed: [vote({ index: 6, lastTerm: 2 }), vote()],
    },
  ],
  ['votes for a rival', { before: candidate, wrong: vote(), allowed: [[recovered(3, 5), ...vote()]] }],
  ['votes twice', { before: vote(), wrong: [send('n3', 'vote', 3, granted)], allowed: [vote()] }],
  [
    'votes twice after a gap in its trace',
    { before: [recovered(2, 5), ...vote(), append(9, 1)], wrong: [send('n3', 'vote', 3, granted)], allowed: [vote()] },
  ],
  [
    'campaigns after it has voted',
    { before: vote(), wrong: [send('n3', 'request-vote', 3)], allowed: [[send('n3', 'request-vote', 4)]] },
  ],
  [
    'grants a request of an earlier term',
    {
      before: [recovered(3, 5), role('follower', 3)],
      wrong: [receive('n2', 'request-vote', 2), send('n2', 'vote', 3, granted)],
      allowed: [vote()],
    },
  ],
  [
    'leads the term of another',
    { before: on('n2', role('leader', 3)), wrong: [role('leader', 3)], allowed: [[role('leader', 4)]] },
  ],
  [
    'leads without a committed entry',
    {
      before: on('n2', recovered(2, 5), append(6, 2)),
      wrong: [...on('n2', committedIn(2, 6)), ...leader],
      allowed: [[...on('n2', committedIn(2, 5)), ...leader]],
    },
  ],
  [
    'forgets its vote',
    {
      before: [recovered(2, 5), ...vote()],
      wrong: [recovered(3, 5)],
      allowed: [[recovered(3, 5, 'n2')], [recovered(4, 5)]],
    },
  ],
  [
    'counts a stale vote',
    {
      before: candidate,
      wrong: [receive('n3', 'vote', 2, granted), role('leader', 3), heartbeat],
      allowed: [
        [role('leader', 3), heartbeat],
        [receive('n3', 'vote', 2, granted), alone, role('leader', 3), heartbeat],
      ],
    },
  ],
  [
    'commits an entry of an earlier term',
    {
      before: [...leader, append(6, 3), ackFrom('n2', 5)],
      wrong: [commit(5)],
      allowed: [
        [ackFrom('n3', 5), commit(5)],
        [ackFrom('n2', 6), commit(5), commit(6)],
      ],
    },
  ],
  [
    'commits an entry of an earlier term alone',
    {
      before: [...leader, append(6, 3), ackFrom('n2', 4)],
      wrong: [commit(5)],
      allowed: [[...on('n2', recovered(2, 5), committedIn(2, 5)), commit(5)]],
    },
  ],
  [
    'loses the copy that it counted',
    {
      before: [...on('n2', send('n1', 'append-accepted', 3, { index: 6 })), ...leader, append(6, 3), ackFrom('n2', 6)],
      wrong: [commit(6), recovered(3, 5, 'n1')],
      allowed: [[ackFrom('n3', 6), commit(6), recovered(3, 5, 'n1')]],
    },
  ],
  [
    'counts a stale acknowledgement',
    {
      before: [...leader, append(6, 3)],
      wrong: [ackFrom('n2', 6, 1), commit(6)],
      allowed: [[ackFrom('n2', 6), ackFrom('n2', 5), commit(6)], [commit(6)]],
    },
  ],
  [
    'counts its own unsynced copy',
    {
      before: [...leader, durable(5), append(6, 3), ackFrom('n2', 6)],
      wrong: [commit(6)],
      allowed: [
        [durable(6), commit(6)],
        [ackFrom('n3', 6), commit(6)],
      ],
    },
  ],
  [
    'truncates its log as leader',
    {
      before: [...leader, append(6, 3)],
      wrong: [truncate(5)],
      allowed: [[offer(6, 4), truncate(5), role('follower', 4)]],
    },
  ],
  [
    'appends another command',
    {
      before: [...on('n2', recovered(3, 5), command('a')), recovered(3, 5)],
      wrong: [command('b')],
      allowed: [[command('a')], [append(6, 3)]],
    },
  ],
  [
    'recovers another log',
    {
      before: on('n2', recovered(2, 5), append(6, 2)),
      wrong: [recoveredWithTerm2From(5)],
      allowed: [[recoveredWithTerm2From(6)]],
    },
  ],
  [
    'truncates a committed entry',
    { before: [recovered(3, 5), commit(4)], wrong: [truncate(3)], allowed: [[truncate(4)]] },
  ],
  [
    'truncates an entry that it does not know to be committed',
    {
      before: [recovered(3, 5), offer(5), ack(5), role('candidate', 4)],
      wrong: [...on('n2', recovered(3, 5), commit(5)), truncate(4)],
      allowed: [
        [...on('n2', recovered(3, 5), commit(4)), truncate(4)],
        // A leader between the two terms may lack the entry.
        [...on('n2', recovered(5, 5), committedIn(5, 5)), truncate(4)],
        // It makes room for a snapshot, and a heartbeat has arrived since the last part.
        [
          ...on('n2', recovered(3, 5), commit(5)),
          receive('n3', 'install-snapshot', 5, { index: 9 }),
          receive('n3', 'append-entries', 5, { index: 0 }),
          truncate(4),
          snapshot(9, 5, true),
        ],
      ],
    },
  ],
  [
    'commits another entry',
    {
      before: [...on('n2', recovered(3, 5), append(6, 2), commit(6)), recovered(3, 5)],
      wrong: [append(6, 3), commit(6)],
      allowed: [[append(6, 2), commit(6)]],
    },
  ],
  [
    'has a snapshot of another term',
    { before: [recovered(3, 5), commit(5)], wrong: [snapshot(5, 2, false)], allowed: [[snapshot(5, 1, false)]] },
  ],
  [
    'has a snapshot of more messages',
    {
      before: [...on('n2', recovered(3, 5), commit(5, 3)), recovered(3, 2)],
      wrong: [Object.assign(snapshot(5, 1, true), { position: 4 })],
      allowed: [[Object.assign(snapshot(5, 1, true), { position: 3 })]],
    },
  ],
  ['commits stale entries', { before: follower, wrong: [commit(7)], allowed: [[commit(5), commit(3)]] }],
  ['commits beyond its log', { before: follower, wrong: [commit(9)], allowed: [[snapshot(9, 3, true), commit(9)]] }],
  ['skips the log check', { before: [...follower, offer(7)], wrong: [ack(7)], allowed: [[ack()], [ack(0)]] }],
  [
    'acknowledges more than it compared',
    { before: follower, wrong: [ack(5)], allowed: [[offer(5), offer(2), ack(5)]] },
  ],
  ['acknowledges missing entries', { before: follower, wrong: [ack(9)], allowed: [[snapshot(9, 3, true), ack(9)]] }],
  [
    'acknowledges before it syncs',
    {
      before: [...follower, offer(6), truncate(5), append(6, 3)],
      wrong: [ack(6), durable(6)],
      allowed: [[durable(6), ack(6)], [ack(6)]],
    },
  ],
  ['truncates without a conflict', { before: follower, wrong: [truncate(4)], allowed: [[truncate(5)]] }],
  [
    'discards acknowledged entries for a snapshot',
    { before: [...follower, snapshot(2, 1, true)], wrong: [append(3, 1)], allowed: [[snapshot(1, 1, true), ack(3)]] },
  ],
  ['loses acknowledged entries', { before: follower, wrong: [recovered(3, 2)], allowed: [[recovered(3, 3)]] }],
  [
    'obeys a former leader',
    {
      before: [recovered(3, 5), role('follower', 3), offer(5, 2)],
      wrong: [ack(5)],
      allowed: [[send('n2', 'append-rejected', 3)], [ack(0)]],
    },
  ],
  [
    'returns to an earlier term',
    {
      before: follower,
      wrong: [offer(5, 2), role('follower', 2)],
      allowed: [[role('follower', 2), role('follower', 3)]],
    },
  ],
  [
    'keeps its term for a later leader',
    { before: [role('follower', 3)], wrong: [offer(5, 4), ack(5)], allowed: [[offer(5), offer(5, 4), ack(5)]] },
  ],
  [
    'leads on despite a later term',
    {
      before: [...leader, append(6, 3)],
      wrong: rejections(5),
      allowed: [rejections(2), [send('n3', 'append-entries', 3), ...rejections(5)]],
    },
  ],
  [
    'takes a snapshot of uncommitted entries',
    {
      before: [...leader, append(6, 3, 3), ackFrom('n2', 6), commit(6)],
      wrong: [snapshot(7, 3, false)],
      allowed: [[ackFrom('n2', 7), snapshot(7, 3, false)]],
    },
  ],
  [
    'overlaps two changes',
    {
      before: [...leader, append(6, 3), ackFrom('n3', 6), commit(6), change(7)],
      wrong: [change(8)],
      allowed: [[ackFrom('n3', 7), change(8)]],
    },
  ],
  [
    'changes the voters as a new leader',
    {
      before: [
        ...leader,
        { event: 'members', members: voters('n1', 'n2', 'n3') } as Line,
        commit(0),
        append(6, 3),
        ackFrom('n3', 5),
      ],
      wrong: switchTo(voters('n1', 'n3')),
      allowed: [
        [ackFrom('n3', 6), ...switchTo(voters('n1', 'n3'))],
        switchTo([...voters('n1', 'n3'), { id: 'n2', role: 'outgoing' }]),
        switchTo(voters('n1', 'n2', 'n3')),
        // It waits for the commit before it uses the members.
        [change(7), ackFrom('n3', 7), ...switchTo(voters('n1', 'n3')).slice(1)],
      ],
    },
  ],
  [
    'reads without a round',
    {
      before: [...leader, read()],
      wrong: [ackFrom('n3', 5), read(5)],
      allowed: [[heartbeat, ackFrom('n3', 5), read(5)], [read(5, true)]],
    },
  ],
  [
    'serves a forwarded read without a round',
    {
      before: [start, ...leader, forwarded],
      wrong: [ackFrom('n3', 5), readIndex],
      allowed: [[heartbeat, ackFrom('n3', 5), readIndex]],
    },
  ],
  [
    'reads before it knows what is committed',
    {
      before: [...on('n2', recovered(1, 5), committedIn(1, 5)), ...leader, append(6, 3), read()],
      wrong: [read(4, true)],
      allowed: [[read(6, true)]],
    },
  ],
  [
    'delivers more than another',
    {
      before: [...on('n2', recovered(3, 5), commit(5, 3)), recovered(3, 5)],
      wrong: [commit(5, 4)],
      allowed: [[commit(5, 3)]],
    },
  ],
])('a node that %s', (_, { before, wrong, allowed }) => {
  // These lines show that the system traces its log and its roles.
  const bystander = on('n3', recovered(0, 0), role('follower', 1), append(1, 1));

  it('is reported, unlike a correct one', () => {
    const [cause] = check([...bystander, ...before, ...wrong]);
    expect(cause).toBeDefined();
    expect(cause).toMatchSnapshot();
    expect(allowed.flatMap((lines) => check([...bystander, ...before, ...lines]))).toEqual([]);
  });
});

it('does not blame a node for what a fault has erased', () => {
  const lines = [recovered(2, 5), ...vote(), recovered(0, 0)];
  expect(check(lines)).toHaveLength(1);
  expect(check(lines, { mayChangeMembers: true })).toHaveLength(1);
  expect(check([...lines, send('n3', 'vote', 3, granted)], { mayWipeNodes: true })).toEqual([]);
  expect(check(lines, { damagedNodes: new Set(['n1']) })).toEqual([]);
});

it('counts no majority without `members` if they may change', () => {
  const lines = [...leader, append(6, 3), ackFrom('n2', 5), commit(6)];
  expect(check(lines)).toHaveLength(1);
  expect(check(lines, { mayChangeMembers: true })).toEqual([]);
});

it('ignores a log after missing lines, until the node restarts', () => {
  const lines = [...follower, append(5, 1), ack(9)];
  expect(check(lines)).toEqual([]);
  expect(check([...lines, recovered(3, 7), ack(9)])).toHaveLength(1);
});

const rulesOf = (lines: readonly Line[]) => check(lines).map((text) => text.split(':')[0]);
const acknowledged = [recovered(3, 5), role('follower', 3), offer(7), append(6, 1, 1), ack(7)];

it.each([
  ['entries', [truncate(5), append(6, 4, 4)]],
  ['a snapshot', [snapshot(7, 4, true)]],
])('lets a node recover its old log if it is killed before it stores %s of a new term', (_, lines) => {
  expect(check([...acknowledged, offer(7, 4), role('follower', 4), ...lines, recovered(3, 7)])).toEqual([]);
});

it('finds a loss after the own snapshot of a node that traces no commits', () => {
  const restart = { ...recovered(3, 6), terms: [[5, 1]] };
  expect(rulesOf([...acknowledged, snapshot(5, 1, false), restart])).toEqual(['durable-log']);
});

it('drops only those violations that a snapshot in a gap could explain', () => {
  const loss = [...acknowledged, recovered(3, 6)];
  expect(rulesOf([...loss, append(7, 1), append(20, 3)])).toEqual(['durable-log']);
  expect(rulesOf([...on('n3', recovered(3, 5), append(20, 3)), ...loss])).toEqual(['durable-log']);
  expect(rulesOf([...acknowledged, ack(19), append(20, 3)])).toEqual([]);
});

it('does not let a message of a later term confirm a read', () => {
  expect(rulesOf([...leader, read(), heartbeat, receive('n3', 'append-rejected', 4), read(5)])).toEqual([
    'current-leader',
  ]);
});

it('does not claim to have checked the leadership of reads under a lease', () => {
  const monitor = new TraceMonitor(() => undefined, threeNodes);
  for (const line of [...leader, read(), read(5, true)]) {
    monitor.addEvent(parseTraceLine(JSON.stringify({ time: 0, ...line }), 'n1')!, 0);
  }
  expect(monitor.missingEvents().get('current-leader')).toEqual(['read without a lease']);
});

it('lets a candidate vote for a rival if restarts are not traced', () => {
  expect(check([role('candidate', 3), send('n3', 'request-vote', 3), ...vote()])).toEqual([]);
});

it('refuses an unknown role of a member', () => {
  const line = { event: 'members', members: [{ id: 'n1', role: 'nonvoter' }] };
  expect(() => check([line])).toThrow('has a line with missing or wrong fields: ');
});

it('refuses an unknown name of a node', () => {
  expect(() => check([send('7', 'vote', 3)])).toThrow(`calls a node "7", but must use the run's names: n1, n2, n3`);
});

it('reports a violation before the traces end, once it is a whole interval old', () => {
  const rules: string[] = [];
  const monitor = new TraceMonitor(({ rule }) => rules.push(rule), threeNodes);
  const add = (seconds: number, node: string, line: Line) =>
    monitor.addEvent(parseTraceLine(JSON.stringify({ time: 0, ...line }), node)!, seconds * 1e9);
  add(0, 'n1', role('leader', 3));
  add(0, 'n2', role('leader', 3));
  add(1, 'n3', role('follower', 3));
  expect(rules).toEqual([]);
  add(2, 'n3', role('follower', 3));
  expect(rules).toEqual(['election-safety']);
});

describe('the members of nodes with the same committed log', () => {
  const members = (...ids: string[]) => ({ event: 'members', members: voters(...ids) });
  const committed = [ackFrom('n3', 6), commit(6)];
  const joint = { event: 'members', members: [...voters('n1', 'n3'), { id: 'n2', role: 'outgoing' }] };
  const onAppend = on(
    'n2',
    ...leader,
    joint,
    change(6),
    members('n1', 'n3'),
    ackFrom('n1', 6),
    ...committed,
    heartbeat,
  );
  const behind = [recovered(3, 2), members('n1', 'n2', 'n3'), offer(6)];
  const installed = [...behind, snapshot(6, 3, true)];

  it('must be the same', () => {
    expect(check([...onAppend, ...installed, ack(6)])).toMatchSnapshot();
    expect(rulesOf([...installed, ack(6), ...onAppend])).toEqual(['membership-change']);
  });

  it.each<[string, Line[]]>([
    ['in their order', [...installed, members('n3', 'n1'), ack(6)]],
    ['while another thread answers heartbeats', [...installed, offer(0), ack(0), members('n1', 'n3'), ack(6)]],
    ['within a step', [...installed, append(7, 3), members('n1', 'n3'), ack(7)]],
    ['on a node that knows none', [...installed, members(), ack(6)]],
    ['until a follower applies them', [...behind, append(3, 1, 1, 1), change(6), commit(6), ack(6)]],
    ['beside a replaced log', [Object.assign(recovered(3, 6), { terms: [[6, 3]] }), alone, offer(6), ack(6)]],
  ])('may differ %s', (_, lines) => {
    expect(check([...onAppend, ...lines])).toEqual([]);
  });

  it('may lag in a system that applies them after the commit', () => {
    const onCommit = on('n2', ...leader, change(6), ...committed, members('n1', 'n3'), heartbeat);
    expect(check([...onCommit, ...installed, ack(6)])).toEqual([]);
  });

  it('may be those that each node was started with', () => {
    const caughtUp = [offer(1), append(1, 1), commit(1), ack(1)];
    const founder = [...onAppend, ...on('n3', recovered(3, 0), members('n2', 'n3'), ...caughtUp)];
    expect(check([...founder, recovered(3, 0), alone, ...caughtUp])).toEqual([]);
    expect(rulesOf([...founder, recovered(3, 0), ...caughtUp, alone, ack(1)])).toEqual(['membership-change']);
  });
});
