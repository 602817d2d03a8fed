import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it, type TestOptions } from 'vitest';
import type { Anomaly } from '../../../src/checker/verdict.ts';
import { clientPairs, type Pair } from '../../../src/history/operation.ts';
import { importedTraits as traits } from '../../../src/history/operation-traits.ts';
import { ClusterView } from '../../../src/raft-rules/explanation/cluster-view.ts';
import { RaftExplainer } from '../../../src/raft-rules/explanation/raft-explainer.ts';
import type { RecoveredTrace, TraceEvent, TraceLine } from '../../../src/raft-rules/trace.ts';
import { chooseRows, maxRows } from '../../../src/report/explanation/choose-rows.ts';
import type { RunRows } from '../../../src/report/explanation/diagram-data.ts';
import { ExplanationBuilder } from '../../../src/report/explanation/explanation-builder.ts';
import { responseRow } from '../../../src/report/explanation/operations.ts';
import { readDiagram } from '../../../src/report/explanation/read-explanation.ts';
import { RowSampler } from '../../../src/report/explanation/run-rows.ts';
import type { AnomalyFocus, DiagramRow } from '../../../src/system/explanation.ts';
import { simulate } from '../../support/simulate.ts';
import { drawnSpecOf, specOf } from '../../support/spec.ts';
import { lostRun } from '../fixture-run.ts';

function unpacked({ packed }: Pick<RunRows, 'packed'>): DiagramRow[] {
  return JSON.parse(gunzipSync(Buffer.from(packed, 'base64')).toString());
}
let runsDirectory = '';

// Fast seeds, whose runs include power cuts, kills, membership changes and snapshots.
const short = [7, 11, 14, 17, 21, 23, 26, 33, 34, 38, 54, 58].map((seed) => [seed, 2000] as const);
const slow = [1, 5, 10, 13, 24].map((seed) => [seed, 15_000] as const);

function testExplanations(cases: readonly (typeof short | typeof slow)[number][], options: TestOptions): void {
  it.each(cases)('without a bug (seed %i, %i ms) no step is flagged', options, async (seed, timeLimitMs) => {
    const run = await simulate(drawnSpecOf({ backend: 'sim', timeLimitMs }, seed), runsDirectory);
    const pairs = clientPairs(run.operations);
    const operations = pairs.filter((_, at) => at % Math.ceil(pairs.length / 300) === 0);
    // The operations of a finding are checked against the traces.
    const findings = operations.map(({ invocation }) => {
      return {
        kind: 'lost',
        severity: 'safety' as const,
        title: '',
        count: 1,
        anomalies: [],
        operations: [invocation.index],
        faults: [],
      };
    });
    const rows = unpacked((await readDiagram(run.folder, { ...run, results: { ...run.results, findings } })).runRows);
    expect(rows.length).toBeGreaterThan(operations.length);
    expect(rows.filter(({ isViolation }) => isViolation)).toEqual([]);
  });
}

type Untimed<T extends TraceLine> = T extends TraceLine ? Omit<T, keyof TraceLine> : never;
type TimedEvent = readonly [ms: number, node: string, event: Untimed<TraceEvent>];

const nodes = ['n1', 'n2', 'n3'];
const anomaly: Anomaly = { kind: 'lost', sentence: 'A message was lost.', operations: [0, 1] };

const emptyFocus: AnomalyFocus = {
  anomaly,
  fromNs: 0,
  untilNs: 0,
  rule: null,
  traits,
  operations: [],
  cited: new Set(),
};

function builderFor(focus: AnomalyFocus): ExplanationBuilder {
  return new ExplanationBuilder(
    focus,
    (emit) => new RaftExplainer(new ClusterView(nodes, { isExact: true }), 300, focus, emit),
  );
}

/** Client 4 writes through n1 between these times, in milliseconds. */
function writing(fromMs: number, toMs: number): Pair {
  const same = { process: 4, f: 'write', key: 'x', value: 5, node: 'n1' };
  return {
    invocation: { index: 0, time: fromMs * 1e6, type: 'invoke', ...same },
    completion: { index: 1, time: toMs * 1e6, type: 'ok', ...same },
  };
}

