import fc from 'fast-check';
import { expect, it } from 'vitest';
import type { BrokenRule, ProtocolRule } from '../../src/checker/protocol.ts';
import { ProtocolWatch } from '../../src/node/rules/protocol-watch.ts';
import type { KnownLog } from '../../src/node/rules/rules.ts';
import type { Effect, Event, Step } from '../../src/raft/protocol/events.ts';
import type { Message } from '../../src/raft/protocol/messages.ts';
import type { DurableState, State } from '../../src/raft/protocol/state.ts';
import { recover, step, stepTogether } from '../../src/raft/protocol/step.ts';
import { Player, schedules } from '../raft/protocol/happenings.ts';
import { mutants } from '../raft/protocol/mutants.ts';
import { members, smallConfig } from '../raft/protocol/setup.ts';
import { isLong } from '../support/long.ts';

/** Runs random schedules until the nodes break a rule, and returns that rule. `step` replaces the protocol's own function. */
function firstBrokenRule(mostSchedules: number, step?: Step): BrokenRule | undefined {
  for (const { config, happenings } of fc.sample(schedules, { numRuns: mostSchedules, seed: 7 })) {
    const player = new Player(config, { ...(step && { step }), goesOn: true });
    try {
      for (const happening of happenings) player.play(happening);
    } catch {
      // A broken promise to a client is reported as an exception.
    }
    const [broken] = player.cluster.brokenRules;
    if (broken !== undefined) return broken;
  }
  return undefined;
}

it('reports nothing for correct nodes, whatever the faults', () => {
  expect(firstBrokenRule(isLong ? 2000 : 50)).toBeUndefined();
});

const empty: DurableState = { term: 0, votedFor: null, snapshot: null, entries: [] };

/** A single node that processes several events in one step, as after a pause. */
function watchedNode(
  watch: ProtocolWatch,
  durable: Partial<DurableState>,
  id = 'n1',
): (...events: readonly Event[]) => void {
  let { state } = recover({ ...smallConfig, id, initial: members('n1', 'n2', 'n3') }, { ...empty, ...durable }, 0);
  const { stepped } = watch.observer(id, () => 0);
  return (...events) => {
    const before = state;
    const { state: after, effects } = stepTogether(before, events);
    state = after;
    stepped(before, after, events, effects);
  };
}

it('allows a node to forget a vote that was not stored yet', () => {
  const told: BrokenRule[] = [];
  const watch = new ProtocolWatch((broken) => told.push(broken));
  const message = { kind: 'request-vote', term: 1, transfer: false, lastLogIndex: 0, lastLogTerm: 0 } as const;
  const voter = watchedNode(watch, {});
  voter({ type: 'receive', from: 'n2', nowMs: 1000, message });
  voter({ type: 'persisted', write: 1 });
  watchedNode(watch, { term: 1 })({ type: 'timeout', timer: 'election', nowMs: 2000 });
  expect(told).toEqual([]);
  voter({ type: 'persisted', write: 2 });
  watchedNode(watch, { term: 1 })({ type: 'timeout', timer: 'election', nowMs: 2000 });
  expect(told).toMatchObject([{ rule: 'durable-vote' }]);
});

it('allows a stored snapshot to replace uncommitted entries before it is installed', () => {
  const told: BrokenRule[] = [];
  const watch = new ProtocolWatch((broken) => told.push(broken));
  const timeout = { type: 'timeout', timer: 'election', nowMs: 1000 } as const;
  const configuration = members('n1', 'n2', 'n3');
  watchedNode(watch, { term: 1, entries: [{ kind: 'noop', term: 1 }] })(timeout);
  const snapshot = { index: 1, term: 2, position: 0, configuration, sessions: [] };
  watchedNode(watch, { term: 2, snapshot })(timeout);
  expect(told).toEqual([]);
  watchedNode(watch, { term: 2 })(timeout);
  expect(told).toMatchObject([{ rule: 'durable-log' }]);
});

