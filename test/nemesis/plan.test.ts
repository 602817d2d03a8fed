import { expect, it } from 'vitest';
import { Sequencer } from '../../src/controller/sequencer.ts';
import { createSimulation, simulateRun } from '../../src/controller/simulation.ts';
import type { Operation } from '../../src/history/operation.ts';
import { extractFaultPlan, type PlannedFault, replayFaults } from '../../src/nemesis/plan.ts';
import type { FaultDeps } from '../../src/nemesis/ports.ts';
import { nodeNemesisKinds } from '../../src/nemesis/spec.ts';
import { scaled } from '../support/scale.ts';
import { specOf } from '../support/spec.ts';

const nemeses = nodeNemesisKinds.map(({ name }) => `${name}:every=8:for=3`);
const timeLimitMs = scaled(10_000, 30_000);

it('reads the faults with their targets and times from a history', { tags: 'integration' }, async () => {
  const options = specOf({ backend: 'sim', rate: 10, nemeses, timeLimitMs }, 5);
  const { operations, results } = await simulateRun(options);
  const plan = extractFaultPlan(operations);
  expect(plan.map(({ nemesis }) => nemesis)).toEqual(results.faults.map(({ nemesis }) => nemesis));
  expect(plan.map(({ startNs }) => startNs)).toEqual(results.faults.map(({ startTime }) => startTime));
  for (const { startNs, stopNs } of plan) {
    expect(stopNs).toBeGreaterThan(startNs);
  }
});

it('refuses a history without details of the faults', () => {
  const start: Operation = { index: 0, time: 1, type: 'invoke', process: 'nemesis', f: 'start-kill', value: {} };
  expect(() => extractFaultPlan([start])).toThrow('operation 0 is missing the fault');
});

it('replays the same faults on the same nodes at the same times', { tags: 'slow' }, async () => {
  const options = specOf({ backend: 'sim', nemeses, timeLimitMs }, 6);
  const plan = extractFaultPlan((await simulateRun(options)).operations);
  const cluster = createSimulation(options, { traced: false });
  const recorded: Operation[] = [];
  await cluster.drive(cluster.start());
  const originNs = cluster.clock.nowNs();
  const record: FaultDeps['record'] = (operation) => {
    const time = cluster.clock.nowNs() - originNs;
    recorded.push({ index: recorded.length, time, process: 'nemesis', ...operation });
  };
  const sequencer = new Sequencer(cluster);
  await cluster.drive(
    replayFaults(plan, { cluster, record }, (atNs, _, act) => sequencer.at(originNs + atNs, 0, act)).run(),
  );
  const replayed = extractFaultPlan(recorded);
  const identity = ({ name, nemesis, target }: PlannedFault) => ({ name, nemesis, target });
  expect(replayed.map(identity)).toEqual(plan.map(identity));
  expect(replayed.map(({ startNs }) => startNs)).toEqual(plan.map(({ startNs }) => startNs));
});
