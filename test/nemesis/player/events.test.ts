import { describe, expect, it } from 'vitest';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import type { EventTopic } from '../../../src/history/episode.ts';
import { Countdown } from '../../../src/nemesis/player/countdown.ts';
import { awaitEvent } from '../../../src/nemesis/player/events.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';

interface Wait {
  readonly nth?: number;
  readonly topic?: EventTopic | 'elected';
}

/** Waits for an event of n1, in a cluster that has only these parts. `act` runs meanwhile. */
async function eventIn(parts: object, wait: Wait, act = () => {}): Promise<string | null> {
  const clock = virtualClock();
  const cluster = {
    nodes: ['n1', 'n2'],
    system: {},
    plan: {},
    inspector: null,
    view: {},
    ...parts,
  } as unknown as Cluster;
  const awaited = { nodes: ['n1'], nth: 1, timeoutMs: 1000, electionMs: 160, ...wait };
  const event = awaitEvent(cluster, cluster.view, new Countdown(clock, Infinity), awaited);
  act();
  return (await clock.drive(event))?.deed ?? null;
}

describe('in a trace', () => {
  /** A line is from n1, unless it has a `node`. */
  function eventOf(lines: readonly Readonly<Record<string, unknown>>[], wait: Wait = {}) {
    const listeners = new Map<unknown, (line: string) => void>();
    const onTraceLine = (node: string, listener: (line: string) => void) => {
      listeners.set(node, listener);
      return () => {};
    };
    return eventIn({ system: { observer: { traceFile: {} } }, inspector: { leader: null, onTraceLine } }, wait, () => {
      for (const line of lines) {
        listeners.get(line['node'] ?? 'n1')!(JSON.stringify(line));
      }
    });
  }

  const leads = { event: 'role', role: 'leader' };
  const chunk = { event: 'receive', kind: 'install-snapshot' };

  it.each([
    [leads, 'becomes leader'],
    [{ event: 'snapshot', installed: true }, 'installs a snapshot'],
    [{ event: 'snapshot', installed: false }, 'stores a snapshot'],
    [{ event: 'send', kind: 'append-rejected' }, 'rejects entries'],
    [{ event: 'send', kind: 'append-accepted' }, null],
    [{ event: 'receive', kind: 'vote' }, 'receives vote'],
    [{ event: 'receive', kind: 'append-entries' }, null],
    [{ event: 'append' }, null],
    [{ ...leads, node: 'n2' }, null],
  ])('the line %j is the event %j', async (line, event) => {
    expect(await eventOf([line])).toBe(event);
  });

  it('the nth event of the topic counts', async () => {
    const lines = [{ event: 'truncate' }, leads, { event: 'members' }];
    expect(await eventOf(lines, { nth: 2 })).toBe('becomes leader');
    expect(await eventOf(lines, { nth: 2, topic: 'catch-up' })).toBe('changes its members');
    expect(await eventOf(lines, { nth: 2, topic: 'election' })).toBeNull();
  });

  it('only a victory ends the wait for one', async () => {
    const lines = [
      { event: 'role', role: 'candidate' },
      { event: 'receive', kind: 'vote' },
    ];
    expect(await eventOf(lines, { topic: 'elected' })).toBeNull();
    expect(await eventOf([...lines, leads], { topic: 'elected' })).toBe('becomes leader');
  });

  it('the members that a node states after its start are no change', async () => {
    expect(await eventOf([{ event: 'recovered' }, { event: 'members' }, leads], { nth: 2 })).toBe('becomes leader');
  });

  it('a part of a snapshot counts only once a peer has heard from the node', async () => {
    const heard = { node: 'n2', event: 'receive', from: 'n1' };
    expect(await eventOf([chunk, heard])).toBeNull();
    expect(await eventOf([heard, chunk])).toBe('receives a part of a snapshot');
  });
});

it.each([
  [[{ term: 1 }, { term: 1 }, { term: 2 }], 'reports a new term'],
  [[{ isLeader: false }, { isLeader: true }], 'becomes leader'],
  [[{ isLeader: true }, { isLeader: false }], 'reports a new role'],
  [[{ commitIndex: 1 }, { commitIndex: 2 }], null],
  [[null, null, { term: 1 }], 'responds again'],
  [[{ term: 1 }, null, { term: 1 }], null],
])('the statuses %j show the event %j', async (statuses, event) => {
  const remaining = [...statuses];
  const view = { hasStatus: true, status: async () => remaining.shift() ?? null };
  expect(await eventIn({ view }, {})).toBe(event);
});

it('a cluster without traces and statuses shows no event', async () => {
  expect(await eventIn({}, {})).toBeNull();
});