it('reports a log that does not follow from the snapshot before it', () => {
  const told: BrokenRule[] = [];
  const watch = new ProtocolWatch((broken) => told.push(broken));
  const timeout = { type: 'timeout', timer: 'election', nowMs: 1000 } as const;
  const entries = [1, 1, 1].map((term) => ({ kind: 'noop', term }) as const);
  watchedNode(watch, { term: 1, entries }, 'n2')(timeout);
  const { state } = recover(
    { ...smallConfig, id: 'n1', initial: members('n1', 'n2') },
    { ...empty, term: 2, entries },
    0,
  );
  const { stepped } = watch.observer('n1', () => 0);
  // The snapshot ends with an entry of term 2, and the entry after it follows one of term 1.
  const logStart = { index: 2, term: 2 };
  stepped(state, { ...state, logStart, commitIndex: 2, log: state.log.dropBefore(3) }, [], []);
  expect(told[0]).toMatchObject({ rule: 'log-matching' });
});

it('reports a session that forgets what was acknowledged', () => {
  const told: BrokenRule[] = [];
  const { state } = recover({ ...smallConfig, id: 'n1', initial: members('n1') }, empty, 0);
  const { stepped } = new ProtocolWatch((broken) => told.push(broken)).observer('n1', () => 0);
  const knowing = (acknowledged: number): State => {
    return { ...state, applied: { position: 0, sessions: [{ id: 5, lastUsed: 5, acknowledged, delivered: [] }] } };
  };
  stepped(knowing(3), knowing(4), [], []);
  expect(told).toEqual([]);
  stepped(knowing(4), knowing(2), [], []);
  expect(told).toMatchObject([{ rule: 'delivered-once' }]);
});

it('allows a paused node to follow two leaders in one step', () => {
  const told: BrokenRule[] = [];
  const follower = watchedNode(new ProtocolWatch((broken) => told.push(broken)), { term: 1 });
  const append = { kind: 'append-entries', prevLogIndex: 0, prevLogTerm: 0, leaderCommit: 0, round: 0 } as const;
  follower(
    { type: 'receive', from: 'n3', nowMs: 1, message: { ...append, term: 1, entries: [{ kind: 'noop', term: 1 }] } },
    { type: 'receive', from: 'n2', nowMs: 1, message: { ...append, term: 2, entries: [] } },
  );
  expect(told).toEqual([]);
});

it.each<[string, ProtocolRule, RegExp]>([
  [
    'a follower accepts before it has written',
    'follower-progress',
    /^(\w+) has matchIndex \d+ for (\w+), but \2 has not stored that entry$/,
  ],
  [
    'a node forgets whom it has voted for',
    'vote-majority',
    /^\w+ leads term \d+, but nobody has stored a vote for it: no majority of a, b and c$/,
  ],
  [
    'a node votes for any log',
    'election-restriction',
    /^\w+ votes for \w+ in term \d+, whose log ends at entry \d+ of term \d+, and its own at entry \d+ of term \d+$/,
  ],
  [
    'a leader counts what it has not written',
    'durable-log',
    /^\w+ counts its log up to entry \d+ as stored, but its completed writes end at entry \d+$/,
  ],
  [
    'every node answers reads by itself',
    'fresh-read',
    /^\w answers a read from the state after message \d+, though message \d+ was committed when it was asked for$/,
  ],
  [
    'a leader does not tell what a read must see',
    'fresh-read',
    /^\w answers a read from the state after message \d+, though message \d+ was committed when it was asked for$/,
  ],
  [
    'a session forgets what it has delivered',
    'delivered-once',
    /^\w delivers a message of a session at position \d+, which was delivered at position \d+$/,
  ],
  [
    'an answer is called certain that is not',
    'true-answer',
    /^\w tells a caller that a message is certainly not delivered, but it is$/,
  ],
  [
    'a deposed leader forgets who waits',
    'waiting-callers',
    /^a caller waits in vain for an answer of \w: it has forgotten the request$/,
  ],
  [
    'a node never votes for others',
    'needless-refusal',
    /^\w refuses \w its vote in term \d+, though it has voted for nobody and has no newer log$/,
  ],
])('names the rule that is broken if %s', (name, rule, sentence) => {
  const broken = firstBrokenRule(1000, mutants.find((mutant) => mutant.name === name)?.step);
  expect(broken).toMatchObject({ rule, nodes: expect.any(Array), sentence: expect.stringMatching(sentence) });
});

