import type { Notice, Raft, RaftConfig } from '../../src/raft/index.ts';
import { configs, started } from './rafts.ts';

type Named = RaftConfig & { readonly peers: Record<string, string>; readonly path: string };

/** Three nodes, of which the third has been removed, with each node's notices. */
export async function withoutThird() {
  const notices: Record<string, (Notice & { what: string })[]> = { n1: [], n2: [], n3: [] };
  const all = (await configs(3, (index) => ({
    onNotice: (description, notice) => void notices[`n${index + 1}`]?.push({ what: description, ...notice }),
  }))) as [Named, Named, Named];
  const rafts = (await started(all)) as [Raft, Raft, Raft];
  const { n1, n2 } = all[0].peers as { n1: string; n2: string };
  await rafts[0].changeMembership({ voters: { n1, n2 } }, { expected: rafts[0].status().members });
  return { all, rafts, notices };
}
