// Implements `--option settings=uneven`, which gives each node different settings, as operators
// often do. The library must either tolerate a difference, or refuse the node in such a way that it
// can join once its settings are corrected.

import { assert } from '../../base/assert.ts';
import { sleep, toPromise } from '../../base/ports/clock.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import type { RaftConfig } from '../../raft/config.ts';
import type { RaftPorts } from '../../raft/member.ts';
import { Raft } from '../../raft/raft.ts';
import { segmentNumbers } from '../../raft/storage/segments.ts';
import { type NodeSettings, nodeTimeouts } from './settings.ts';

/**
 * Returns random, harmless settings for one start of a node. Before its first start, the last
 * member sometimes runs briefly with a wrong member list or lease setting, in a separate directory,
 * to check that the other members refuse it.
 *
 * A node that already has a log may get an extra, nonexistent member in its list. That is harmless,
 * because the list only sets the initial members.
 */
export async function unevenSettings(
  settings: NodeSettings,
  { clock, disk, network }: Pick<RaftPorts, 'clock' | 'disk' | 'network'>,
  configOf: (settings: NodeSettings) => RaftConfig,
): Promise<NodeSettings> {
  const { seed, node, members, timing, dataDirectory } = settings;
  const random = seededRandom(seed).fork(`settings of ${node} from ${clock.nowNs()}`);
  const extended = [...members, { name: 'planned', host: 'planned.invalid' }];
  const names = await toPromise<readonly string[]>(clock, (done) => disk.list(dataDirectory, done)).catch(() => []);
  if (segmentNumbers(names).length > 0) {
    return harmlessVariation({ ...settings, members: random.pick([members, extended]) }, random);
  }

  if (members.length >= 3 && node === members.at(-1)?.name && random.integer(1, 4) === 1) {
    const leaseClockDrift = timing.leaseClockDrift === undefined ? 0.1 : undefined;
    const mistakes = { peers: { members: extended }, leases: { timing: { ...timing, leaseClockDrift } } };
    const [name, mistake] = random.pick(Object.entries(mistakes));
    const config = configOf({ ...settings, ...mistake, dataDirectory: `${dataDirectory}-mistaken` });
    const raft = new Raft({ ...config, compaction: null, onNotice: () => {} }, { clock, disk, network });
    await raft.start();
    await sleep(clock, 3 * timing.electionTimeoutMs[1]);
    assert(
      raft.status().lastIndex === 0,
      `an initial member accepts log entries, although its settings for ${name} differ from those of the other members`,
    );
    await raft.stop({ graceful: false });
  }
  return harmlessVariation(settings, random);
}

/**
 * Varies the settings that may differ between nodes. Timeouts and intervals stay within the run's
 * configured bounds, because the harness uses those bounds to judge whether the nodes react in
 * time.
 */
function harmlessVariation(settings: NodeSettings, random: Random): NodeSettings {
  const { timing, compaction, limits } = settings;
  const [minMs, maxMs] = timing.electionTimeoutMs;
  const quarterMs = Math.floor((maxMs - minMs) / 4);
  // Raise the minimum election timeout only without leases, which need it to be equal on all nodes.
  const raisedMs = timing.leaseClockDrift === undefined ? random.integer(0, quarterMs) : 0;
  const snapshotBytes = random.pick([5, 50]) * (100 + settings.paddingBytes);

  return {
    ...settings,
    timing: {
      electionTimeoutMs: [minMs + raisedMs, maxMs - random.integer(0, quarterMs)],
      heartbeatIntervalMs: timing.heartbeatIntervalMs * random.pick([0.8, 1]),
      leaseClockDrift: timing.leaseClockDrift,
      requestTimeoutMs: nodeTimeouts(timing).requestMs,
    },
    compaction: compaction && {
      snapshotEvery: random.integer(Math.ceil(compaction.snapshotEvery / 2), compaction.snapshotEvery),
      snapshotBytes: snapshotBytes * Math.ceil(compaction.snapshotEvery / 25),
      keptEntries: random.integer(0, 2 * compaction.keptEntries + 1),
      keptBytes: random.integer(1, snapshotBytes),
    },
    limits: { ...limits, maxSessions: (limits.maxSessions ?? 1000) + random.integer(0, 2) },
  };
}
