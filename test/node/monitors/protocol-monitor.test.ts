import fc from 'fast-check';
import { expect, it } from 'vitest';
import type { ProtocolRule, RuleViolation } from '../../../src/checker/protocol.ts';
import { ProtocolMonitor } from '../../../src/node/monitors/protocol-monitor.ts';
import type { Effect, Event, Step } from '../../../src/raft/protocol/events.ts';
import type { Message } from '../../../src/raft/protocol/messages.ts';
import type { DurableState, State } from '../../../src/raft/protocol/state.ts';
import { recover, step, stepBatch } from '../../../src/raft/protocol/step.ts';
import type { LogView } from '../../../src/raft-rules/invariants.ts';
import { mutants } from '../../raft/protocol/mutants.ts';
import { Player, schedules } from '../../raft/protocol/schedules.ts';
import { members, smallConfig } from '../../raft/protocol/setup.ts';
import { scaled } from '../../support/scale.ts';

/**
 * Runs random schedules until the nodes violate a rule, and returns that rule. `step` replaces the
 * protocol's own function.
 */
function firstViolation(maxSchedules: number, step?: Step): RuleViolation | undefined {
  let violation: RuleViolation | undefined;
  const keepsRules = fc.property(schedules, ({ config, events: faults }) => {
    const player = new Player(config, { ...(step && { step }), goesOn: true });
    try {
      for (const fault of faults) {
        player.play(fault);
      }
    } catch {
      // A violated client guarantee is thrown as an exception.
    }
    violation = player.cluster.violations[0];
    return violation === undefined;
  });
  // Unlike `fc.sample`, this generates no more schedules than it plays.
  const { failed, errorInstance } = fc.check(keepsRules, { numRuns: maxSchedules, seed: 7, endOnFailure: true });
  if (failed && violation === undefined) {
    throw errorInstance;
  }
  return violation;
}

it('reports nothing for correct nodes, whatever the faults', { tags: 'integration' }, () => {
  expect(firstViolation(scaled(50))).toBeUndefined();
});

const empty: DurableState = { term: 0, votedFor: null, snapshot: null, entries: [] };

/** A single node that processes several events in one step, as after a pause. */
function monitoredNode(
  monitor: ProtocolMonitor,
  durable: Partial<DurableState>,
  id = 'n1',
): (...events: readonly Event[]) => void {
  let { state } = recover({ ...smallConfig, id, initial: members('n1', 'n2', 'n3') }, { ...empty, ...durable }, 0);
  const { onStep: stepped } = monitor.observer(id, () => 0);
  return (...events) => {
    const before = state;
    const { state: after, effects } = stepBatch(before, events);
    state = after;
    stepped(before, after, events, effects);
  };
}

it('allows a node to forget a vote that was not stored yet', () => {
  const reported: RuleViolation[] = [];
  const monitor = new ProtocolMonitor((violations) => reported.push(violations));
  const message = { kind: 'request-vote', term: 1, transfer: false, lastLogIndex: 0, lastLogTerm: 0 } as const;
  const voter = monitoredNode(monitor, {});
  voter({ type: 'receive', from: 'n2', nowMs: 1000, message });
  voter({ type: 'persisted', write: 1 });
  monitoredNode(monitor, { term: 1 })({ type: 'timeout', timer: 'election', nowMs: 2000 });
  expect(reported).toEqual([]);
  voter({ type: 'persisted', write: 2 });
  monitoredNode(monitor, { term: 1 })({ type: 'timeout', timer: 'election', nowMs: 2000 });
  expect(reported).toMatchObject([{ rule: 'durable-vote' }]);
});

it('allows a stored snapshot to replace uncommitted entries before it is installed', () => {
  const reported: RuleViolation[] = [];
  const monitor = new ProtocolMonitor((violations) => reported.push(violations));
  const timeout = { type: 'timeout', timer: 'election', nowMs: 1000 } as const;
  const configuration = members('n1', 'n2', 'n3');
  monitoredNode(monitor, { term: 1, entries: [{ kind: 'noop', term: 1 }] })(timeout);
  const snapshot = { index: 1, term: 2, position: 0, configuration, sessions: [] };
  monitoredNode(monitor, { term: 2, snapshot })(timeout);
  expect(reported).toEqual([]);
  monitoredNode(monitor, { term: 2 })(timeout);
  expect(reported).toMatchObject([{ rule: 'durable-log' }]);
});

