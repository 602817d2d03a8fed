import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { FaultRecord } from '../../../src/checker/verdict.ts';
import type { SimCluster } from '../../../src/cluster/sim/sim-cluster.ts';
import { TriggerFeed } from '../../../src/cluster/triggers.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { withPlayedEpisodes } from '../../../src/controller/spec/run-spec.ts';
import { prepareSystem } from '../../../src/controller/spec/user-module.ts';
import { triggerKinds } from '../../../src/history/episode.ts';
import { overlap } from '../../../src/nemesis/sources/overlap.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import type { Trigger } from '../../../src/system/observer.ts';
import { specOf, type TestRequest } from '../../support/spec.ts';
import { drain, type Setting } from './drain.ts';
import { overlapSpecOf } from './overlap-spec.ts';

const systemOptions = { heartbeat: '20ms', 'election-timeout': '60ms..120ms', 'snapshot-every': '10' };

function lightSpec(nemeses: readonly string[], request: TestRequest = { backend: 'sim', systemOptions }) {
  return overlapSpecOf({ nodeCount: 3, rate: 30, timeLimitMs: 2000, nemeses, ...request });
}

function durationMs({ injectedTime, stopTime }: FaultRecord): number {
  return (stopTime! - injectedTime!) / 1e6;
}

describe('the episodes', () => {
  const timeLimitMs = 10_000;
  /** Returns the faults of several runs. An election timeout is 100 to 200 ms. */
  const faultsOf = (...nemeses: string[]) =>
    [1, 2, 3]
      .flatMap((seed) => drain(overlap, { nemeses, timeLimitMs, seed }))
      .flatMap(({ steps }) => steps.filter((step) => step.kind === 'nemesis'));

  it('have faults in the order of time, and only the last one lasts until the time limit', () => {
    const episodes = drain(overlap, { nemeses: ['kill', 'transfer'], timeLimitMs });
    const ends = episodes.map(({ steps }) => steps.at(-1)?.wait?.for);
    expect(ends.indexOf('end')).toBe(episodes.length - 1);
    expect(episodes.length).toBeGreaterThan(1);
    for (const { steps } of episodes) {
      const times = steps.flatMap((step) => ('atMs' in step ? step.atMs : []));
      expect(times).toEqual(times.toSorted((a, b) => a - b));
    }
  });

  it('are a single one if no status shows when the cluster has settled', () => {
    expect(drain(overlap, { nemeses: ['kill'], timeLimitMs, hasStatus: false })).toHaveLength(1);
  });

  it('let only outages overlap, and most of them must leave a quorum', () => {
    const outages = faultsOf('kill');
    const share = outages.filter(({ quorum }) => quorum === 'required').length / outages.length;
    expect(outages.every(({ mayOverlap }) => mayOverlap)).toBe(true);
    expect(share).toBeGreaterThan(0.5);
    expect(share).toBeLessThan(1);
    expect(faultsOf('transfer', 'network').filter(({ mayOverlap, quorum }) => mayOverlap || quorum)).toEqual([]);
  });

  it('strike at the repair of a log even if that leaves no quorum', () => {
    const atRepair = faultsOf('kill').filter(({ trigger }) => trigger?.kind === 'truncation');
    expect(new Set(atRepair.map(({ quorum }) => quorum))).toEqual(new Set([undefined]));
  });

  it('have no fault that is longer than its for=', () => {
    expect(Math.max(...faultsOf('pause:for=20ms').map(({ forMs }) => forMs!))).toBe(20);
  });

  it.each([
    ['a measured failover', [400], 800],
    ['at least 50 ms', [10], 100],
    ['at most a tenth of the remaining time', [5000], 1800],
  ])('are scaled to %s, if the system states no election timeout', (_, failoversMs, electionMs) => {
    const setting: Setting = { nemeses: ['kill'], timeLimitMs, electionTimeoutMs: undefined };
    expect(drain(overlap, { ...setting, resultOf: () => ({ failoversMs }) })[1]?.electionMs).toBe(electionMs);
  });
});

it('injects many short faults that mostly leave a majority, some of them right after a step', {
  tags: 'integration',
}, async () => {
  const spec = {
    ...lightSpec(['partition:shape=isolate-one', 'kill', 'membership']),
    timeLimitMs: 6000,
    concurrency: 30,
  };
  const kinds = new Set<string>();
  const lastTriggerNs = new Map<string, number>();
  const killDelaysMs: number[] = [];
  const prepare = (cluster: SimCluster): void => {
    cluster.inspector.onTrigger(({ kind, node }) => {
      kinds.add(kind);
      lastTriggerNs.set(node, cluster.clock.nowNs());
    });
    const kill = cluster.kill.bind(cluster);
    cluster.kill = (node) => {
      killDelaysMs.push((cluster.clock.nowNs() - lastTriggerNs.get(node)!) / 1e6);
      return kill(node);
    };
  };

  const { results } = await simulateRun(spec, { prepare });

  const faults = results.faults.filter(({ nemesis }) => nemesis !== 'membership');
  const hitAt = (timeNs: number) =>
    new Set(
      faults.filter(({ startTime, stopTime }) => startTime <= timeNs && timeNs < stopTime!).flatMap(({ hit }) => hit),
    );
  const outages = faults.filter(({ startTime }) => hitAt(startTime).size > 1);
  expect(results.valid).toBe(true);
  // Truncations are too rare to count on here.
  expect(triggerKinds.filter((kind) => kind !== 'truncation' && !kinds.has(kind))).toEqual([]);
  expect(faults.length).toBeGreaterThan(25);
  expect(Math.min(...faults.map(durationMs))).toBeLessThan(10);
  expect(Math.max(...faults.map(durationMs))).toBeLessThan(8 * 60);
  expect(outages.length).toBeGreaterThan(0);
  expect(outages.length).toBeLessThan(faults.length / 2);
  expect(killDelaysMs.filter((delayMs) => delayMs < 1).length).toBeGreaterThan(2);
});

