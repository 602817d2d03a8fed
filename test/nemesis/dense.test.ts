import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { FaultRecord } from '../../src/checker/verdict.ts';
import type { SimCluster } from '../../src/cluster/sim/sim-cluster.ts';
import { TriggerFeed } from '../../src/cluster/triggers.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import { prepareSystem } from '../../src/controller/spec/user-module.ts';
import { extractFaultPlan } from '../../src/nemesis/plan.ts';
import type { SystemDefinition } from '../../src/system/definition.ts';
import { denseTriggerKinds, type Trigger } from '../../src/system/observer.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

const systemOptions = { heartbeat: '20ms', 'election-timeout': '60ms..120ms', 'snapshot-every': '10' };

function denseSpec(names: readonly string[], request: TestRequest = { backend: 'sim', systemOptions }) {
  const nemeses = names.map((name) => `${name}:every=dense`);
  return specOf({ nodeCount: 3, rate: 30, timeLimitMs: 2000, nemeses, ...request }, 1);
}

function durationMs({ injectedTime, stopTime }: FaultRecord): number {
  return (stopTime! - injectedTime!) / 1e6;
}

it('injects many short faults that mostly leave a majority, some of them right after a step', {
  tags: 'integration',
}, async () => {
  const spec = {
    ...denseSpec(['partition:shape=isolate-one', 'kill', 'membership']),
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
  expect(denseTriggerKinds.filter((kind) => kind !== 'truncation' && !kinds.has(kind))).toEqual([]);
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

it('gives the same history when its faults are replayed as a plan', { tags: 'integration' }, async () => {
  // With `times=`, the run never settles. Only a script would also repeat that pause of the load.
  const spec = denseSpec(['partition', 'power', 'pause'].map((name) => `${name}:times=1000`));
  const original = await simulateRun(spec);
  const replayed = await simulateRun(spec, { scriptedFaults: extractFaultPlan(original.operations) });
  expect(replayed.operations).toEqual(original.operations);
});

it('honors for=, times=, from=, until= and nodes=', { tags: 'integration' }, async () => {
  const { results } = await simulateRun(denseSpec(['pause:for=20ms:nodes=n2:times=3', 'kill:from=1:until=1.5']));
  const pauses = results.faults.filter(({ nemesis }) => nemesis === 'pause');
  const kills = results.faults.filter(({ nemesis }) => nemesis === 'kill');

  expect(pauses.map(({ hit }) => hit)).toEqual([['n2'], ['n2'], ['n2']]);
  expect(Math.max(...pauses.map(durationMs))).toBe(20);
  expect(kills[0]?.startTime).toBeGreaterThanOrEqual(1e9);
  expect(Math.max(...kills.map(({ stopTime }) => stopTime!))).toBeLessThan(1.501e9);
});

it.each([
  ['docker', 'kill:every=dense', 'wrong-backend'],
  ['docker', 'power:call=tear', 'wrong-backend'],
  ['sim', 'partition:case=rival-logs:every=dense', 'bad-nemesis'],
  ['sim', 'kill:every=dense:at=1', 'bad-nemesis'],
  ['sim', 'kill:every=dense:for=0', 'bad-nemesis'],
  ['sim', 'kill:every=dense:from=2:until=1', 'bad-nemesis'],
] as const)('refuses --backend %s --nemesis %s', { tags: 'integration' }, (backend, nemesis, code) => {
  expect(() => specOf({ backend, nemeses: [nemesis] }, 1)).toThrow(expect.objectContaining({ code }));
});

it("sees the starts and syncs of a user's program, and tears its synchronous writes", {
  tags: 'integration',
}, async () => {
  const padding = '-'.repeat(600);
  const store: SystemDefinition = {
    name: 'store',
    program: join(import.meta.dirname, 'programs/sync-store.mjs'),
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
  const spec = denseSpec(['power:call=tear:for=20ms'], {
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
  expect(results.faults.at(-1)?.evidence.join()).toMatch(/tore [1-9]/);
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