it('reports a log that does not follow from the snapshot before it', () => {
  const reported: RuleViolation[] = [];
  const monitor = new ProtocolMonitor((violations) => reported.push(violations));
  const timeout = { type: 'timeout', timer: 'election', nowMs: 1000 } as const;
  const entries = [1, 1, 1].map((term) => ({ kind: 'noop', term }) as const);
  monitoredNode(monitor, { term: 1, entries }, 'n2')(timeout);
  const { state } = recover(
    { ...smallConfig, id: 'n1', initial: members('n1', 'n2') },
    { ...empty, term: 2, entries },
    0,
  );
  const { onStep: stepped } = monitor.observer('n1', () => 0);
  // The snapshot ends with an entry of term 2, and the entry after it follows one of term 1.
  const logStart = { index: 2, term: 2 };
  stepped(state, { ...state, logStart, commitIndex: 2, log: state.log.dropBefore(3) }, [], []);
  expect(reported[0]).toMatchObject({ rule: 'log-matching' });
});

it('reports a session whose acknowledged sequence number decreases', () => {
  const reported: RuleViolation[] = [];
  const { state } = recover({ ...smallConfig, id: 'n1', initial: members('n1') }, empty, 0);
  const { onStep: stepped } = new ProtocolMonitor((violations) => reported.push(violations)).observer('n1', () => 0);
  const knowing = (acknowledged: number): State => {
    return {
      ...state,
      applied: {
        position: 0,
        sessions: [{ id: 5, lastUsed: 5, maxPendingMessages: 100, acknowledged, delivered: [] }],
      },
    };
  };
  stepped(knowing(3), knowing(4), [], []);
  expect(reported).toEqual([]);
  stepped(knowing(4), knowing(2), [], []);
  expect(reported).toMatchObject([{ rule: 'delivered-once' }]);
});

it('allows a paused node to follow two leaders in one step', () => {
  const reported: RuleViolation[] = [];
  const follower = monitoredNode(new ProtocolMonitor((violations) => reported.push(violations)), { term: 1 });
  const append = { kind: 'append-entries', prevLogIndex: 0, prevLogTerm: 0, leaderCommit: 0, round: 0 } as const;
  follower(
    { type: 'receive', from: 'n3', nowMs: 1, message: { ...append, term: 1, entries: [{ kind: 'noop', term: 1 }] } },
    { type: 'receive', from: 'n2', nowMs: 1, message: { ...append, term: 2, entries: [] } },
  );
  expect(reported).toEqual([]);
});

it.each<[string, ProtocolRule, RegExp]>([
  ['a follower accepts before it has written', 'follower-progress', /matchIndex \d+ for (\w+), but \1 .*not stored/],
  ['a node forgets whom it has voted for', 'vote-majority', /term \d+.* no node .*a, b and c$/],
  ['a node votes for any log', 'election-restriction', /entry \d+ of term \d+.*entry \d+ of term \d+$/],
  ['a leader counts what it has not written', 'durable-log', /entry \d+.*completed writes.*entry \d+$/],
  ['every node answers reads by itself', 'fresh-read', /position \d+.*position \d+ was committed/],
  ['a leader does not tell what a read must see', 'fresh-read', /position \d+.*position \d+ was committed/],
  ['a session forgets what it has delivered', 'delivered-once', /position \d+.*position \d+$/],
  ['an answer is called certain that is not', 'premature-ack', /failed definitely/],
  ['a deposed leader forgets who waits', 'stuck-request', /dropped it$/],
  ['a node never votes for others', 'spurious-rejection', /its vote in term \d+/],
])('reports the violated rule if %s', { tags: 'integration' }, (name, rule, sentence) => {
  const violations = firstViolation(1000, mutants.find((mutant) => mutant.name === name)?.step);
  expect(violations).toMatchObject({ rule, nodes: expect.any(Array), sentence: expect.stringMatching(sentence) });
});