it('sees the truncation of the log of a deposed leader', { tags: 'integration' }, async () => {
  const nemeses = ['partition:shape=isolate-leader:at=0.1:for=1.5'];
  const spec = specOf({ backend: 'sim', nodeCount: 3, rate: 40, timeLimitMs: 2000, nemeses }, 1);
  const triggers: Trigger[] = [];

  const { results } = await simulateRun(spec, {
    prepare: (cluster) => cluster.inspector.onTrigger((trigger) => triggers.push(trigger)),
  });

  expect(triggers.find(({ kind }) => kind === 'truncation')).toMatchObject({ node: results.faults[0]!.leader });
});

it('gives the same history when its episodes are played again', { tags: 'integration' }, async () => {
  const spec = lightSpec(['partition', 'power', 'pause']);
  const original = await simulateRun(spec);
  const replayed = await simulateRun(withPlayedEpisodes(spec, original.operations));
  expect(original.results.faults.length).toBeGreaterThan(5);
  expect(replayed.operations).toEqual(original.operations);
});

it('honors for= and nodes=', { tags: 'integration' }, async () => {
  const { faults } = (await simulateRun(lightSpec(['pause:for=20ms:nodes=n2']))).results;
  expect(new Set(faults.flatMap(({ hit }) => hit))).toEqual(new Set(['n2']));
  expect(Math.max(...faults.map(durationMs))).toBe(20);
});

it.each([
  [{ backend: 'docker', scenario: 'overlap' }, 'it needs --backend sim'],
  [{ backend: 'docker', nemeses: ['power:call=tear'] }, '--backend sim'],
  [{ backend: 'sim', scenario: 'overlap', nemeses: ['partition:case=rival-logs'] }, 'to the scenario hard-cases'],
  [{ backend: 'sim', scenario: 'overlap', nemeses: ['kill:at=1'] }, 'to the scenario timed'],
] as const)('refuses %j', (request, message) => expect(() => specOf(request, 1)).toThrow(message));

it("sees the starts and syncs of a user's program, and tears its synchronous writes", {
  tags: 'integration',
}, async () => {
  const padding = '-'.repeat(600);
  const store: SystemDefinition = {
    name: 'store',
    program: join(import.meta.dirname, '../programs/sync-store.mjs'),
    port: 80,
    nodes: 1,
    environment: () => ({ SAVE: 'by-rename' }),
    clients: {
      requests: (node) => ({
        request: (key) => node.post(`/${key}${padding}`, {}),
        effects: async () => (await node.get<string[]>('/')).map((key) => key.slice(0, -padding.length)),
      }),
    },
  };
  const system = await prepareSystem(store, store.name, null);
  const spec = lightSpec(['power:call=tear:for=20ms'], {
    backend: 'sim',
    system,
    nodeCount: 1,
    rate: 5,
    timeLimitMs: 30_000,
  });
  const kinds = new Set<string>();
  const prepare = (cluster: SimCluster) => void cluster.inspector.onTrigger(({ kind }) => void kinds.add(kind));

  const { results } = await simulateRun(spec, { system: system.definition, prepare });

  expect(results.valid).toBe(true);
  expect(kinds).toEqual(new Set(['start', 'sync']));
  expect(results.faults.flatMap(({ evidence }) => evidence).join()).toMatch(/n1 lost parts of 1 write to \/data\/keys/);
});

it('infers steps and the leader from statuses, if no observer reports them', () => {
  const feed = new TriggerFeed(null);
  const triggers: Trigger[] = [];
  feed.subscribe((trigger) => void triggers.push(trigger));

  feed.observe('n1', { isLeader: true, lastIndex: 7 });
  feed.observe('n2', { isLeader: false, lastIndex: 5 });
  feed.observe('n2', { isLeader: true, lastIndex: 6 });
  feed.observe('n1', { isLeader: true, lastIndex: 7 });
  expect(feed.leader()).toBe('n2');

  feed.observe('n1', { isLeader: false, lastIndex: 6 });
  feed.observe('n2', null);
  expect(feed.leader()).toBeNull();
  expect(triggers.map(({ kind, node }) => `${node} ${kind}`)).toEqual(['n2 elected', 'n2 append', 'n1 truncation']);
});
