// @module-tag integration

import { expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import type { SimCluster } from '../../src/cluster/sim/sim-cluster.ts';
import { createSimulation } from '../../src/controller/simulation.ts';
import type { FaultDeps } from '../../src/nemesis/ports.ts';
import { getNemesisKind } from '../../src/nemesis/spec.ts';
import { Waits } from '../../src/nemesis/waits.ts';
import { type Trigger, type TriggerKind, triggerKinds } from '../../src/system/observer.ts';
import { callNode, untilBroadcast } from '../cluster/conformance-steps.ts';
import { specOf } from '../support/spec.ts';
import { runNemeses } from './run-nemeses.ts';
import { withOverrides } from './with-overrides.ts';

it.each(triggerKinds)('faults with every=%s hit the node that has just taken such a step', async (kind) => {
  const cluster = createSimulation(
    specOf({ backend: 'sim', nodeCount: 3, systemOptions: { 'snapshot-every': '20' } }, 2),
    {
      traced: false,
    },
  );
  const { clock } = cluster;
  const triggers: (Trigger & { readonly atNs: number })[] = [];
  const faults: { readonly node: string; readonly atNs: number }[] = [];
  cluster.inspector.onTrigger((trigger) => void triggers.push({ ...trigger, atNs: clock.nowNs() }));
  const record: FaultDeps['record'] = ({ type, f, value }) => {
    const { hit: [node = ''] = [] } = value as { readonly hit?: readonly string[] };
    if (type === 'invoke' && f === 'start-kill') {
      faults.push({ node, atNs: clock.nowNs() });
    }
  };
  const runNemesis = (spec: string) => runNemeses([spec], { cluster, record }, 12_000);
  const run = async () => {
    await cluster.start();
    await untilBroadcast(cluster, 'n1', 'first');
    let isDone = false;
    const load = async () => {
      for (let message = 0; !isDone; message++) {
        await callNode(
          cluster,
          'n1',
          { method: 'POST', path: '/broadcast', body: { message: `m${message}` } },
          500,
        ).catch(() => null);
        await sleep(clock, 10);
      }
    };
    const loaded = load();
    const isolate = 'partition:shape=isolate-one:every=2.5:for=2';
    const causes = kind === 'catch-up' ? [isolate] : ['membership:every=2:for=1', 'power:target=one:every=2:for=0.5'];
    await Promise.all([`kill:target=one:every=${kind}:for=0.2`, ...causes].map(runNemesis));
    isDone = true;
    await loaded;
  };
  await cluster.drive(run());
  expect(faults.length).toBeGreaterThan(2);
  // The first fault does not wait for long, because others may depend on it.
  for (const { node, atNs } of faults.slice(1)) {
    const before = triggers
      .filter((trigger) => trigger.kind === kind && trigger.node === node && trigger.atNs <= atNs)
      .at(-1);
    expect((atNs - (before?.atNs ?? 0)) / 1e6).toBeLessThan(25);
  }
});

/** Causes a trigger of each kind. */
const causes: Readonly<Record<TriggerKind, (cluster: SimCluster) => Promise<unknown>>> = {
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

it.each(triggerKinds)('a %s step is detected by polling if the cluster does not report steps', async (kind) => {
  const options = specOf({ backend: 'sim', nodeCount: 3, systemOptions: { 'snapshot-every': '10' } }, 5);
  const cluster = createSimulation(options, { traced: false });
  const wait = new Waits(withOverrides(cluster, { inspector: null }), Infinity);
  const run = async () => {
    await cluster.start();
    await untilBroadcast(cluster, 'n1', 'first');
    const idleResult = await wait.forTrigger(kind, 500);
    const detected = wait.forTrigger(kind, 20_000);
    await sleep(cluster.clock, 50);
    await causes[kind](cluster);
    return [idleResult, await detected];
  };
  expect(await cluster.drive(run())).toEqual([null, expect.stringMatching(/^n[123]$/)]);
});
