import { createSimulation } from '../../../src/controller/simulation.ts';
import { specOf } from '../../support/spec.ts';
import { clusterConformance } from '../conformance.ts';

clusterConformance('the simulation', () => {
  const cluster = createSimulation(specOf({ backend: 'sim' }, 11), { traced: true });
  return { cluster, crash: async (node) => cluster.crash(node) };
});
