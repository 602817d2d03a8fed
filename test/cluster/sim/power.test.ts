// @module-tag integration

import { expect, it, type TestOptions } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import { createSimulation } from '../../../src/controller/simulation.ts';
import { specOf } from '../../support/spec.ts';
import { callNode, untilBroadcast, untilDelivered, untilResponds } from '../conformance-steps.ts';

function testPowerLoss(cases: readonly string[], options: TestOptions = {}): void {
  it.each(cases)('loses the unsynced writes of a node that is %s', options, async (state) => {
    let lost = 0;
    for (let seed = 1; seed <= 12; seed++) {
      const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, seed), { traced: false });
      const { power, disks } = cluster;
      const scenario = async (): Promise<void> => {
        await cluster.start();
        await untilBroadcast(cluster, 'n1', 'acknowledged');
        const extra = { kind: 'constant', ns: 10e9 } as const;
        await disks.impair('slow', 'n1', { kind: 'slow', operations: ['fdatasync'], extra });
        const request = { method: 'POST', path: '/broadcast', body: { message: 'not synced on n1' } } as const;
        await callNode(cluster, 'n2', request, 2000);
        await sleep(cluster.clock, 100);
        expect(await power.takeDiscarded('n1')).toEqual([]);
        if (state === 'killed') {
          await cluster.kill('n1');
        }
        if (state === 'paused') {
          await cluster.pause('n1', 'signal');
        }
        await power.cut('n1');
        lost += (await power.takeDiscarded('n1')).length;
        await power.cut('n1');
        expect(await power.takeDiscarded('n1')).toEqual([]);
        await disks.heal('slow');
        await cluster.restart('n1');
        await untilResponds(cluster, 'n1');
        await untilDelivered(cluster, 'n1', ['acknowledged', 'not synced on n1']);
      };
      await cluster.drive(scenario());
    }
    expect(lost).toBeGreaterThan(0);
  });
}

testPowerLoss(['running']);
testPowerLoss(['killed', 'paused'], { tags: 'slow' });
