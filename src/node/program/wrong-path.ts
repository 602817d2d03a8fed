// Implements `--option settings=wrong-path`, in which nodes restart without their data, as if their
// volumes were not mounted. Together they may be a majority, which must not form a second cluster.

import { assert } from '../../base/assert.ts';
import { sleep, toPromise } from '../../base/ports/clock.ts';
import type { RaftConfig } from '../../raft/config.ts';
import type { RaftPorts } from '../../raft/member.ts';
import { Raft } from '../../raft/raft.ts';
import { segmentNumbers } from '../../raft/storage/segments.ts';
import type { NodeSettings } from './settings.ts';

/**
 * At a restart, runs the node on another directory for a few election timeouts, and throws if it
 * gets a log there. The first member is spared, because nothing tells a cluster that has lost all
 * its directories from a new one.
 */
export async function runOnWrongPath(
  { node, members, timing, dataDirectory }: NodeSettings,
  { clock, disk, network }: Pick<RaftPorts, 'clock' | 'disk' | 'network'>,
  config: RaftConfig,
): Promise<void> {
  const names = await toPromise<readonly string[]>(clock, (done) => disk.list(dataDirectory, done)).catch(() => []);
  if (node === members[0]?.name || segmentNumbers(names).length === 0) {
    return;
  }
  const path = `${dataDirectory}-unmounted`;
  const raft = new Raft({ ...config, path, compaction: null, onNotice: () => {} }, { clock, disk, network });
  await raft.start();
  await sleep(clock, 2 * timing.electionTimeoutMs[1]);
  assert(raft.status().lastIndex === 0, 'members that have lost their directories form a second cluster');
  await raft.stop({ graceful: false });
}
