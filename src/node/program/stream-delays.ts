// Artificial delays for snapshots, restores and backups. The built-in node's state is small, so
// these delays simulate the time that a large state would take to copy.

import { type Clock, sleep } from '../../base/ports/clock.ts';
import type { Disk } from '../../base/ports/disk.ts';
import { seededRandom } from '../../base/random.ts';
import type { NodeSettings } from './settings.ts';

/**
 * Returns a function that, with probability 1/2, sleeps for a random time up to `streamDelayMs`.
 * The state machine calls it while it writes or restores a snapshot.
 */
export function streamPauses({ seed, node, streamDelayMs }: NodeSettings, clock: Clock): () => Promise<void> {
  const random = seededRandom(seed).fork(`streams of ${node} from ${clock.nowNs()}`);
  return async () => {
    if (streamDelayMs > 0 && random.integer(1, 2) === 1) {
      await sleep(clock, random.fraction() * streamDelayMs);
    }
  };
}

/** Delays the opening of files outside the node's directory, which is where backups go. */
export function withSlowBackups(disk: Disk, { dataDirectory, streamDelayMs }: NodeSettings, clock: Clock): Disk {
  const open: Disk['open'] = (path, done, access) => {
    if (path.startsWith(`${dataDirectory}/`)) {
      disk.open(path, done, access);
    } else {
      clock.setTimer(streamDelayMs, () => disk.open(path, done, access));
    }
  };
  return streamDelayMs === 0 ? disk : { ...disk, open };
}
