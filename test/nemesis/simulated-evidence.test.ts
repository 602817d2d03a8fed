import { expect, it, vi } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import { seededRandom } from '../../src/base/random.ts';
import { createSimulation } from '../../src/controller/simulation.ts';
import { createNemesis, parseNemesis } from '../../src/nemesis/spec.ts';
import { specOf } from '../support/spec.ts';

const systemOptions = { heartbeat: '25ms', 'election-timeout': '60ms..120ms' };

/** Runs one fault. `overheadMs` is the virtual time for choosing, injecting and healing it. */
async function measure(text: string, durationMs: number) {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 3, systemOptions }, 4), { traced: false });
  const { clock, nodes } = cluster;
  await cluster.drive(cluster.start());
  await cluster.drive(cluster.view.awaitLeader(1000));
  const call = vi.spyOn(cluster, 'call');
  const nemesis = createNemesis(parseNemesis(text), { random: seededRandom(1), nodes });

  const run = async () => {
    await sleep(clock, 50);
    const startNs = clock.nowNs();
    const { fault } = await nemesis.choose(cluster);
    const injected = await fault.inject('fault');
    await sleep(clock, durationMs);
    const healed = await fault.heal('fault');
    const overheadMs = (clock.nowNs() - startNs) / 1e6 - durationMs;
    return { effective: injected.effective || healed.effective, overheadMs, requests: call.mock.calls.length };
  };
  return cluster.drive(run());
}

it.each([
  'partition',
  'kill',
  'power',
  'pause',
  'network:fault=delay',
  'disk:fault=bitflip',
  'clock:fault=drift',
  'clock:fault=jump',
])('a simulated %s shows its effect without time or requests', async (text) => {
  expect(await measure(text, 40)).toEqual({ effective: true, overheadMs: 0, requests: 0 });
});

it.each(['partition', 'network:fault=delay', 'disk:fault=eio', 'clock:fault=drift'])(
  'a simulated %s that touches nothing has no effect',
  async (text) => {
    expect(await measure(text, 0)).toMatchObject({ effective: false });
  },
);

it.each(['transfer:hops=1', 'membership:shape=remove:target=one'])('%s is as quick as the cluster', async (text) => {
  const { effective, overheadMs } = await measure(text, 0);
  expect(effective).toBe(true);
  expect(overheadMs).toBeLessThan(120);
});