const standing = { type: 'timeout', timer: 'election', nowMs: 1000 } as const;

it('reports a leader whose votes were not stored', () => {
  const told: BrokenRule[] = [];
  const watch = new ProtocolWatch((broken) => told.push(broken));
  const [candidate, voter] = [watchedNode(watch, {}, 'n1'), watchedNode(watch, {}, 'n2')];
  candidate(standing);
  candidate({ type: 'persisted', write: 1 });
  const request = { kind: 'request-vote', term: 1, transfer: false, lastLogIndex: 0, lastLogTerm: 0 } as const;
  voter({ type: 'receive', from: 'n1', nowMs: 1000, message: request });
  candidate({ type: 'receive', from: 'n2', nowMs: 1000, message: { kind: 'vote', term: 1, granted: true } });
  const sentence = 'n1 leads term 1, but only n1 has stored a vote for it: no majority of n1, n2 and n3';
  expect(told).toMatchObject([{ rule: 'vote-majority', sentence }]);
});

it('reports a vote for a candidate with an older log', () => {
  const told: BrokenRule[] = [];
  const watch = new ProtocolWatch((broken) => told.push(broken));
  const noop = (term: number) => ({ kind: 'noop', term }) as const;
  const candidate = watchedNode(watch, { term: 2, entries: [noop(1), noop(1)] }, 'n1');
  const voter = watchedNode(watch, { term: 2, entries: [noop(2)] }, 'n2');
  candidate(standing);
  // The request claims a better log than the candidate has.
  const request = { kind: 'request-vote', term: 3, transfer: false, lastLogIndex: 2, lastLogTerm: 2 } as const;
  voter({ type: 'receive', from: 'n1', nowMs: 1000, message: request });
  const ends = 'ends at entry 2 of term 1, and its own at entry 1 of term 2';
  const sentence = `n2 votes for n1 in term 3, whose log ${ends}`;
  expect(told).toMatchObject([{ rule: 'election-restriction', sentence }]);
});

it('reports a leader that commits an entry of an earlier term by counting replicas', () => {
  const told: BrokenRule[] = [];
  const watch = new ProtocolWatch((broken) => told.push(broken));
  const { state } = recover(
    { ...smallConfig, id: 'n1', initial: members('n1') },
    { ...empty, term: 1, entries: [{ kind: 'noop', term: 1 }] },
    0,
  );
  const { stepped } = watch.observer('n1', () => 0);
  const leader = step(step(state, standing).state, { type: 'persisted', write: 1 }).state;
  expect(leader).toMatchObject({ role: { name: 'leader' }, commitIndex: 0 });
  stepped(leader, { ...leader, commitIndex: 1 }, [], []);
  const sentence = 'n1 leads term 2, and commits entry 1 of term 1 by counting';
  expect(told).toMatchObject([{ rule: 'commit-term', sentence }]);
});

