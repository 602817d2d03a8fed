import { expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import { createSimulation } from '../../src/controller/simulation.ts';
import { getNemesisKind } from '../../src/nemesis/spec.ts';
import { raft } from '../../src/node/raft.ts';
import type { SystemDefinition } from '../../src/system/definition.ts';
import { untilBroadcast } from '../cluster/conformance-steps.ts';
import { specOf } from '../support/spec.ts';
import { withOverrides } from './with-overrides.ts';

const { status, actions, survives: _survives, scenarios: _scenarios, ...minimalSystem } = raft;

/** The built-in nodes, described as a system with fewer features, and probed as in Docker. */
async function startCluster(system: SystemDefinition) {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 4), { traced: false });
  await cluster.drive(cluster.start());
  await cluster.drive(untilBroadcast(cluster, 'n1', 'before'));
  return { cluster, other: withOverrides(cluster, { system, backend: 'docker' }) };
}

it.each([
  ['kill', { nodes: ['n2'], signal: 'kill' }],
  ['pause', { nodes: ['n2'], method: 'signal' }],
  ['partition', { shape: 'isolate-one', groups: [['n2'], ['n1', 'n3']] }],
])('%s works on a system without a status function', async (nemesis, target) => {
  const { cluster, other } = await startCluster(minimalSystem);
  const { inject, heal } = getNemesisKind(nemesis).createFault(target, other);
  const injected = await cluster.drive(inject('fault'));
  await cluster.drive(sleep(cluster.clock, 100));
  const healed = await cluster.drive(heal('fault'));
  expect(injected.effective || healed.effective).toBe(true);
  expect([...injected.evidence, ...healed.evidence].join()).not.toMatch(/respond|undefined/);
});

it.each([
  ['kill', { nodes: ['n3'], signal: 'kill' }, false],
  ['kill', { nodes: ['n2'], signal: 'kill' }, true],
  ['partition', { shape: 'isolate-one', groups: [['n3'], ['n1', 'n2', 'n4']] }, false],
  ['partition', { shape: 'isolate-one', groups: [['n2'], ['n1', 'n3', 'n4']] }, true],
  ['partition', { shape: 'bridge', groups: [['n3'], ['n2'], ['n1', 'n4']] }, false],
])('%s of %j, while the others depend on n3, leaves a majority: %s', (nemesis, target, leavesQuorum) => {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 4 }, 4), { traced: false });
  const other = withOverrides(cluster, { system: { ...minimalSystem, dependencies: ['n3'] } });
  expect(getNemesisKind(nemesis).createFault(target, other).leavesQuorum).toBe(leavesQuorum);
});

it('a transfer is detected even if nodes only report whether they are leader', async () => {
  const { cluster, other } = await startCluster({
    ...raft,
    status: async (node, plan) => ({ isLeader: (await status?.(node, plan))?.isLeader === true }),
  });
  const leader = await cluster.drive(other.view.leader());
  const transferee = leader === 'n2' ? 'n3' : 'n2';
  const { effective, evidence } = await cluster.drive(
    getNemesisKind('transfer')
      .createFault({ nodes: [transferee] }, other)
      .inject('fault'),
  );
  expect([effective, evidence]).toEqual([
    true,
    [`${leader} is leader; then ${leader} reports that ${transferee} is leader`],
  ]);
});

it.each([
  ['membership', 'changeMembers or actions.removeMember'],
  ['transfer', 'transferLeadership'],
])('%s is refused before anything starts if the system has no %s', (nemesis, name) => {
  const definition = { ...minimalSystem, clients: { register: () => ({ read: async () => 1, write: async () => 1 }) } };
  const complete = (system: SystemDefinition) => () =>
    specOf({ backend: 'docker', nemeses: [nemesis], system: { definition: system, module: './its.ts' } }, 1);
  expect(complete(definition)).toThrow(`--system ./its.ts has no actions.${name}, which --nemesis ${nemesis} needs`);
  expect(complete({ ...definition, ...(actions === undefined ? {} : { actions }) })).not.toThrow();
});
