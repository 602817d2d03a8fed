import { expect, it } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import { createFailoverTest } from '../../src/controller/monitors/failover-monitor.ts';
import { createSimulation } from '../../src/controller/simulation.ts';
import { importedTraits } from '../../src/history/operation-traits.ts';
import { faultWindows } from '../../src/nemesis/fault-windows.ts';
import type { FaultDeps } from '../../src/nemesis/ports.ts';
import { scheduleNemesis } from '../../src/nemesis/rounds.ts';
import { createNemesis, parseNemesis } from '../../src/nemesis/spec.ts';
import { specOf } from '../support/spec.ts';

/**
 * The start and end of each fault in a run, in seconds. Clients are served again `servedAfterMs`
 * after the start of the first fault.
 */
async function faultTimes(servedAfterMs: number, partitionPeriod = '', killPeriod = '') {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 1), { traced: false });
  await cluster.drive(cluster.start());
  const { clock, nodes } = cluster;
  const beginNs = clock.nowNs();
  const trial = createFailoverTest(clock, 10_000, importedTraits);
  const faults: { [f: string]: number } = {};
  const record: FaultDeps['record'] = ({ type, f }) => {
    if (type === 'invoke') {
      faults[f] ??= (clock.nowNs() - beginNs) / 1e9;
    }
    if (type !== 'info' || f !== 'start-partition') {
      return;
    }
    // One client succeeds regularly. Another always fails, but only uses the node that the fault
    // hits.
    const request = (): void => {
      const isServed = clock.nowNs() - beginNs > servedAfterMs * 1e6;
      for (const [process, node] of ['n1', 'n2'].entries()) {
        trial.observe({ process, type: 'invoke', f: 'write', node });
        trial.observe({ process, type: isServed && node === 'n2' ? 'ok' : 'info', f: 'write', node });
      }
      if (!trial.isDone) {
        clock.setTimer(200, request);
      }
    };
    request();
  };
  const random = seededRandom(1);
  const nemeses = [
    `partition:nodes=n1:every=4:for=2${partitionPeriod}`,
    `kill:nodes=n2:every=4:for=2${killPeriod}`,
  ].map((spec) => createNemesis(parseNemesis(spec), { random, nodes }));
  const schedules = nemeses.map(({ schedule }) => schedule);
  const times = faultWindows(schedules, beginNs, beginNs + 30e9, true);
  const rounds = nemeses.map((nemesis, index) => {
    const time = { random, ...(times[index] ?? expect.unreachable()) };
    return scheduleNemesis(`${nemesis.name}-${index}`, nemesis, { cluster, record, failoverTest: trial }, time);
  });
  await cluster.drive(Promise.all(rounds.map((round) => round.run())));
  return faults;
}

it.each([
  ['for its normal duration if clients are served by then', 0, 3],
  ['until clients are served again', 9000, 9.3],
  ['until the failover timeout if clients are never served', 60_000, 16],
])('the first fault lasts %s, and no other starts before it is healed', async (_, servedAfterMs, endSeconds) => {
  const faults = await faultTimes(servedAfterMs);
  expect(faults['start-partition']).toBeCloseTo(1, 0);
  expect(Math.abs((faults['stop-partition'] ?? 0) - endSeconds)).toBeLessThan(0.6);
  expect(faults['start-kill']).toBeGreaterThan(faults['stop-partition'] ?? 0);
});

it.each([
  ['starts later', ':from=20'],
  ['waits for a failover', ''],
])('until= holds although the first nemesis %s', async (_, period) => {
  expect((await faultTimes(60_000, period, ':until=10'))['stop-kill']).toBeLessThan(10.5);
});

it('clients count as served only if every kind of operation has succeeded recently', async () => {
  let nowNs = 1;
  const trial = createFailoverTest(
    { nowNs: () => nowNs } as Parameters<typeof createFailoverTest>[0],
    1000,
    importedTraits,
  );
  const request = (process: number, f: string, type: 'ok' | 'fail' | 'info') => {
    trial.observe({ process, type: 'invoke', f, node: 'n2' });
    trial.observe({ process, type, f, node: 'n2' });
  };
  expect(trial.isServed(0, [])).toBe(false);
  request(1, 'read', 'ok');
  expect(trial.isServed(0, [])).toBe(true);
  expect(trial.isServed(0, ['n2'])).toBe(false);
  trial.observe({ process: 2, type: 'invoke', f: 'write', node: 'n2' });
  expect(trial.isServed(0, [])).toBe(false);
  trial.observe({ process: 2, type: 'ok', f: 'write', node: 'n2' });
  expect(trial.isServed(0, [])).toBe(true);
  nowNs += 3e9;
  expect(trial.isServed(0, [])).toBe(false);
});