/** The explanation rows for these events and the end of the operation. */
function explain(
  events: readonly TimedEvent[],
  operation: Pair,
  more: Partial<AnomalyFocus> = {},
  later: readonly TimedEvent[] = [],
): readonly DiagramRow[] {
  const untilNs = operation.completion?.time ?? 0;
  const focus: AnomalyFocus = {
    anomaly,
    fromNs: 0,
    untilNs,
    rule: null,
    traits,
    operations: [operation],
    cited: new Set([0]),
    ...more,
  };
  const builder = builderFor(focus);
  builder.addInvocation(operation);
  const add = ([ms, node, event]: TimedEvent) =>
    builder.addTraceEvent(ms * 1e6, { ...event, time: ms * 1e6, node, boot: 1 } as TraceEvent);
  events.forEach(add);
  builder.addCompletion(operation);
  builder.reachAnomaly();
  later.forEach(add);
  return builder.finish();
}

/** The events of an election, with votes from the nodes in `by`. */
function elected(ms: number, node: string, term: number, by: readonly string[] = ['n3']): TimedEvent[] {
  const votes = by.map(
    (from): TimedEvent => [ms, node, message('receive', 'vote', { from, to: node, granted: true, term })],
  );
  return [...votes, [ms, node, { event: 'role', role: 'leader', term, leader: node }]];
}

function message(event: 'send' | 'receive', kind: string, more: object): Untimed<TraceEvent> {
  const same = { event, id: JSON.stringify(more), kind, term: 2, index: null, from: 'n1', to: 'n2' };
  return { ...same, ...more } as Untimed<TraceEvent>;
}

/** The restart of a node, whose disk is empty except for the given values. */
function recovered(ms: number, node: string, more: Partial<Untimed<RecoveredTrace>>): TimedEvent {
  const empty = { votedFor: null, term: 0, index: 0, lastTerm: 0, snapshot: 0, terms: [], configurations: [] };
  return [ms, node, { event: 'recovered', ...empty, ...more }];
}

function wrongRows(rows: readonly DiagramRow[]): string[] {
  return rows.filter(({ isViolation }) => isViolation).map(({ text }) => text);
}

const write: TimedEvent = [10, 'n1', { event: 'append', index: 7, entries: [{ term: 2, summary: 'write "x" 5' }] }];

/** Runs whose explanation must name the cause. */
const causes = [
  ['lost-ack', 1, /responds to client .* although only n\d has (its entry|entry \d+) on disk/],
  ['stale-read', 1, /although its commit index is \d+ and entry \d+ was committed before the read began/],
  ['half-applied', 1, /appends entry .* only part of the transaction/],
  ['hasty-membership', 1, /applies a new configuration.* without joint consensus with n1, n2, n3/],
  ['unanimous-quorum', 1, /does not start an election .* although n\d granted it a pre-vote, which makes a majority/],
] as const;

