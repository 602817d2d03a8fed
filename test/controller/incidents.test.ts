import { expect, it } from 'vitest';
import { analyzeHistory } from '../../src/checker/analyze.ts';
import { countFaultsAndActions, describePlainActions } from '../../src/checker/health/actions.ts';
import { findIncidents, nameIncidents } from '../../src/checker/incidents.ts';
import { tellPowerCuts } from '../../src/checker/lead-up.ts';
import { checkProtocol } from '../../src/checker/protocol.ts';
import { IncidentFeed } from '../../src/controller/incident-feed.ts';
import { ReactionMonitor } from '../../src/controller/monitors/reaction-monitor.ts';
import { eventsOf } from '../../src/history/events.ts';
import type { NewOperation, Operation } from '../../src/history/operation.ts';

type Timed = Omit<Operation, 'index'>;

function span(fromS: number, toS: number, f: string, value: unknown): Timed[] {
  return [
    { time: fromS * 1e9, type: 'invoke', process: 'nemesis', f, value },
    { time: toS * 1e9, type: 'info', process: 'nemesis', f, value },
  ];
}

function kill(fromS: number, toS: number, node: string, facts: object = { leader: 'n1' }): Timed[] {
  const value = { fault: `at ${fromS}`, verb: 'kill', hit: [node], effective: true, leavesQuorum: true, ...facts };
  return [...span(fromS, fromS, 'start-kill', value), ...span(toS, toS, 'stop-kill', value)];
}

const reaction = (atS: number, node: string, kind: string) => span(atS, atS, 'reaction', { node, kind });

const write = (fromS: number, toS: number): Timed[] => [
  { time: fromS * 1e9, type: 'invoke', process: 0, f: 'write' },
  { time: toS * 1e9, type: 'ok', process: 0, f: 'write' },
];

const hardCase = { name: 'lag', title: 'n3 lags', reached: false, outcome: 'no leader', faults: ['at 11', 'at 13'] };
const steps = [{ kind: 'hard-case', name: 'lag', nemesis: 'kill', guess: 0, seed: 1 }];
const hardCaseEpisode = { number: 1, episode: { electionMs: 300, steps }, taken: [], failoversMs: [], hardCase };

const history = [
  [kill(0.5, 4, 'n4'), kill(1, 2, 'n1'), reaction(1.5, 'n2', 'elected'), reaction(2.3, 'n1', 'caught-up')],
  [span(10, 15, 'episode', hardCaseEpisode), kill(11, 12, 'n3'), kill(13, 14, 'n2')],
  [kill(12.5, 20, 'db', {}), write(16, 18)],
  [kill(30, 31, 'n1', { leader: 'n1', effective: false }), write(30, 30.1), write(33, 33.1), write(40, 41)],
]
  .flat(2)
  .sort((a, b) => a.time! - b.time!)
  .map((operation, index) => ({ ...operation, index }));

it('reports overlapping faults, hard cases, and faults of systems without a leader', () => {
  expect(findIncidents(history).map(({ title, outcome, failoverNs }) => [title, outcome, failoverNs])).toEqual([
    ['kill n4', 'lasted 3.5 s; no request ended meanwhile', null],
    ['kill the leader n1', 'lasted 1.0 s; n2 took over in 0.5 s; n1 caught up 0.3 s after the heal', 0.5e9],
    ['hard case: n3 lags', 'not reached, because no leader', null],
    ['kill db', 'lasted 7.5 s; nothing succeeded for 2.0 s', null],
    // The write at 33 s came after the heal.
    ['kill the leader n1', 'lasted 1.0 s; no effect seen; requests meanwhile: 1 ok, 0 failed, 0 unknown', null],
  ]);
});

