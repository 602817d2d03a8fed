import type { Raft, RaftConfig } from '../../src/raft/index.ts';
import { configs, started } from './rafts.ts';

/** A cluster of n1, n2 and so on, with n1 as its leader. */
export async function led(count: number, more: (index: number) => Partial<RaftConfig> = () => ({})): Promise<Raft[]> {
  const rafts = await started(await configs(count, more));
  await rafts[0]?.transferLeadership('n1');
  await rafts[0]?.read();
  return rafts;
}
