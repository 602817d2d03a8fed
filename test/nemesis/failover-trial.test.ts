import { expect, it } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import { failoverTrial } from '../../src/controller/failover-trial.ts';
import { createSimulation } from '../../src/controller/simulation.ts';
import { type FaultPorts, nemesisRounds, workingTimes } from '../../src/nemesis/rounds.ts';
import { createNemesis, parseNemesis } from '../../src/nemesis/spec.ts';
import { specOf } from '../support/spec.ts';

/** The start and end of each fault in a run, in seconds. Clients are served again `servedAfterMs` after the start of the first fault. */
async function faultsOf(servedAfterMs: number) {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 1), { traced: false });
  await cluster.drive(cluster.start());
  const { clock, nodes } = cluster;
  const beginNs = clock.nowNs();
  const trial = failoverTrial(clock, 10_000);
  const faults: { [f: string]: number } = {};
  const record: FaultPorts['record'] = ({ type, f }) => {
    if (type === 'invoke') faults[f] ??= (clock.nowNs() - beginNs) / 1e9;
    if (type !== 'info' || f !== 'start-partition') return;
    // One client succeeds regularly. Another always fails, but only uses the node that the fault hits.
    const ask = (): void => {
      const isServed = clock.nowNs() - beginNs > servedAfterMs * 1e6;
      for (const [process, node] of ['n1', 'n2'].entries()) {
        trial.take({ process, type: 'invoke', f: 'write', node });
        trial.take({ process, type: isServed && node === 'n2' ? 'ok' : 'info', f: 'write', node });
      }
      if (!trial.isOver) clock.setTimer(200, ask);
    };
    ask();
  };
  const random = seededRandom(1);
  const nemeses = ['partition:nodes=n1:every=4:for=2', 'kill:nodes=n2:every=4:for=2'].map((spec) =>
    createNemesis(parseNemesis(spec), { random, nodes }),
  );
  const schedules = nemeses.map(({ schedule }) => schedule);
  const times = workingTimes(schedules, beginNs, beginNs + 30e9, true);
  const rounds = nemeses.map((nemesis, place) => {
    const time = { random, ...(times[place] ?? expect.unreachable()) };
    return nemesisRounds(`${nemesis.name}-${place}`, nemesis, { cluster, record, trial }, time);
  });
  await cluster.drive(Promise.all(rounds.map((each) => each.run())));
  return faults;
}

it.each([
  ['as usual, if clients are served by then', 0, 3],
  ['until clients are served again', 9000, 9.3],
  ['for longer than the system may take, if they never are', 60_000, 16],
])('the first fault lasts %s, and no other begins before its end', async (_, servedAfterMs, endSeconds) => {
  const faults = await faultsOf(servedAfterMs);
  expect(faults['start-partition']).toBeCloseTo(1, 0);
  expect(Math.abs((faults['stop-partition'] ?? 0) - endSeconds)).toBeLessThan(0.6);
  expect(faults['start-kill']).toBeGreaterThan(faults['stop-partition'] ?? 0);
});

it('clients count as served only if every kind of operation has succeeded recently', async () => {
  let nowNs = 1;
  const trial = failoverTrial({ nowNs: () => nowNs } as Parameters<typeof failoverTrial>[0], 1000);
  const ask = (process: number, f: string, type: 'ok' | 'fail' | 'info') => {
    trial.take({ process, type: 'invoke', f, node: 'n2' });
    trial.take({ process, type, f, node: 'n2' });
  };
  expect(trial.isServed(0, [])).toBe(false);
  ask(1, 'read', 'ok');
  expect(trial.isServed(0, [])).toBe(true);
  expect(trial.isServed(0, ['n2'])).toBe(false);
  trial.take({ process: 2, type: 'invoke', f: 'write', node: 'n2' });
  expect(trial.isServed(0, [])).toBe(false);
  trial.take({ process: 2, type: 'ok', f: 'write', node: 'n2' });
  expect(trial.isServed(0, [])).toBe(true);
  nowNs += 3e9;
  expect(trial.isServed(0, [])).toBe(false);
});