it('ascribes a takeover only to the group that a fault was aimed at', () => {
  const inGroup = (atS: number, node: string, kind: string, group: string) =>
    span(atS, atS, 'reaction', { node, kind, group });
  const aimed = { leader: 'n2', group: 'shard-1' };
  const sharded = [
    [kill(1, 2, 'n2', aimed), inGroup(1.2, 'n1', 'elected', 'shard-2'), inGroup(1.5, 'n3', 'elected', 'shard-1')],
    [inGroup(2.1, 'n2', 'caught-up', 'shard-2'), inGroup(2.3, 'n2', 'caught-up', 'shard-1')],
    [kill(10, 11, 'n2', { ...aimed, hit: ['n2', 'n4'] })],
    [inGroup(10.2, 'n1', 'elected', 'shard-10'), inGroup(10.3, 'n1', 'elected', 'shard-2')],
  ]
    .flat(2)
    .sort((a, b) => a.time! - b.time!)
    .map((operation, index) => ({ ...operation, index }));
  expect(findIncidents(sharded).map(({ title, outcome, failoverNs }) => [title, outcome, failoverNs])).toEqual([
    [
      'kill n2, the leader of shard-1',
      'lasted 1.0 s; n3 took over shard-1 in 0.5 s; n1 was elected in shard-2; n2 caught up in shard-1 0.3 s after the heal',
      0.5e9,
    ],
    [
      'kill n2 and n4 (n2 is the leader of shard-1)',
      'lasted 1.0 s; the leader of shard-1 did not change; 2 elections in shard-2 and shard-10',
      null,
    ],
  ]);
});

it('reports the writes that a power cut has lost', () => {
  const value = { fault: 'cut', description: 'n1 n2', hit: ['n1', 'n2'], effective: true };
  const discarded = { n1: [{ operation: 'write', path: '/data/wal', count: 12 }], n2: [] };
  const cut = [...span(1, 1, 'start-power', { ...value, discarded }), ...span(2, 2, 'stop-power', value)];
  const [incident] = findIncidents(cut.map((operation, index) => ({ ...operation, index })));
  expect(incident?.outcome).toMatch(/; n1 lost 12 writes to \/data\/wal; no request/);
});

it('reports the same while the history grows, each incident once and in the order of time', () => {
  const feed = new IncidentFeed();
  const streamed = history.flatMap((_, index) => feed.take(history.slice(0, index + 1), { isComplete: false }));
  expect(findIncidents(history)).toMatchObject(streamed);
  expect(feed.take(history, { isComplete: true })).toEqual([]);
});

it('names a fault within a hard case by that case', () => {
  expect(nameIncidents(analyzeHistory(history, {}), [4])).toEqual(['at 11.0 s, hard case: n3 lags (not reached)']);
});

it('gives a stall that outlasts its incident as a lower bound', () => {
  const operations = [kill(1, 2, 'db', {}), write(1.1, 9), write(4, 9)]
    .flat()
    .sort((a, b) => a.time! - b.time!)
    .map((operation, index) => ({ ...operation, index }));
  expect(findIncidents(operations)).toMatchObject([{ outcome: 'lasted 1.0 s; nothing succeeded for at least 2.9 s' }]);
});

it("counts an operator's action as a fault only if a fault interrupts it", () => {
  const action = { name: 'snapshot', node: 'n1' };
  const records = [
    kill(1, 2, 'n1', { action }),
    kill(3, 4, 'n1', { action }),
    kill(5, 6, 'n1', { action: { ...action, fault: 'kill' } }),
  ];
  const operations = records.flat().map((operation, index) => ({ ...operation, index }));
  const { faults } = analyzeHistory(operations, {});
  expect(findIncidents(operations)).toMatchObject([{ startNs: 5e9 }]);
  expect(countFaultsAndActions(faults)).toBe('1 fault and 2 operator actions');
  expect(describePlainActions(faults)).toEqual(['the operator action "snapshot" ran 2 times on n1']);
});

it('records elections and catching up, but neither the first leader nor the usual lag', () => {
  const recorded: Operation[] = [];
  let poll = 0;
  const record = (operation: NewOperation) => void recorded.push({ ...operation, index: recorded.length, time: poll });
  const monitor = new ReactionMonitor({ nowNs: () => poll * 100e6 }, record, 200);
  for (; poll < 30; poll++) {
    const term = poll < 13 ? 1 : 2;
    if (poll < 10 || poll >= 20) {
      monitor.observeStatus({ node: 'n1', term, isLeader: term === 1, commitIndex: 10 * poll + 5 });
    }
    monitor.observeStatus({ node: 'n2', term, isLeader: term === 2, commitIndex: 10 * poll });
  }
  const reactions = eventsOf(recorded, 'reaction').map(({ time, value }) => `${time} ${value.node} ${value.kind}`);
  expect(reactions).toEqual(['13 n2 elected', '20 n1 caught-up']);
});

