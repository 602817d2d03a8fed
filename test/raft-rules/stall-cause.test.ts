import { expect, it } from 'vitest';
import { importedTraits as traits } from '../../src/history/operation-traits.ts';
import { ClusterView } from '../../src/raft-rules/explanation/cluster-view.ts';
import { RaftExplainer } from '../../src/raft-rules/explanation/raft-explainer.ts';
import type { TraceEvent } from '../../src/raft-rules/trace.ts';
import type { Stall } from '../../src/system/explanation.ts';

type Line = { readonly node: string; readonly event: string; readonly [field: string]: unknown };

const leads = (node: string, term = 1): Line[] => [{ node, event: 'role', role: 'leader', term }];
const log = (node: string, length: number, commitIndex: number): Line[] => [
  { node, event: 'append', index: 1, entries: Array.from({ length }, () => ({ term: 1, summary: '' })) },
  { node, event: 'durable', index: length },
  { node, event: 'commit', commitIndex },
];
const message = (from: string, to: string, kind: string, fields = {}): Line[] => [
  { node: from, event: 'send', from, to, kind, term: 0, ...fields },
  { node: to, event: 'receive', from, to, kind, term: 0, ...fields },
];

/** The phases are the lines before, during and after the stall. */
function causeOf(phases: readonly (readonly Line[][])[], nodes: Partial<Stall> = {}): string | undefined {
  const stall = { fromNs: 5, untilNs: 12, lagging: [], faulted: [], ...nodes };
  const anomaly = { kind: 'no-progress', sentence: '', operations: [] };
  const focus = { ...stall, anomaly, stall, rule: null, traits, operations: [], cited: new Set<number>() };
  const explainer = new RaftExplainer(new ClusterView(['n1', 'n2', 'n3'], { isExact: true }), 300, focus, () => {});
  for (const [phase, lines] of phases.entries()) {
    for (const line of lines.flat()) {
      explainer.addEvent(10 * phase, { time: 10 * phase, boot: 1, ...line } as TraceEvent);
    }
  }
  return explainer.describeStall()?.text;
}

const majority = [leads('n1'), log('n1', 9, 9), log('n2', 9, 9)];
const behind = [...majority, log('n3', 4, 4)];
const caughtUp = [...majority, log('n3', 9, 9)];
const heartbeat = message('n1', 'n3', 'append-entries', { index: 4 });
const entries = message('n1', 'n3', 'append-entries', { index: 9, entries: 3 });
const chunk = message('n1', 'n3', 'install-snapshot', { index: 8 });
const ack = (index: number) => message('n3', 'n1', 'append-accepted', { index });
const joint = [
  {
    node: 'n1',
    event: 'members',
    members: [
      { id: 'n1', role: 'voter' },
      { id: 'n2', role: 'incoming' },
    ],
  },
];
const campaign = (response: object) => [
  message('n1', 'n2', 'request-prevote'),
  message('n2', 'n1', 'prevote', response),
];

it.each([
  [/n1 sends nothing to n3/, [behind, [], [entries, log('n3', 9, 9)]]],
  [/n3 receives none/, [behind, [heartbeat.slice(0, 1)]]],
  [/n3 does not respond/, [behind, [heartbeat]]],
  [/n3 only heartbeats/, [behind, [heartbeat, ack(4)]]],
  [
    /n3 rejects .* after 6 .* ends at 4.* resending/,
    [behind, [entries, message('n3', 'n1', 'append-rejected', { index: 6 })]],
  ],
  [/entry 8, but n3 never installs/, [behind, [chunk]]],
  [
    /stopped sending n3 the snapshot/,
    [
      [...behind, chunk],
      [heartbeat, ack(0)],
    ],
  ],
  [
    /n3 .* commits none after 4/,
    [
      [...majority, log('n3', 9, 4)],
      [heartbeat, ack(9)],
    ],
  ],
  [/n1 does not commit entry 5, .* n1 and n3/, [[leads('n1'), log('n1', 9, 4), log('n3', 9, 4)], [ack(9)]]],
  [/entry 5 is not committed, .* nothing to n2/, [[leads('n1'), log('n1', 9, 4)], []]],
  [/n1 .* appends none/, [caughtUp, [message('n2', 'n1', 'forward')]]],
  [/no leader lasts/, [[], [leads('n1'), leads('n2', 2)]]],
  [/no election is started/, [[], []]],
  [/n1 .* a majority, but never leads/, [[], campaign({ granted: true })]],
  [/n1 .* not elected by its joint configuration/, [[joint], campaign({ granted: true })]],
  [/n2: refused, having a newer log/, [[log('n2', 3, 0)], campaign({ granted: false })]],
  [/n2: refused, being in term 7/, [[], campaign({ granted: false, term: 7 })]],
])('finds %s', (expected, phases) => {
  expect(causeOf(phases)).toMatch(expected);
});

it('names a node that has committed what its clients lack', () => {
  expect(causeOf([caughtUp], { lagging: ['n3'] })).toMatch(/^n3 .* does not apply/);
});

it('blames neither an idle leader nor a faulted node', () => {
  expect(causeOf([caughtUp])).toBeUndefined();
  expect(causeOf([behind], { faulted: ['n3'] })).toBeUndefined();
});
