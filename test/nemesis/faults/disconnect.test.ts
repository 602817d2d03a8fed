import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { sleep, toPromise } from '../../../src/base/ports/clock.ts';
import type { ApiResponse } from '../../../src/base/ports/network.ts';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { createSimulation, simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { getNemesisKind } from '../../../src/nemesis/spec.ts';
import { codeOf, untilBroadcast, untilDelivered } from '../../cluster/conformance-steps.ts';
import { specOf } from '../../support/spec.ts';

const load = (name: string) => loadSystem(join(import.meta.dirname, `../../verdicts/accuracy/systems/${name}.mjs`));
const disconnected = await load('disconnected');

const faultOn = (cluster: Cluster, drop: string) =>
  getNemesisKind('disconnect').createFault({ nodes: ['n1'], drop }, cluster);

describe.each([
  ['requests', 'timeout'],
  ['responses', 'connection-lost'],
])('drop=%s', (drop, code) => {
  it(`fails a client's request with ${code}, which leaves its outcome unknown`, async () => {
    const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 1), { traced: false });
    const broadcast = (node: string) => {
      const request = { method: 'POST', path: '/broadcast', body: { message: `via ${node}` } };
      return toPromise<ApiResponse>(cluster.clock, (done) =>
        cluster.call(node, request, 2000, done, { isClient: true }),
      );
    };
    const scenario = async () => {
      await cluster.start();
      await untilBroadcast(cluster, 'n2', 'first');
      const { inject, heal } = faultOn(cluster, drop);
      await inject('fault');
      expect([await codeOf(broadcast('n1')), await codeOf(broadcast('n2'))]).toEqual([code, 'no error']);
      await untilDelivered(cluster, 'n1', drop === 'responses' ? ['via n1', 'via n2'] : ['via n2']);
      expect(await heal('fault')).toMatchObject({ effective: true });
      expect(await codeOf(broadcast('n1'))).toBe('no error');
    };
    await cluster.drive(scenario());
  });

  it('neither stops nor counts the status requests to a program', { tags: 'integration' }, async () => {
    const spec = specOf({ backend: 'sim', system: disconnected }, 1);
    const cluster = createSimulation(spec, { system: disconnected.definition, traced: false });
    const scenario = async () => {
      await cluster.start();
      await sleep(cluster.clock, 100);
      const { inject, heal } = faultOn(cluster, drop);
      await inject('fault');
      expect(await cluster.view.status('n1', 'long')).toMatchObject({ node: 'n1' });
      expect(await heal('fault')).toMatchObject({ effective: false, unnoticed: true });
      await cluster.stop();
    };
    await cluster.drive(scenario());
  });
});

it('does not blame a system whose clients cannot reach its leader', { tags: 'integration' }, async () => {
  const nemeses = ['disconnect:target=leader:drop=requests:at=1:for=7'];
  const request = { system: disconnected, nemeses, timeLimitMs: 9000, rate: 8 };
  const { results } = await simulateRun(specOf({ backend: 'sim', ...request }, 1), { system: disconnected.definition });
  const [outage] = results.outages;
  expect([results.valid, results.faults[0]?.effective]).toEqual([true, true]);
  expect(outage!.toNs - outage!.fromNs).toBeGreaterThan(6e9);
});

it('refuses a machine that has no clients', async () => {
  const request = {
    backend: 'sim',
    system: await load('coordinated'),
    nemeses: ['disconnect:nodes=quorum-1'],
  } as const;
  expect(() => specOf(request, 1)).toThrow('needs nodes that serve clients');
});
