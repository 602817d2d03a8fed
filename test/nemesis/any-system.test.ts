import { expect, it } from 'vitest';
import { findLeader } from '../../src/cluster/status.ts';
import { createSimulation } from '../../src/controller/simulation.ts';
import { kindNamed } from '../../src/nemesis/spec.ts';
import { raft } from '../../src/node/raft.ts';
import type { SystemDefinition } from '../../src/system/definition.ts';
import { untilBroadcast } from '../cluster/conformance-steps.ts';
import { specOf } from '../support/spec.ts';
import { withParts } from './with-parts.ts';

const { status, administration, ...plain } = raft;

/** Our own nodes, described as a system with fewer features. */
async function started(system: SystemDefinition) {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 4), { traced: false });
  await cluster.drive(cluster.start());
  await cluster.drive(untilBroadcast(cluster, 'n1', 'before'));
  return { cluster, other: withParts(cluster, { system }) };
}

it.each([
  ['kill', { nodes: ['n2'] }],
  ['pause', { nodes: ['n2'], method: 'signal' }],
  ['partition', { shape: 'isolate-one', groups: [['n2'], ['n1', 'n3']] }],
])('%s works on a system that tells no status', async (nemesis, target) => {
  const { cluster, other } = await started(plain);
  const { inject, heal } = kindNamed(nemesis).aim(target, other);
  const injected = await cluster.drive(inject('fault'));
  expect(injected.effective).toBe(true);
  const healed = await cluster.drive(heal('fault'));
  expect([...injected.evidence, ...healed.evidence].join()).not.toMatch(/answer|undefined/);
});

it.each([
  ['kill', { nodes: ['n3'] }, false],
  ['kill', { nodes: ['n2'] }, true],
  ['partition', { shape: 'isolate-one', groups: [['n3'], ['n1', 'n2', 'n4']] }, false],
  ['partition', { shape: 'isolate-one', groups: [['n2'], ['n1', 'n3', 'n4']] }, true],
  ['partition', { shape: 'bridge', groups: [['n3'], ['n2'], ['n1', 'n4']] }, false],
])('%s of %j, while the others depend on n3, leaves a majority: %s', (nemesis, target, leavesQuorum) => {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 4 }, 4), { traced: false });
  const other = withParts(cluster, { system: { ...plain, dependencies: ['n3'] } });
  expect(kindNamed(nemesis).aim(target, other).leavesQuorum).toBe(leavesQuorum);
});

it('a transfer is detected even if nodes only report whether they lead', async () => {
  const { cluster, other } = await started({
    ...raft,
    status: async (node, plan) => ({ leads: (await status?.(node, plan))?.leads === true }),
  });
  const leader = await cluster.drive(findLeader(other, 1000));
  const transferee = leader === 'n2' ? 'n3' : 'n2';
  const { effective, evidence } = await cluster.drive(
    kindNamed('transfer')
      .aim({ nodes: [transferee] }, other)
      .inject('fault'),
  );
  expect([effective, evidence]).toEqual([true, [`${leader} leads; then, as ${leader} says, ${transferee} leads`]]);
});

it.each([
  ['membership', 'changeMembers'],
  ['transfer', 'transferLeadership'],
])('%s is refused before anything starts if the system has no %s', (nemesis, name) => {
  const definition = { ...plain, clients: { register: () => ({ read: async () => 1, write: async () => 1 }) } };
  const complete = (system: SystemDefinition) => () =>
    specOf({ backend: 'docker', nemeses: [nemesis], system: { definition: system, module: './its.ts' } }, 1);
  expect(complete(definition)).toThrow(
    `--system ./its.ts has no administration.${name}, which --nemesis ${nemesis} calls`,
  );
  expect(complete({ ...definition, ...(administration === undefined ? {} : { administration }) })).not.toThrow();
});
