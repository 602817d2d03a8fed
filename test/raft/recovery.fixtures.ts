import type { Raft, RaftConfig } from '../../src/raft/index.ts';
import { bytes, configs, eventually, started } from './rafts.ts';

/** A cluster of which only the third node survives, with that node's messages. */
export async function corruptions(count: number, more: (index: number) => Partial<RaftConfig> = () => ({})) {
  const all = await configs(3, more);
  const rafts = (await started(all)) as [Raft, Raft, Raft];
  const texts = Array.from({ length: count }, (_, at) => `m${at + 1}`);
  for (const text of texts) {
    await rafts[0].broadcast(bytes(text));
  }
  await eventually(() => rafts[2].status().position === count);
  await Promise.all(rafts.map((raft) => raft.stop({ graceful: false })));
  return { from: (all[2] as RaftConfig).path, texts };
}
