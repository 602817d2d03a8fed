import { type Clock, sleep } from '../base/clock.ts';
import type { StoredPosition } from './config.ts';
import { otherCluster, RaftError } from './errors.ts';
import type { MemberPort } from './local-member.ts';

/** The delay before retrying the query for the cluster's committed message count, in milliseconds. */
const retryMs = 1000;

/**
 * Checks the application's database against the cluster once this node knows the cluster's state. Returns an error if the database contains messages
 * that the cluster lacks. If this went undetected, an equal number of new messages would be skipped and never reach the database. Returns null if
 * there is no mismatch, or if the node stops first.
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
      // The attempt failed because there was no leader.
      await sleep(clock, retryMs);
    }
  }
}