describe('an explanation', () => {
  it('finds the log entry of an operation, and reports which nodes had it when it was acknowledged', () => {
    const stored: TimedEvent = [11, 'n1', { event: 'durable', index: 7 }];
    const rows = explain([...elected(1, 'n1', 2), write, stored], writing(9, 12));
    expect(rows.map(({ text }) => text)).toMatchSnapshot();
    expect(rows.map(({ isViolation = false }) => isViolation)).toEqual([false, false, false, false, true]);
  });

  it('does not flag an entry that a majority has', () => {
    const onBoth = ['n1', 'n2'].flatMap((node): TimedEvent[] => [
      [10, node, write[2]],
      [11, node, { event: 'durable', index: 7 }],
    ]);
    const committed: TimedEvent = [12, 'n1', { event: 'commit', term: 2, commitIndex: 7, position: 0 }];
    const rows = explain([...elected(1, 'n1', 2), ...onBoth, committed], writing(9, 13));
    expect(rows.filter(({ isViolation }) => isViolation)).toEqual([]);
    expect(rows.map(({ text }) => text)).toMatchSnapshot();
  });

  it('flags a double vote, two leaders in a term, and the loss of acknowledged entries', () => {
    const voteFor = (to: string) => message('send', 'vote', { from: 'n3', to, granted: true, term: 2 });
    const rows = explain(
      [[1, 'n3', voteFor('n1')], ...elected(2, 'n1', 2), write, [11, 'n3', voteFor('n2')], ...elected(13, 'n2', 2)],
      writing(9, 14),
    );
    expect(wrongRows(rows)).toHaveLength(3);
    expect(wrongRows(rows)).toMatchSnapshot();
  });

  it.each([
    ['the traces', 'm'],
    ['the history, if the message is unknown', undefined],
  ])('flags a stale read of the end of the log from %s', (_source, missed) => {
    const same = { process: 4, f: 'read-end', node: 'n3' };
    const read: Pair = {
      invocation: { index: 0, time: 20e6, type: 'invoke', ...same },
      completion: { index: 1, time: 21e6, type: 'ok', value: 0, ...same },
    };
    const onBoth = ['n1', 'n2'].flatMap((node): TimedEvent[] => [
      [10, node, { event: 'append', index: 7, entries: [{ term: 2, summary: 'message "m"' }] }],
      [11, node, { event: 'durable', index: 7 }],
    ]);
    const committed: TimedEvent = [12, 'n1', { event: 'commit', term: 2, commitIndex: 7, position: 1 }];
    const stale = { ...anomaly, kind: 'stale-read', details: { position: 1, end: 0, message: missed } };
    const rows = explain([...elected(1, 'n1', 2), ...onBoth, committed], read, { anomaly: stale });
    expect(rows.filter(({ isViolation }) => isViolation)).toMatchObject([{ nodes: ['n3'], operation: 1 }]);
    expect(wrongRows(rows)).toMatchSnapshot();
  });

  it.each([
    ['read-end', 1],
    ['poll', 0],
  ])('blames a lagging node for a read only if that is not local: %s', (f, count) => {
    const same = { process: 4, f, node: 'n3' };
    const read: Pair = {
      invocation: { index: 0, time: 20e6, type: 'invoke', ...same },
      completion: { index: 1, time: 21e6, type: 'ok', value: 0, ...same },
    };
    const onBoth = ['n1', 'n2'].flatMap((node): TimedEvent[] => [
      [10, node, { event: 'append', index: 7, entries: [{ term: 2, summary: 'message "m"' }] }],
      [11, node, { event: 'durable', index: 7 }],
    ]);
    const committed: TimedEvent = [12, 'n1', { event: 'commit', term: 2, commitIndex: 7, position: 1 }];
    const stale = { ...anomaly, kind: 'stale-read', details: { position: 1, end: 0, message: 'm' } };
    const rows = explain([...elected(1, 'n1', 2), ...onBoth, committed], read, { anomaly: stale });
    expect(wrongRows(rows).filter((text) => text.includes('before the read began'))).toHaveLength(count);
  });

  it('flags a leader without a majority', () => {
    const rows = explain(elected(1, 'n1', 2, []), writing(9, 12));
    expect(rows[0]).toMatchObject({ isViolation: true, nodes: ['n1'] });
    expect(rows[0]?.text).toMatchSnapshot();
  });

  it('flags a node that does not start an election although a majority would vote for it', () => {
    const willing = (ms: number): TimedEvent[] => [
      [ms, 'n1', { event: 'role', role: 'pre-candidate', term: 1, leader: null }],
      [ms, 'n1', message('send', 'request-prevote', { from: 'n1', to: 'n2' })],
      [ms + 1, 'n1', message('receive', 'prevote', { from: 'n2', to: 'n1', granted: true })],
    ];
    const stands: TimedEvent = [3, 'n1', { event: 'role', role: 'candidate', term: 2, leader: null }];
    const later: TimedEvent = [900, 'n1', message('send', 'request-prevote', { from: 'n1', to: 'n3' })];
    const wrong = (events: readonly TimedEvent[]) =>
      explain(events, writing(9, 1000)).filter(({ isViolation }) => isViolation);
    expect(wrong([...willing(1), stands, later])).toEqual([]);
    const flagged = wrong([...willing(1), later]);
    expect(flagged).toMatchObject([{ nodes: ['n1'] }]);
    expect(wrongRows(flagged)).toMatchSnapshot();
  });

  it('ignores stale pre-votes, and does not flag a node killed before it could campaign', () => {
    const preVoteRequest: TimedEvent = [2, 'n1', message('send', 'request-prevote', { from: 'n1', to: 'n2', term: 3 })];
    const response = (term: number): TimedEvent => [
      3,
      'n1',
      message('receive', 'prevote', { from: 'n2', to: 'n1', granted: true, term }),
    ];
    const considers: TimedEvent = [1, 'n1', { event: 'role', role: 'pre-candidate', term: 2, leader: null }];
    const laterEvent: TimedEvent = [900, 'n1', message('send', 'request-prevote', { from: 'n1', to: 'n3', term: 3 })];
    const starts: TimedEvent = [900, 'n1', { event: 'start', members: nodes, wallMs: 0 }];
    const wrong = (...events: readonly TimedEvent[]) =>
      wrongRows(explain([considers, preVoteRequest, ...events], writing(9, 1000)));
    expect(wrong(response(2), laterEvent)).toEqual([]);
    expect(wrong(response(3), starts, recovered(901, 'n1', { term: 2 }))).toEqual([]);
    expect(wrong(response(3), laterEvent)).toHaveLength(1);
  });

  it('resets a restarted node to its persisted state', () => {
    const ofTerm = (term: number) => ({ event: 'append', index: 4, entries: [{ term, summary: 'no-op' }] }) as const;
    const rows = explain(
      [
        // Neither its vote for itself nor the second entry 4 is stored on disk.
        [1, 'n3', ofTerm(2)],
        [2, 'n3', { event: 'truncate', index: 3 }],
        [2, 'n3', ofTerm(3)],
        [3, 'n3', { event: 'commit', term: 3, commitIndex: 4, position: 0 }],
        [4, 'n3', { event: 'role', role: 'candidate', term: 6, leader: null }],
        recovered(10, 'n3', {
          ...{ term: 5, index: 4, lastTerm: 2 },
          terms: [
            [0, 0],
            [1, 1],
            [4, 2],
          ],
        }),
        [11, 'n3', { event: 'role', role: 'follower', term: 6, leader: null }],
        [11, 'n3', message('send', 'vote', { from: 'n3', to: 'n1', granted: true, term: 6 })],
        [12, 'n1', ofTerm(3)],
        ...elected(12, 'n1', 6),
        [13, 'n3', { event: 'truncate', index: 3 }],
      ],
      writing(9, 14),
    );
    expect(wrongRows(rows.filter(({ nodes }) => nodes[0] === 'n3'))).toEqual([]);
    expect(rows.map(({ text }) => text)).toMatchSnapshot();
  });

  it('flags a double vote across a restart', () => {
    const voteFor = (to: string) => message('send', 'vote', { from: 'n3', to, granted: true, term: 2 });
    const votes: TimedEvent[] = [[1, 'n3', voteFor('n1')], recovered(10, 'n3', { term: 1 }), [11, 'n3', voteFor('n2')]];
    const rows = explain([...votes, ...elected(12, 'n2', 2)], writing(9, 14));
    expect(wrongRows(rows)).not.toEqual([]);
    expect(wrongRows(rows)).toMatchSnapshot();
  });

  describe('a follower that acknowledges', () => {
    const acknowledged = (index: number, ...events: readonly TimedEvent[]) => {
      const response = { index, from: 'n2', to: 'n1' };
      const rows = explain(
        [
          ...elected(1, 'n1', 2),
          [2, 'n2', { event: 'role', role: 'follower', term: 2, leader: 'n1' }],
          write,
          ...events,
          [12, 'n2', message('send', 'append-accepted', response)],
          // A `durable` line may come after the message that relies on it.
          ...events.flatMap(([ms, ...rest]): TimedEvent[] => (rest[1].event === 'durable' ? [[ms, ...rest]] : [])),
          [13, 'n1', message('receive', 'append-accepted', response)],
        ],
        writing(9, 14),
      );
      return rows.filter(({ from, isViolation }) => from === 'n2' && isViolation);
    };
    const stored: TimedEvent = [12, 'n2', { event: 'durable', index: 7 }];

    it('only entries that it has is not flagged', () => {
      expect(acknowledged(7, [10, 'n2', write[2]], stored)).toEqual([]);
    });

    it.each<[string, number, TimedEvent[]]>([
      ['its log ends at 7', 8, [[10, 'n2', write[2]], stored]],
      [
        'it has entry 7 of term 1 instead of term 2',
        7,
        [[10, 'n2', { event: 'append', index: 7, entries: [{ term: 1, summary: 'no-op' }] }], stored],
      ],
      ['its log is durable only up to entry 0', 7, [[10, 'n2', write[2]]]],
    ])('more than it has is flagged: %s', (_, index, events) => {
      const flagged = acknowledged(index, ...events);
      expect(flagged).toMatchObject([{ priority: 1 }]);
      expect(wrongRows(flagged)).toMatchSnapshot();
    });
  });

  it('reports the acknowledged snapshot index each time that a snapshot is sent', () => {
    const exchange = (ms: number): TimedEvent[] => {
      const sent = { id: `s${ms}`, index: 12 };
      const response = { id: `a${ms}`, index: 11, from: 'n2', to: 'n1' };
      return [
        [ms, 'n1', message('send', 'install-snapshot', sent)],
        [ms + 1, 'n2', message('receive', 'install-snapshot', sent)],
        [ms + 2, 'n2', message('send', 'append-accepted', response)],
        [ms + 3, 'n1', message('receive', 'append-accepted', response)],
      ];
    };
    const all = Array.from({ length: 40 }, (_, at) => exchange(10 * at + 10)).flat();
    const taken: TimedEvent = [
      5,
      'n2',
      { event: 'snapshot', index: 12, position: 0, installed: true, term: 2, members: [] },
    ];
    const rows = explain([taken, ...all], writing(1, 500));
    const messages = chooseRows(rows, emptyFocus).rows.filter(({ from }) => from !== undefined);
    expect(messages.map(({ from }) => from)).toEqual(['n1', 'n2', 'n1', 'n2']);
    expect(messages.map(({ text }) => text)).toMatchSnapshot();
  });

  it('reports each membership change by a leader, even back to an earlier configuration', () => {
    const change = (ms: number, ids: readonly string[]): TimedEvent => [
      ms,
      'n1',
      { event: 'members', members: ids.map((id) => ({ id, role: 'voter' })) },
    ];
    const changes = [change(2, nodes), change(3, ['n1', 'n2']), change(4, nodes)];
    const rows = explain([...elected(1, 'n1', 2), ...changes], writing(9, 14));
    expect(rows.flatMap(({ text, priority }) => (text.includes('new configuration') ? [priority] : []))).toEqual([
      2, 2, 2,
    ]);
  });

  it('ends with the crash of a node, after the last messages that it received', () => {
    const heartbeats = Array.from({ length: 5 }, (_, at): TimedEvent[] => {
      const heartbeat = { id: `h${at}`, index: 6, entries: 0 };
      return [
        [2 * at + 1, 'n1', message('send', 'append-entries', heartbeat)],
        [2 * at + 2, 'n2', message('receive', 'append-entries', heartbeat)],
      ];
    });
    const crash = { node: 'n2', exitCode: 1, output: 'ready\nstopped: a broken invariant.\n' };
    const builder = builderFor({ ...emptyFocus, untilNs: 11e6 });
    for (const [ms, node, event] of heartbeats.flat()) {
      builder.addTraceEvent(ms * 1e6, { ...event, time: ms * 1e6, node, boot: 1 } as TraceEvent);
    }
    builder.addCrash(crash, 11e6);
    const rows = builder.finish();
    expect(rows.map(({ priority }) => priority)).toEqual([6, 6, 1, 1, 1, 1]);
    expect(rows.at(-1)).toMatchObject({
      kind: 'crash',
      isViolation: true,
    });
    expect(rows.at(-1)?.text).toMatchSnapshot();
  });

  it('flags a follower that truncates entries that its leader has, and shows the message that caused it', () => {
    const follows: TimedEvent = [2, 'n2', { event: 'role', role: 'follower', term: 2, leader: 'n1' }];
    const heartbeat = { index: 6, entries: 0 };
    const rows = explain(
      [
        ...elected(1, 'n1', 2),
        follows,
        write,
        [10, 'n2', write[2]],
        [11, 'n1', message('send', 'append-entries', heartbeat)],
        [12, 'n2', message('receive', 'append-entries', heartbeat)],
        [12, 'n2', { event: 'truncate', index: 6 }],
      ],
      writing(9, 13),
    );
    const at = rows.findIndex(({ nodes, isViolation }) => nodes[0] === 'n2' && isViolation);
    expect(rows[at]?.text).toMatchSnapshot();
    expect(rows[at - 1]).toMatchObject({ text: 'n1 sends n2 a heartbeat', priority: 1 });
  });

  it('explains why a follower rejects entries', () => {
    const other: TimedEvent = [10, 'n2', { event: 'append', index: 7, entries: [{ term: 1, summary: 'no-op' }] }];
    const refusal = (ms: number, index: number, term: number): TimedEvent[] => {
      const refused = { index, term, from: 'n2', to: 'n1' };
      return [
        [ms, 'n2', message('send', 'append-rejected', refused)],
        [ms, 'n1', message('receive', 'append-rejected', refused)],
      ];
    };
    const refusals = [...refusal(11, 7, 2), ...refusal(12, 9, 2), ...refusal(13, 7, 3)];
    const rows = explain([...elected(1, 'n1', 2), write, other, ...refusals], writing(9, 20));
    expect(rows.flatMap(({ text }) => (text.startsWith('n2 rejects') ? [text] : []))).toMatchSnapshot();
  });

  it('distinguishes lost from delivered messages, and shows when they were sent', () => {
    const entry = { index: 7, entries: 1 };
    const rows = explain(
      [
        write,
        [11, 'n1', message('send', 'append-entries', entry)],
        [12, 'n1', message('send', 'append-entries', { ...entry, to: 'n3' })],
        [500, 'n2', message('receive', 'append-entries', entry)],
      ],
      writing(9, 3000),
    );
    const sent = rows.filter(({ from }) => from === 'n1');
    expect(sent).toMatchObject([
      { kind: 'lost', nodes: ['n3'] },
      { kind: 'message', nodes: ['n2'], sentNs: 11e6 },
    ]);
    expect(sent.map(({ text }) => text)).toMatchSnapshot();
  });

  it('reports when a message arrived after the anomaly, and leaves out what else happened then', () => {
    const entry = { index: 7, entries: 1 };
    const sent: TimedEvent = [11, 'n1', message('send', 'append-entries', entry)];
    const later: TimedEvent[] = [[1511, 'n2', message('receive', 'append-entries', entry)], ...elected(1600, 'n2', 3)];
    const rows = explain([write, sent], writing(9, 500), {}, later);
    expect(rows.filter(({ from }) => from === 'n1')).toMatchObject([
      { kind: 'late', timeNs: 11e6, text: expect.stringContaining('(arrives at 1.511 s)') },
    ]);
    expect(rows.at(-1)?.timeNs).toBe(500e6);
  });

  it('does not call a message lost for certain if the traces were not read to their end', () => {
    const builder = builderFor({ ...emptyFocus, untilNs: 1e9 });
    for (const ms of [1, 900]) {
      const event = message('send', 'append-entries', { index: ms });
      builder.addTraceEvent(ms * 1e6, { ...event, time: ms * 1e6, node: 'n1', boot: 1 } as TraceEvent);
    }
    expect(builder.finish({ isComplete: false })).toMatchObject([
      { text: expect.stringContaining('arrived after 0.900 s') },
    ]);
  });

  it('names the node that responded if another got the request', () => {
    const { invocation } = writing(1, 2);
    const completion = { ...invocation, type: 'ok', node: 'n3' } as const;
    const row = responseRow({ invocation, completion }, { anomaly, traits });
    expect(row.nodes).toEqual(['n3']);
    expect(row.text).toMatchSnapshot();
  });

  it('keeps the key of a read apart from its result', () => {
    const invocation = { ...writing(1, 2).invocation, f: 'read', key: 'k2', value: null };
    const completion = { ...invocation, type: 'ok', value: 5 } as const;
    expect(responseRow({ invocation, completion }, { anomaly, traits }).text).toBe(
      "n1 responds to client 4's read of k2 with 5",
    );
  });

  it('shows a crashed node as running again once it sends a message', () => {
    const builder = builderFor({ ...emptyFocus, untilNs: 1e9 });
    builder.addCrash({ node: 'n1', exitCode: 1, output: '', restart: 1 }, 5e6);
    for (const [ms, node, event] of [
      [8, 'n1', 'send'],
      [9, 'n2', 'receive'],
    ] as const) {
      builder.addTraceEvent(ms * 1e6, { ...message(event, 'commit', {}), time: 0, node, boot: 2 } as TraceEvent);
    }
    expect(builder.finish().map(({ kind }) => kind)).toEqual(['crash', 'start', 'message']);
  });

  it('flags an entry that holds only part of a transaction', () => {
    const { invocation, completion } = writing(9, 12);
    const value = [
      ['r', 'y', null],
      ['append', 'x', 5],
      ['append', 'z', 6],
    ];
    const flagged = (summary: string) => {
      const append: TimedEvent = [10, 'n1', { event: 'append', index: 7, entries: [{ term: 2, summary }] }];
      const rows = explain([...elected(1, 'n1', 2), append], {
        invocation: { ...invocation, f: 'txn', value },
        completion,
      });
      return wrongRows(rows).filter((text) => /only part .* client 4/.test(text));
    };
    expect(flagged('txn append "x" 5')).toHaveLength(1);
    expect(flagged('txn r "y" null, append "x" 5, append "z" 6')).toEqual([]);
    expect(flagged('txn append "x" 5, append "z" 6')).toEqual([]);
  });

  it('ends with the violated invariant', () => {
    const rule = { rule: 'commit-majority', nodes: ['n1'], sentence: 'n1 commits entry 7 alone', entry: 7 } as const;
    const rows = explain([write], writing(9, 12), { rule });
    expect(rows.at(-1)).toMatchObject({
      nodes: ['n1'],
      isViolation: true,
      text: expect.stringContaining(rule.sentence),
    });
  });
});

