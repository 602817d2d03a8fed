import type { SimCluster } from '../../src/cluster/sim/sim-cluster.ts';
import { createSimulation } from '../../src/controller/simulation.ts';
import { getNemesisKind } from '../../src/nemesis/spec.ts';
import { untilBroadcast } from '../cluster/conformance-steps.ts';
import { specOf } from '../support/spec.ts';

export async function withCluster(scenario: (cluster: SimCluster) => Promise<void>): Promise<void> {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 4), { traced: false });
  const run = async (): Promise<void> => {
    await cluster.start();
    await untilBroadcast(cluster, 'n1', 'before');
    await scenario(cluster);
  };
  await cluster.drive(run());
}

export const restartFault = (cluster: SimCluster, target: object) =>
  getNemesisKind('restart').createFault({ signal: 'kill', ...target }, cluster);
