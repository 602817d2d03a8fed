import type { Raft, RaftConfig } from '../../src/raft/index.ts';
import { configs, started } from './rafts.ts';

export type Named = RaftConfig & { readonly peers: Record<string, string> };

export async function nodes(count: number, more: (index: number) => Partial<RaftConfig> = () => ({})) {
  const notices: string[] = [];
  const onNotice = (description: string) => void notices.push(description);
  const all = (await configs(count, (index) => ({ onNotice, ...more(index) }))) as Named[];
  return { all: all as [Named, Named, Named], notices };
}

export async function restarted(raft: Raft, config: RaftConfig): Promise<Raft> {
  await raft.stop({ graceful: false });
  const [again] = await started([config]);
  return again!;
}

export const idsOf = (raft: Raft) => raft.status().members.map(({ id }) => id);