it('tracks the highest entry that a follower has acknowledged in a term, although heartbeats follow', () => {
  const view = new ClusterView(nodes, { isExact: false });
  const accepted = (term: number, index: number): void => {
    const event = message('receive', 'append-accepted', { from: 'n2', to: 'n1', term, index });
    view.apply({ ...event, time: 0, node: 'n1', boot: 1 } as TraceEvent);
  };
  accepted(1, 9);
  accepted(1, 4);
  expect(view.replicasOf(9, 1)).toEqual(['n2']);
  accepted(2, 4);
  expect(view.replicasOf(9, 1)).toEqual([]);
});

describe('the steps that are shown', () => {
  const focus: AnomalyFocus = { ...emptyFocus, fromNs: 900, untilNs: 1000 };
  const row = (timeNs: number, more: Partial<DiagramRow> = {}): DiagramRow => {
    return { timeNs, kind: 'event', nodes: ['n1'], text: `at ${timeNs}`, priority: 2, ...more };
  };

  it('are all steps of a short explanation', () => {
    const few = [row(1), row(2, { priority: 6 })];
    expect(chooseRows(few, focus)).toEqual({ rows: few, cause: null, omitted: { messages: 0, others: 0 } });
  });

  it('are the most important and recent of a long one, with a count of the omitted ones', () => {
    const all = Array.from({ length: 1001 }, (_, at) => row(at, at % 2 === 0 ? {} : { priority: 6, kind: 'message' }));
    const first = row(0, { priority: 1 });
    const { rows, omitted } = chooseRows([first, ...all], focus);
    expect(rows).toHaveLength(maxRows);
    expect(rows[0]).toBe(first);
    expect(rows[1]?.timeNs).toBeGreaterThan(850);
    expect(omitted).toEqual({ messages: 500, others: 1002 - 500 - maxRows });
  });

  it('begin with the election before the anomaly, and with the faults that were active', () => {
    const all = [
      row(1, { fault: 0 }),
      row(2, { fault: 1 }),
      row(3, { fault: 1 }),
      row(4, { isCited: true }),
      row(100, { election: 'started' }),
      row(101, { election: 'won' }),
      row(950),
    ];
    expect(chooseRows(all, focus).rows.map(({ timeNs }) => timeNs)).toEqual([1, 4, 100, 101, 950]);
  });

  it('exclude pre-votes before an election, but count them as omitted', () => {
    const preVote = row(950, { kind: 'message', election: 'pre-vote' });
    const stands = row(951, { election: 'started' });
    expect(chooseRows([preVote, stands], focus)).toEqual({
      rows: [stands],
      cause: null,
      omitted: { messages: 1, others: 0 },
    });
  });

  it('have the first violation as their cause, however many steps follow', () => {
    const wrong = { isViolation: true, priority: 1 } as const;
    const unrelated = [row(1, { ...wrong, kind: 'crash' }), row(2, { ...wrong, operation: 77 })];
    const first = row(3, wrong);
    const all = [...unrelated, first, ...Array.from({ length: 99 }, (_, at) => row(at + 4, wrong))];
    const { rows, cause } = chooseRows(all, focus);
    expect(cause).toBe(first);
    expect(rows).toContain(first);
    expect(chooseRows(unrelated, focus).cause).toBeNull();
    const crash = { ...anomaly, kind: 'node-crash', nodes: ['n1'] };
    expect(chooseRows(all, { ...focus, anomaly: crash }).cause).toBe(unrelated[0]);
  });

  it('collapse repetitions', () => {
    const again = Array.from({ length: 99 }, (_, at) => row(at + 800, { groupKey: 'election of n1' }));
    const { rows, omitted } = chooseRows(again, focus);
    expect(rows.map(({ text }) => text)).toEqual(['at 800', expect.stringMatching(/^at 898 .* 99 similar/)]);
    expect(omitted).toEqual({ messages: 0, others: 97 });
  });

  it('collapse a repeating pair on both sides of the cause, which looks like its neighbours', () => {
    const pairs = Array.from({ length: 40 }, (_, at) =>
      row(at + 800, { text: at % 2 === 0 ? 'request' : 'rejection', priority: 3, isViolation: at === 21 }),
    );
    const { rows, cause } = chooseRows(pairs, focus);
    expect(rows.map((shown) => (shown === cause ? 'the cause' : shown.text))).toEqual([
      'request',
      'rejection',
      'rejection (the last of 10 similar steps)',
      'request (the last of 11 similar steps)',
      'the cause',
      'request',
      'rejection',
      'request (the last of 9 similar steps)',
      'rejection (the last of 9 similar steps)',
    ]);
  });
});