const role = { type: 'timeout', timer: 'election', nowMs: 1000 } as const;

it('reports a leader whose votes were not stored', () => {
  const reported: RuleViolation[] = [];
  const monitor = new ProtocolMonitor((violations) => reported.push(violations));
  const candidate = monitoredNode(monitor, {}, 'n1');
  const voter = monitoredNode(monitor, {}, 'n2');
  candidate(role);
  candidate({ type: 'persisted', write: 1 });
  const request = { kind: 'request-vote', term: 1, transfer: false, lastLogIndex: 0, lastLogTerm: 0 } as const;
  voter({ type: 'receive', from: 'n1', nowMs: 1000, message: request });
  candidate({ type: 'receive', from: 'n2', nowMs: 1000, message: { kind: 'vote', term: 1, granted: true } });
  const sentence = 'n1 is leader of term 1, but only n1 has stored a vote for it: no majority of n1, n2 and n3';
  expect(reported).toMatchObject([{ rule: 'vote-majority', sentence }]);
});

it('reports a vote for a candidate with an older log', () => {
  const reported: RuleViolation[] = [];
  const monitor = new ProtocolMonitor((violations) => reported.push(violations));
  const noop = (term: number) => ({ kind: 'noop', term }) as const;
  const candidate = monitoredNode(monitor, { term: 2, entries: [noop(1), noop(1)] }, 'n1');
  const voter = monitoredNode(monitor, { term: 2, entries: [noop(2)] }, 'n2');
  candidate(role);
  // The request claims a better log than the candidate has.
  const request = { kind: 'request-vote', term: 3, transfer: false, lastLogIndex: 2, lastLogTerm: 2 } as const;
  voter({ type: 'receive', from: 'n1', nowMs: 1000, message: request });
  const ends = 'ends at entry 2 of term 1, but the voter has entry 1 of term 2';
  const sentence = `n2 votes for n1 in term 3, whose log ${ends}`;
  expect(reported).toMatchObject([{ rule: 'election-restriction', sentence }]);
});

it('reports a leader that commits an entry of an earlier term by counting replicas', () => {
  const reported: RuleViolation[] = [];
  const monitor = new ProtocolMonitor((violations) => reported.push(violations));
  const { state } = recover(
    { ...smallConfig, id: 'n1', initial: members('n1') },
    { ...empty, term: 1, entries: [{ kind: 'noop', term: 1 }] },
    0,
  );
  const { onStep: stepped } = monitor.observer('n1', () => 0);
  const leader = step(step(state, role).state, { type: 'persisted', write: 1 }).state;
  expect(leader).toMatchObject({ role: { name: 'leader' }, commitIndex: 0 });
  stepped(leader, { ...leader, commitIndex: 1 }, [], []);
  const sentence = 'n1, the leader of term 2, commits entry 1 of term 1 by counting replicas';
  expect(reported).toMatchObject([{ rule: 'commit-term', sentence }]);
});

it('allows a leader to commit with the new configuration and step down in the same step', () => {
  const joint = [
    ...members('n1', 'n2', 'n3'),
    ...members('n4', 'n5', 'n6', 'n7').map((member) => ({ ...member, role: 'outgoing' as const })),
  ];
  const entries = [{ kind: 'noop', term: 1 } as const];
  const rulesViolatedBy = (isDeposed: boolean): readonly string[] => {
    const reported: RuleViolation[] = [];
    const monitor = new ProtocolMonitor((violations) => reported.push(violations));
    for (const id of ['n2', 'n3']) {
      monitoredNode(monitor, { term: 1, entries }, id)(role);
    }
    const alone = recover(
      { ...smallConfig, id: 'n1', initial: members('n1') },
      { ...empty, term: 1, entries },
      0,
    ).state;
    const { state } = step(step(alone, role).state, { type: 'persisted', write: 1 });
    const leader: State = { ...state, configurations: [{ index: 0, configuration: joint }], durableIndex: 0 };
    const deposed = { ...leader, term: leader.term + 1, role: alone.role };
    monitor.observer('n1', () => 0).onStep(leader, { ...(isDeposed ? deposed : leader), commitIndex: 1 }, [], []);
    return reported.map(({ rule, sentence }) => `${rule}: ${sentence}`);
  };
  expect(rulesViolatedBy(true)).toEqual([]);
  const group = 'the voters before the change (n1, n2, n3, n4, n5, n6 and n7)';
  const sentence = `n1 commits entry 1, which only n2 and n3 have stored: no majority of ${group}`;
  expect(rulesViolatedBy(false)).toContain(`commit-majority: ${sentence}`);
});

