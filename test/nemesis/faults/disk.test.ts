import { expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import type { DiskFaults } from '../../../src/cluster/cluster.ts';
import { createSimulation } from '../../../src/controller/simulation.ts';
import type { Evidence } from '../../../src/nemesis/nemesis.ts';
import { getNemesisKind } from '../../../src/nemesis/spec.ts';
import { untilBroadcast } from '../../cluster/conformance-steps.ts';
import { specOf } from '../../support/spec.ts';
import { withOverrides } from '../with-overrides.ts';

/** Injects a disk fault on n1 and returns the evidence at its end. */
async function healEvidence(
  fault: string,
  disks: (real: DiskFaults) => DiskFaults = (real) => real,
): Promise<Evidence> {
  const simulation = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 4), { traced: false });
  const cluster = withOverrides(simulation, { disks: disks(simulation.disks) });
  const { inject, heal } = getNemesisKind('disk').createFault({ nodes: ['n1'], fault, delayMs: 50 }, cluster);
  const scenario = async (): Promise<Evidence> => {
    await simulation.start();
    await untilBroadcast(simulation, 'n2', 'before');
    expect(await inject('fault')).toMatchObject({ effective: false });
    await untilBroadcast(simulation, 'n2', 'during');
    await sleep(simulation.clock, 3000);
    for (const message of ['a', 'b', 'c', 'd', 'e', 'f']) {
      await untilBroadcast(simulation, 'n2', message);
    }
    await sleep(simulation.clock, 3000);
    return heal('fault');
  };
  return simulation.drive(scenario());
}

it.each([
  ['slow', /ms for each sync \(mean of [1-9]/],
  ['full', /last output: .*ENOSPC/],
  ['eio', /last output: .*EIO/],
] as const)('the disk fault %s is detected from its effect on the node', async (fault, pattern) => {
  const { effective, evidence } = await healEvidence(fault);
  expect([effective, evidence.join()]).toEqual([true, expect.stringMatching(pattern)]);
});

it.each(['slow', 'full', 'eio'])('a healthy disk is not reported as %s', async (fault) => {
  const noop = (real: DiskFaults): DiskFaults => ({ ...real, impair: async () => {}, heal: async () => {} });
  expect(await healEvidence(fault, noop)).toMatchObject({ effective: false });
});

it('counts a refused call that began before the fault', async () => {
  const noNewCalls = (real: DiskFaults): DiskFaults => ({
    ...real,
    counters: async (node) => ({ ...(await real.counters(node)), operations: 0 }),
  });
  const { evidence } = await healEvidence('full', noNewCalls);
  expect(evidence.join()).toMatch(/refused ([1-9]\d*) of \1 calls/);
});