describe('the steps of a whole run', () => {
  it('are limited in size, and complete within the stated distance of each fault', { tags: 'integration' }, () => {
    const run = lostRun();
    const all = Array.from({ length: 30_000 }, (_, at): DiagramRow => {
      const text = createHash('sha1').update(String(at)).digest('hex');
      return { timeNs: at * 1e6, kind: 'event', nodes: ['n1'], text, priority: at % 100 === 0 ? 2 : 6 };
    });
    const sampler = new RowSampler(run, emptyFocus);
    sampler.add(all);
    const { packed, radiusNs, momentsNs } = sampler.finish(0);
    expect(packed.length).toBeLessThan(250_000);
    expect(momentsNs).toContain(run.results.faults[0]?.startTime);
    const isNear = (timeNs: number) => momentsNs.some((moment) => Math.abs(moment - timeNs) < (radiusNs.routine ?? 0));
    expect(unpacked({ packed })).toEqual(all.filter(({ priority, timeNs }) => priority === 2 || isNear(timeNs)));
    expect(radiusNs.routine).toBeGreaterThan(1e8);
  });

  it('come from the history if there are no traces', { tags: 'integration' }, async () => {
    const { explanations, runRows } = await readDiagram('', lostRun(), { usesTraces: false });
    expect(explanations[0]?.rows.filter(({ client }) => client === 'response')).not.toEqual([]);
    expect(explanations[0]?.cause).toBeNull();
    const texts = unpacked(runRows)
      .map(({ text }) => text)
      .join('\n');
    for (const text of ['Fault F1 begins', 'Healing of fault F1', 'sends to n1', 'n1 responds']) {
      expect(texts).toContain(text);
    }
    expect(runRows.tracedUntilNs).toBe(0);
  });
});

describe('of a simulated run', () => {
  beforeAll(() => {
    runsDirectory = mkdtempSync(join(tmpdir(), 'story-'));
  });
  afterAll(() => rmSync(runsDirectory, { recursive: true }));

  testExplanations(short, { tags: 'integration' });
  testExplanations(slow, { tags: 'slow' });

  it.each(causes)(
    'with the bug %s, seed %i, the explanation names the cause',
    { tags: 'slow' },
    async (bug, seed, cause) => {
      const run = await simulate(
        specOf({ backend: 'sim', bug, nodeCount: 3, timeLimitMs: 20_000 }, seed),
        runsDirectory,
      );
      const [explanation] = (await readDiagram(run.folder, run)).explanations;
      expect(explanation?.rows.length).toBeLessThanOrEqual(maxRows);
      const wrong = explanation?.rows.filter(({ isViolation }) => isViolation).map(({ text }) => text);
      expect(wrong?.join('\n')).toMatch(cause);
      // The cause of a stall quotes the wrong row before it.
      expect(wrong?.some((text) => explanation?.cause?.text.includes(text))).toBe(true);
    },
  );
});