it('reports a node that votes twice, including votes for itself', () => {
  const reported: RuleViolation[] = [];
  const monitor = new ProtocolMonitor((violations) => reported.push(violations));
  const { onMessage: message } = monitor.observer('n1', () => 0);
  const vote = (term: number) => ({ kind: 'vote', term, granted: true }) as const;
  message('send', 'n1', 'n2', vote(1), 'm1');
  message('send', 'n1', 'n2', vote(1), 'm2');
  message('send', 'n1', 'n3', vote(2), 'm3');
  expect(reported).toEqual([]);
  message('send', 'n1', 'n2', vote(2), 'm4');
  expect(reported).toMatchObject([
    { rule: 'one-vote', sentence: 'n1 votes for n2 in term 2, but already voted for n3', term: 2 },
  ]);
  const others: RuleViolation[] = [];
  const role = new ProtocolMonitor((violations) => others.push(violations));
  const candidate = monitoredNode(role, {});
  candidate({ type: 'timeout', timer: 'election', nowMs: 1000 });
  role.observer('n1', () => 0).onMessage('send', 'n1', 'n2', vote(1), 'm1');
  expect(others).toMatchObject([{ sentence: 'n1 votes for n2 in term 1, but already voted for n1' }]);
});

it('reports a second vote, and removed entries', () => {
  const reported: RuleViolation[] = [];
  const entries = [1, 1, 1].map((term) => ({ kind: 'noop', term }) as const);
  const config = { ...smallConfig, id: 'n1', initial: members('n1') };
  const { state } = recover(config, { ...empty, term: 1, votedFor: 'n2', entries }, 0);
  const shorter = recover(config, { ...empty, term: 1, votedFor: 'n3', entries: entries.slice(0, 1) }, 0).state;
  const stepped = (before: State, after: State): void =>
    new ProtocolMonitor((violations) => reported.push(violations))
      .observer('n1', () => 0)
      .onStep(before, after, [], []);
  stepped(state, { ...state, votedFor: 'n3' });
  const { state: leader } = step(step(state, role).state, { type: 'persisted', write: 1 });
  stepped(leader, { ...leader, log: shorter.log });
  stepped({ ...state, commitIndex: 2 }, { ...state, term: 2, log: shorter.log });
  stepped(state, { ...state, log: shorter.log });
  expect(reported).toMatchObject([
    { rule: 'one-vote', sentence: 'n1 votes for n3 in term 1, but already voted for n2' },
    { rule: 'log-matching' },
    {
      rule: 'leader-append-only',
      sentence: `n1, the leader of term 2, truncates entry ${leader.log.last} from its own log`,
    },
    { rule: 'state-machine-safety', sentence: 'n1 truncates committed entry 2' },
    { rule: 'log-matching', sentence: 'n1 truncates its log after entry 1 without a conflict' },
  ]);
});

/**
 * Returns the violations that a monitor reports for one step of n1. `change` is the step's state
 * update.
 */
