// @module-tag slow

import { expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import type { SimCluster } from '../../../src/cluster/sim/sim-cluster.ts';
import { createSimulation, simulateRun } from '../../../src/controller/simulation.ts';
import type { NemesisStep } from '../../../src/history/episode.ts';
import { getNemesisKind } from '../../../src/nemesis/spec.ts';
import type { Trigger } from '../../../src/system/observer.ts';
import { untilBroadcast } from '../../cluster/conformance-steps.ts';
import { specOf } from '../../support/spec.ts';
import { withOverrides } from '../with-overrides.ts';

const kinds = ['candidacy', 'snapshot', 'catch-up', 'start', 'config-change'] as const;

it.each(kinds)('faults that wait for a %s hit the node that has just reported it', async (kind) => {
  const cause = { 'catch-up': 'partition:shape=isolate-one', 'config-change': 'membership:shape=remove' }[
    kind as string
  ];
  const nemeses = ['kill:target=one', cause ?? 'power:target=leader'];
  const trigger = { kind, nth: 1, timeoutMs: 3500, delayMs: 0 };
  const steps = [500, 4500, 8500].flatMap((atMs): NemesisStep[] => [
    { atMs, forMs: 200, kind: 'nemesis', nemesis: 0, trigger, aim: { at: 'trigger', choice: 0 } },
    { atMs: atMs + 10, forMs: 2000, kind: 'nemesis', nemesis: 1 },
  ]);
  const systemOptions = { 'snapshot-every': '20' };
  const spec = specOf({ backend: 'sim', nodeCount: 3, nemeses, systemOptions, rate: 60, timeLimitMs: 13_000 }, 2);

  const lastTriggerNs = new Map<string, number>();
  const delaysMs: number[] = [];
  const prepare = (cluster: SimCluster): void => {
    const onTrigger = (each: Trigger) =>
      void (each.kind === kind && lastTriggerNs.set(each.node, cluster.clock.nowNs()));
    cluster.inspector.onTrigger(onTrigger);
    const kill = cluster.kill.bind(cluster);
    cluster.kill = (node) => {
      delaysMs.push((cluster.clock.nowNs() - lastTriggerNs.get(node)!) / 1e6);
      return kill(node);
    };
  };
  const { results } = await simulateRun({ ...spec, plannedEpisodes: [{ electionMs: 600, steps }] }, { prepare });
  expect(results.faults.filter(({ nemesis }) => nemesis === 'kill').length).toBeGreaterThan(1);
  expect(new Set(delaysMs)).toEqual(new Set([0]));
});

/** Causes a trigger of each kind. */
const causes: Readonly<Record<(typeof kinds)[number], (cluster: SimCluster) => Promise<unknown>>> = {
  // An election that succeeds may be over between two polls, so no majority is left.
  candidacy: async (cluster) => {
    const leader = (await cluster.view.leader()) ?? '';
    await cluster.kill(leader);
    await cluster.kill(leader === 'n1' ? 'n2' : 'n1');
  },
  snapshot: async (cluster) => {
    for (let message = 0; message < 40; message++) {
      await untilBroadcast(cluster, 'n1', `m${message}`);
    }
  },
  'catch-up': async (cluster) => {
    await cluster.kill('n3');
    for (let message = 0; message < 60; message++) {
      await untilBroadcast(cluster, 'n1', `m${message}`);
    }
    await cluster.restart('n3');
  },
  start: async (cluster) => {
    await cluster.kill('n2');
    await cluster.restart('n2');
  },
  'config-change': (cluster) =>
    getNemesisKind('membership')
      .createFault({ shape: 'offline', stages: [{ voters: ['n1', 'n2'], learners: [] }] }, cluster)
      .inject('members'),
};

it.each(kinds)('a %s is inferred from statuses if the cluster does not report it', async (kind) => {
  const options = specOf({ backend: 'sim', nodeCount: 3, systemOptions: { 'snapshot-every': '10' } }, 5);
  const cluster = createSimulation(options, { traced: false });
  const { view, groups } = withOverrides(cluster, { inspector: null });
  const reporters: string[] = [];
  const awaitReporter = async (durationMs: number): Promise<string | undefined> => {
    const endNs = cluster.clock.nowNs() + durationMs * 1e6;
    while (reporters.length === 0 && cluster.clock.nowNs() < endNs) {
      await sleep(cluster.clock, 20);
    }
    return reporters[0];
  };
  const run = async () => {
    await cluster.start();
    await untilBroadcast(cluster, 'n1', 'first');
    view.triggers.subscribe((trigger) => void (trigger.kind === kind && reporters.push(trigger.node)));
    const stopWatching = groups.watch(() => {});
    const idleResult = await awaitReporter(1000);
    await causes[kind](cluster);
    const detected = await awaitReporter(20_000);
    await stopWatching();
    return [idleResult, detected];
  };
  expect(await cluster.drive(run())).toEqual([undefined, expect.stringMatching(/^n[123]$/)]);
});