it('allows a leader to commit with the new configuration and step down in the same step', () => {
  const joint = [
    ...members('n1', 'n2', 'n3'),
    ...members('n4', 'n5', 'n6', 'n7').map((member) => ({ ...member, standing: 'outgoing' as const })),
  ];
  const entries = [{ kind: 'noop', term: 1 } as const];
  const rulesBrokenBy = (isDeposed: boolean): readonly string[] => {
    const told: BrokenRule[] = [];
    const watch = new ProtocolWatch((broken) => told.push(broken));
    for (const id of ['n2', 'n3']) watchedNode(watch, { term: 1, entries }, id)(standing);
    const alone = recover(
      { ...smallConfig, id: 'n1', initial: members('n1') },
      { ...empty, term: 1, entries },
      0,
    ).state;
    const { state } = step(step(alone, standing).state, { type: 'persisted', write: 1 });
    const leader: State = { ...state, configurations: [{ index: 0, configuration: joint }], durableIndex: 0 };
    const deposed = { ...leader, term: leader.term + 1, role: alone.role };
    watch.observer('n1', () => 0).stepped(leader, { ...(isDeposed ? deposed : leader), commitIndex: 1 }, [], []);
    return told.map(({ rule, sentence }) => `${rule}: ${sentence}`);
  };
  expect(rulesBrokenBy(true)).toEqual([]);
  const group = 'the voters before the change (n1, n2, n3, n4, n5, n6 and n7)';
  const sentence = `n1 commits entry 1, which only n2 and n3 have stored: no majority of ${group}`;
  expect(rulesBrokenBy(false)).toContain(`commit-majority: ${sentence}`);
});

it('reports a node that votes twice, including votes for itself', () => {
  const told: BrokenRule[] = [];
  const watch = new ProtocolWatch((broken) => told.push(broken));
  const { message } = watch.observer('n1', () => 0);
  const vote = (term: number) => ({ kind: 'vote', term, granted: true }) as const;
  message('send', 'n1', 'n2', vote(1), 'm1');
  message('send', 'n1', 'n2', vote(1), 'm2');
  message('send', 'n1', 'n3', vote(2), 'm3');
  expect(told).toEqual([]);
  message('send', 'n1', 'n2', vote(2), 'm4');
  expect(told).toMatchObject([
    { rule: 'one-vote', sentence: 'n1 votes for n2 in term 2, though it had voted for n3', term: 2 },
  ]);
  const others: BrokenRule[] = [];
  const standing = new ProtocolWatch((broken) => others.push(broken));
  const candidate = watchedNode(standing, {});
  candidate({ type: 'timeout', timer: 'election', nowMs: 1000 });
  standing.observer('n1', () => 0).message('send', 'n1', 'n2', vote(1), 'm1');
  expect(others).toMatchObject([{ sentence: 'n1 votes for n2 in term 1, though it had voted for n1' }]);
});

it('reports a second vote, and removed entries', () => {
  const told: BrokenRule[] = [];
  const entries = [1, 1, 1].map((term) => ({ kind: 'noop', term }) as const);
  const config = { ...smallConfig, id: 'n1', initial: members('n1') };
  const { state } = recover(config, { ...empty, term: 1, votedFor: 'n2', entries }, 0);
  const shorter = recover(config, { ...empty, term: 1, votedFor: 'n3', entries: entries.slice(0, 1) }, 0).state;
  const stepped = (before: State, after: State): void =>
    new ProtocolWatch((broken) => told.push(broken)).observer('n1', () => 0).stepped(before, after, [], []);
  stepped(state, { ...state, votedFor: 'n3' });
  const { state: leader } = step(step(state, standing).state, { type: 'persisted', write: 1 });
  stepped(leader, { ...leader, log: shorter.log });
  stepped({ ...state, commitIndex: 2 }, { ...state, term: 2, log: shorter.log });
  stepped(state, { ...state, log: shorter.log });
  expect(told).toMatchObject([
    { rule: 'one-vote', sentence: 'n1 votes for n3 in term 1, though it had voted for n2' },
    { rule: 'log-matching' },
    { rule: 'leader-append-only', sentence: `n1 leads term 2, and drops entry ${leader.log.last} of its own log` },
    { rule: 'state-machine-safety', sentence: 'n1 drops entry 2, which it had committed' },
    { rule: 'log-matching', sentence: 'n1 drops its log after entry 1, though nothing conflicts with it' },
  ]);
});

