import type { MemberNames } from '../../src/cluster/membership.ts';
import type { SimCluster } from '../../src/cluster/sim/sim-cluster.ts';
import { createSimulation } from '../../src/controller/simulation.ts';
import type { Fault } from '../../src/nemesis/nemesis.ts';
import { getNemesisKind } from '../../src/nemesis/spec.ts';
import { untilBroadcast } from '../cluster/conformance-steps.ts';
import { specOf } from '../support/spec.ts';

export function config(voters: readonly string[], learners: readonly string[] = []): MemberNames {
  return { voters, learners };
}

/** A started cluster of five nodes with a leader, and membership faults for it. */
export async function withCluster(
  scenario: (fault: (...stages: MemberNames[]) => Fault, cluster: SimCluster) => Promise<void>,
): Promise<void> {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 5 }, 4), { traced: false });
  const fault = (...stages: MemberNames[]): Fault =>
    getNemesisKind('membership').createFault({ shape: 'remove', stages }, cluster);
  const run = async (): Promise<void> => {
    await cluster.start();
    await untilBroadcast(cluster, 'n1', 'before');
    await scenario(fault, cluster);
  };
  await cluster.drive(run());
}
