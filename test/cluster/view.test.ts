import { describe, expect, it, vi } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import type { Cluster } from '../../src/cluster/cluster.ts';
import { Groups } from '../../src/cluster/groups.ts';
import { TriggerFeed } from '../../src/cluster/triggers.ts';
import type { ClusterView } from '../../src/cluster/view.ts';
import { virtualClock } from '../../src/simulator/world/clock.ts';

/**
 * Looks up the leader once a second with a 300 ms timeout. The only node is the leader, and
 * `delaysMs` lists its response latencies.
 */
async function leadersFound(delaysMs: readonly number[]) {
  const clock = virtualClock();
  const found: (string | null)[] = [];
  const status = () => sleep(clock, delaysMs[found.length] ?? 0).then(() => ({ isLeader: true }));
  const cluster = {
    clock,
    backend: 'docker',
    nodes: ['n1'],
    inspector: null,
    system: { status },
  } as unknown as Cluster;
  const view = new Groups(cluster, cluster.nodes).focused;
  for (const _ of delaysMs) {
    found.push(await clock.drive(view.leader('brief')));
    await clock.drive(sleep(clock, 700));
  }
  return found;
}

it("a node's incarnation changes after a silence or a start, and is unknown during a start", async () => {
  const clock = virtualClock();
  const script = ['responds', 'responds', 'silent', 'responds', 'starts', 'responds'];
  let starts = 1;
  const status = async () => {
    const behaviour = script.shift() ?? 'silent';
    starts += behaviour === 'starts' ? 1 : 0;
    return behaviour === 'silent' ? Promise.reject(new Error('refused')) : { isLeader: false };
  };
  const cluster = { clock, backend: 'docker', inspector: null, system: { status }, startCount: () => starts };
  const incarnations: (string | null)[] = [];
  const stop = new Groups(cluster as unknown as Cluster, ['n1']).watch((poll) => {
    if (poll.report !== null) {
      incarnations.push(poll.incarnation);
    }
  });
  await clock.drive(sleep(clock, 5000).then(stop));
  expect(incarnations).toEqual(['1 0', '1 0', '1 1', null, '2 1']);
});

it('in rounds, nodes are polled together although their latencies differ', async () => {
  const clock = virtualClock();
  const status = ({ name }: { name: string }) => sleep(clock, name === 'n1' ? 1 : 30).then(() => ({ isLeader: false }));
  const cluster = { clock, backend: 'docker', inspector: null, system: { status }, startCount: () => 1 };
  const view = new Groups(cluster as unknown as Cluster, ['n1', 'n2']);
  const timesMs: number[] = [];
  const stop = view.watch(({ sentNs }) => timesMs.push(sentNs / 1e6), 250);
  await clock.drive(sleep(clock, 700).then(stop));
  expect(timesMs).toEqual([0, 0, 250, 250, 500, 500]);
});

it.each([
  ['normal', 200],
  ['long', 2000],
] as const)('in a quick cluster, a %s caller waits %i ms for a silent node', async (timeout, waitMs) => {
  const clock = virtualClock();
  const system = { status: () => sleep(clock, never) };
  const cluster = { clock, backend: 'docker', inspector: null, system, timeScale: 0.2 } as unknown as Cluster;
  expect(await clock.drive(new Groups(cluster, ['n1']).focused.status('n1', timeout))).toBeNull();
  expect(clock.nowNs()).toBe(waitMs * 1e6);
});

const never = 1e6;

describe('a simulated node that has just responded', () => {
  /** Resolves to whether `ask` sends the node a request after `change`. */
  async function isAskedAgain(change: (node: Node) => unknown, { ask = peek, hasTrace = true } = {}) {
    const clock = virtualClock();
    const listeners: ((line: string) => void)[] = [];
    const node: Node = {
      starts: 1,
      trace: (event) => listeners.map((listener) => listener(JSON.stringify({ time: 0, event }))),
      wait: (durationMs) => clock.drive(sleep(clock, durationMs)),
    };
    const status = vi.fn(() => sleep(clock, 1).then(() => ({ isLeader: false })));
    const cluster = {
      clock,
      backend: 'sim',
      timeScale: 1,
      system: { status },
      inspector: { onTraceLine: (_: string, listener: (line: string) => void) => listeners.push(listener) },
      startCount: () => node.starts,
      observe: async () => ({ state: 'running' }),
    };
    const view = new Groups(cluster as unknown as Cluster, ['n1']).focused;

    await clock.drive(view.status('n1'));
    node.trace(hasTrace ? 'role' : 'send');
    await clock.drive(view.status('n1'));
    await change(node);
    await clock.drive(ask(view));
    return status.mock.calls.length > 2;
  }

  interface Node {
    starts: number;
    trace(event: string): unknown;
    wait(durationMs: number): Promise<void>;
  }
  const peek = (view: ClusterView): Promise<unknown> => view.peek('n1');

  it.each<[string, boolean, (node: Node) => unknown]>([
    ['receives a message', false, (node) => node.trace('receive')],
    ['idles for 400 ms', false, (node) => node.wait(400)],
    ['idles for 500 ms', true, (node) => node.wait(500)],
    ['commits', true, (node) => node.trace('commit')],
    ['restarts', true, (node) => node.starts++],
  ])('and then %s is asked again: %s', async (_, expected, change) => {
    expect(await isAskedAgain(change)).toBe(expected);
  });

  it('is asked again if its trace shows no state, or the caller needs a response', async () => {
    expect(await isAskedAgain(() => {}, { hasTrace: false })).toBe(true);
    expect(await isAskedAgain(() => {}, { ask: (view) => view.status('n1') })).toBe(true);
  });
});

it("a node's first status is no trigger", () => {
  const feed = new TriggerFeed(null);
  const kinds: string[] = [];
  feed.subscribe(({ kind }) => kinds.push(kind));
  feed.observe('n1', { isLeader: false, snapshotIndex: 50, commitIndex: 0 });
  expect(kinds).toEqual([]);
  feed.observe('n1', { isLeader: false, snapshotIndex: 90, commitIndex: 0 });
  expect(kinds).toContain('catch-up');
});

it('finds a leader whose responses are slow, until they stop', async () => {
  expect(await leadersFound([800, 800, never, never, never, never])).toEqual([null, 'n1', 'n1', 'n1', 'n1', null]);
});

it('does not report a normally fast node as leader once it stops responding', async () => {
  expect(await leadersFound([10, never])).toEqual(['n1', null]);
});