it('does not let a long fault hold back later ones', () => {
  const operations = [kill(1, 90, 'n4'), kill(2, 3, 'n2'), write(40, 41), write(98, 99)]
    .flat()
    .sort((a, b) => a.time! - b.time!)
    .map((operation, index) => ({ ...operation, index }));
  const feed = new IncidentFeed();
  const takeAt = (nowNs: number) =>
    feed.take(
      operations.filter(({ time }) => time! <= nowNs),
      { isComplete: false },
    );
  expect(takeAt(41e9)).toMatchObject([{ title: 'kill n2' }]);
  expect(takeAt(99e9)).toMatchObject([{ title: 'kill n4' }]);
});

it('does not treat a fault without an effect as a repeat of one with an effect', () => {
  const [effective, idle] = findIncidents(history).filter(({ title }) => title === 'kill the leader n1');
  expect(idle!.kind).not.toBe(effective!.kind);
});

it('says how many of the faults belong to hard cases', () => {
  const { faults, hardCases } = analyzeHistory(history, {});
  expect(countFaultsAndActions(faults, hardCases)).toBe('6 faults (2 within hard cases)');
});

/** Episodes from 10 to 15 s and from 20 to 25 s, with steps after 1 and 3 s. */
function withEpisodes(...others: Timed[]): Operation[] {
  const episode = { focus: { role: 'leader', choice: 0 }, electionMs: 300, steps: [] };
  const taken = [1, 3].map((atS, index) => ({ index, elapsedNs: atS * 1e9, sentence: 'kill n1' }));
  return [10, 20]
    .flatMap((atS) => [
      ...span(atS, atS + 5, 'episode', { number: atS / 10, episode, focus: 'n1', taken, failoversMs: [] }),
      ...kill(atS + 1, atS + 2, 'n1'),
      ...kill(atS + 3, atS + 4, 'n1'),
    ])
    .concat(write(30, 31), others)
    .sort((a, b) => a.time! - b.time!)
    .map((operation, index) => ({ ...operation, index }));
}

it('reports an episode as one incident, also while the history grows', () => {
  const operations = withEpisodes();
  const feed = new IncidentFeed();
  const streamed = operations.flatMap((_, index) => feed.take(operations.slice(0, index + 1), { isComplete: false }));
  expect(findIncidents(operations)).toMatchObject([{ faults: [0, 1] }, { faults: [2, 3] }]);
  expect(findIncidents(operations)).toMatchObject(streamed);
});

it.each([
  [5, undefined],
  [12, { number: 1, hasEnded: false, steps: [{ timeNs: 11e9 }] }],
  // The second episode has injected no fault yet.
  [20.5, { number: 2, firstNumber: 1, hasEnded: false, steps: [{ timeNs: 11e9 }, { timeNs: 13e9 }] }],
  [27, { number: 2, firstNumber: 2, hasEnded: true, steps: [{ timeNs: 21e9 }, { timeNs: 23e9 }] }],
])('tells the episode of a violation at %d s, which was recorded after the run', (atS, episode) => {
  const violation = { rule: 'election-safety', nodes: ['n1'], sentence: 'Two leaders', timeNs: atS * 1e9 };
  const { findings } = analyzeHistory(withEpisodes(...span(40, 40, 'broken-rule', violation)), {
    protocol: checkProtocol,
  });
  expect(findings).toMatchObject([{ episode }]);
});

it.each([
  [0.5, []],
  [3.5, ['1.000 s  n2 lost parts of 1 write to /b', '2.000 s  n1 lost the removal of /c']],
  [5, ['2.000 s  n1 lost the removal of /c', '4.000 s  n2 lost 2 truncations of /d']],
])("tells each node's last power cut that discarded something before %d s", (atS, lines) => {
  const lost = (operation: string, path: string, count = 1) => [{ operation, path, count }];
  const cut = (cutS: number, discarded: object) => span(cutS, cutS, 'start-power', { fault: `${cutS}`, discarded });
  const violation = { rule: 'election-safety', nodes: ['n1'], sentence: 'Two leaders', timeNs: atS * 1e9 };
  const operations = [
    ...cut(1, { n1: lost('write', '/a'), n2: lost('torn-write', '/b') }),
    ...cut(2, { n1: lost('remove', '/c') }),
    ...cut(3, { n1: [] }),
    ...span(4, 4, 'final-power-cut', { n1: [], n2: lost('truncate', '/d', 2) }),
    ...span(9, 9, 'broken-rule', violation),
  ].map((operation, index) => ({ ...operation, index }));
  const { findings } = analyzeHistory(operations, { protocol: checkProtocol });
  expect(findings.map(tellPowerCuts)).toEqual([lines]);
});
