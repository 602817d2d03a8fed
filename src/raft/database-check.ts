import { type Clock, sleep } from '../base/clock.ts';
import type { StoredPosition } from './config.ts';
import { otherCluster, RaftError } from './errors.ts';
import type { MemberPort } from './local-member.ts';

/** The delay before retrying the query for the cluster's committed message count, in milliseconds. */
const retryMs = 1000;

/**
 * Checks that the application's database belongs to this cluster and is not ahead of it. Retries until the cluster answers. Returns an error on a
 * mismatch, and null if there is none or the node stops first.
 *
 * A node skips messages up to the database's stored position. If the database were at 100 and the cluster at 90, the next 10 messages would silently
 * never reach the database.
 */
export async function databaseMismatch(
  clock: Clock,
  member: Pick<MemberPort, 'read' | 'status'>,
  { position, logId }: StoredPosition,
  timeoutMs: number,
): Promise<RaftError | null> {
  for (;;) {
    try {
      const { position: committed } = await member.read(timeoutMs);
      const known = member.status().logId;
      if (logId !== null && known !== null && logId !== known) return otherCluster('its log has another `logId`');
      return committed >= position ? null : otherCluster(`it has ${position} messages, and the cluster ${committed}`);
    } catch (error) {
      if (!(error instanceof RaftError) || error.code === 'stopped') return null;
      // The read failed, usually because there is no leader yet. Wait, then try again.
      await sleep(clock, retryMs);
    }
  }
}