function violationsOf(step: {
  change?: Partial<State>;
  events?: Event[];
  effects?: Effect[];
  onDisk?: LogView;
}): string[] {
  const reported: RuleViolation[] = [];
  const entries = [
    { kind: 'noop', term: 1 },
    { kind: 'noop', term: 2 },
  ] as const;
  const config = { ...smallConfig, id: 'n1', initial: members('n1', 'n2', 'n3') };
  const { state } = recover(config, { ...empty, term: 2, entries }, 0);
  const { onStep: stepped } = new ProtocolMonitor((violations) => reported.push(violations)).observer(
    'n1',
    () => 0,
    () => step.onDisk ?? null,
  );
  stepped(state, { ...state, ...step.change }, step.events ?? [], step.effects ?? []);
  return reported.map(({ sentence }) => sentence);
}

it('detects a log that would not survive a restart, without restarting', () => {
  const onDisk = (...terms: number[]): LogView => ({
    start: 0,
    last: terms.length,
    termAt: (index) => terms[index - 1] ?? null,
  });
  expect(violationsOf({ onDisk: onDisk(1, 2) })).toEqual([]);
  expect(violationsOf({ onDisk: onDisk(1) })).toEqual([expect.stringContaining('disk ends at entry 1')]);
  expect(violationsOf({ onDisk: onDisk(1, 1) })).toEqual([expect.stringContaining('differs at entry 2')]);
});

it('finds a node that acts on a message of an earlier term', () => {
  const received = (term: number): Event[] => [
    { type: 'receive', from: 'n2', nowMs: 5, message: { kind: 'commit', term, commitIndex: 0 } },
  ];
  expect(violationsOf({ events: received(1) })).toEqual([]);
  expect(violationsOf({ events: received(2), change: { lastContactMs: 5 } })).toEqual([]);
  expect(violationsOf({ events: received(1), change: { lastContactMs: 5 } })).toEqual([
    'n1 is in term 2, but acts on the commit message from n2 for term 1',
  ]);
});

it('finds a snapshot that is assembled from chunks sent by two nodes', () => {
  const snapshot = { index: 9, term: 2, position: 5, configuration: members('n1', 'n2', 'n3'), sessions: [] };
  const sentBy = (...senders: string[]) => {
    const chunks = senders.map((from, offset) => ({
      from,
      chunk: { snapshot, offset, data: new Uint8Array(1), last: false },
    }));
    return violationsOf({
      events: chunks.map(({ from, chunk }) => ({
        type: 'receive',
        from,
        nowMs: 5,
        message: { kind: 'install-snapshot', term: 2, round: 0, ...chunk },
      })),
      effects: chunks.map(({ chunk }) => ({ type: 'store-snapshot', ...chunk })),
    });
  };
  expect(sentBy('n2', 'n2')).toEqual([]);
  expect(sentBy('n2', 'n3')).toEqual([expect.stringContaining('both n2 and n3')]);
});

it('finds a node that misses a later term, misuses its election timer, or counts an entry that it has not written', () => {
  const received = (message: Message): Event[] => [{ type: 'receive', from: 'n2', nowMs: 5, message }];
  const timer: Effect[] = [{ type: 'set-timer', timer: 'election' }];
  const candidacy = received({ kind: 'request-vote', term: 2, transfer: false, lastLogIndex: 0, lastLogTerm: 0 });
  expect(violationsOf({ events: received({ kind: 'prevote', term: 3, granted: true }) })).toEqual([]);
  expect(violationsOf({ events: received({ kind: 'prevote', term: 3, granted: false }) })[0]).toContain(
    'stays in term 2',
  );
  const refusal: Effect = { type: 'send', to: 'n2', message: { kind: 'vote', term: 2, granted: false }, afterWrite: 0 };
  expect(violationsOf({ events: candidacy, effects: [refusal] })).toEqual([]);
  expect(violationsOf({ events: candidacy, effects: [refusal, ...timer] })[0]).toContain(
    'denies n2 its vote, but resets',
  );
  expect(violationsOf({ events: [{ type: 'timeout', timer: 'election', nowMs: 5 }], effects: timer })[0]).toContain(
    'does not start an election',
  );
  expect(violationsOf({ change: { durableIndex: 3 } })[0]).toContain('end at entry 2');
});