/** The rules that a watch finds broken by one step of n1. `change` is what the step does to the state. */
function brokenBy(step: {
  change?: Partial<State>;
  events?: Event[];
  effects?: Effect[];
  onDisk?: KnownLog;
}): string[] {
  const told: BrokenRule[] = [];
  const entries = [
    { kind: 'noop', term: 1 },
    { kind: 'noop', term: 2 },
  ] as const;
  const config = { ...smallConfig, id: 'n1', initial: members('n1', 'n2', 'n3') };
  const { state } = recover(config, { ...empty, term: 2, entries }, 0);
  const { stepped } = new ProtocolWatch((broken) => told.push(broken)).observer(
    'n1',
    () => 0,
    () => step.onDisk ?? null,
  );
  stepped(state, { ...state, ...step.change }, step.events ?? [], step.effects ?? []);
  return told.map(({ sentence }) => sentence);
}

it('finds a log that a restart would not bring back, without a restart', () => {
  const onDisk = (...terms: number[]): KnownLog => ({
    start: 0,
    last: terms.length,
    termAt: (index) => terms[index - 1] ?? null,
  });
  expect(brokenBy({ onDisk: onDisk(1, 2) })).toEqual([]);
  expect(brokenBy({ onDisk: onDisk(1) })).toEqual([expect.stringContaining('on its disk ends at entry 1')]);
  expect(brokenBy({ onDisk: onDisk(1, 1) })).toEqual([expect.stringContaining('on its disk has another entry 2')]);
});

it('finds a node that acts on a message of an earlier term', () => {
  const heard = (term: number): Event[] => [
    { type: 'receive', from: 'n2', nowMs: 5, message: { kind: 'commit', term, commitIndex: 0 } },
  ];
  expect(brokenBy({ events: heard(1) })).toEqual([]);
  expect(brokenBy({ events: heard(2), change: { heardMs: 5 } })).toEqual([]);
  expect(brokenBy({ events: heard(1), change: { heardMs: 5 } })).toEqual([
    'n1 is in term 2, and acts on the message commit that n2 sent for term 1',
  ]);
});

it('finds a snapshot that is put together from the pieces of two nodes', () => {
  const snapshot = { index: 9, term: 2, position: 5, configuration: members('n1', 'n2', 'n3'), sessions: [] };
  const sentBy = (...senders: string[]) => {
    const pieces = senders.map((from, offset) => ({
      from,
      piece: { snapshot, offset, data: new Uint8Array(1), last: false },
    }));
    return brokenBy({
      events: pieces.map(({ from, piece }) => ({
        type: 'receive',
        from,
        nowMs: 5,
        message: { kind: 'install-snapshot', term: 2, round: 0, ...piece },
      })),
      effects: pieces.map(({ piece }) => ({ type: 'store-snapshot', ...piece })),
    });
  };
  expect(sentBy('n2', 'n2')).toEqual([]);
  expect(sentBy('n2', 'n3')).toEqual([expect.stringContaining('from pieces of n2 and n3')]);
});

it('finds a node that misses a later term, misuses its election timer, or counts an entry that it has not written', () => {
  const heard = (message: Message): Event[] => [{ type: 'receive', from: 'n2', nowMs: 5, message }];
  const timer: Effect[] = [{ type: 'set-timer', timer: 'election' }];
  const candidacy = heard({ kind: 'request-vote', term: 2, transfer: false, lastLogIndex: 0, lastLogTerm: 0 });
  expect(brokenBy({ events: heard({ kind: 'prevote', term: 3, granted: true }) })).toEqual([]);
  expect(brokenBy({ events: heard({ kind: 'prevote', term: 3, granted: false }) })[0]).toContain('stays in term 2');
  const refusal: Effect = { type: 'send', to: 'n2', message: { kind: 'vote', term: 2, granted: false }, afterWrite: 0 };
  expect(brokenBy({ events: candidacy, effects: [refusal] })).toEqual([]);
  expect(brokenBy({ events: candidacy, effects: [refusal, ...timer] })[0]).toContain(
    'refuses n2 its vote, but restarts',
  );
  expect(brokenBy({ events: [{ type: 'timeout', timer: 'election', nowMs: 5 }], effects: timer })[0]).toContain(
    'does not stand',
  );
  expect(brokenBy({ change: { durableIndex: 3 } })[0]).toContain('completed writes end at entry 2');
});
