import { timeScaleOf } from '../../../base/time-scale.ts';
import { linkTimeouts, pingIntervalMs } from '../../../raft/transport/limits.ts';
import type { MonitorContext } from '../../../system/observer.ts';
import { type NodeTiming, nodeTimeouts } from '../../program/settings.ts';

export type Limits = ReturnType<typeof limitsOf>;

/** Derives the grace periods of the availability checks from a cluster's timeouts and latencies. */
export function limitsOf(timing: NodeTiming, { link: linkMs, disk: diskMs }: MonitorContext['maxLatencyMs']) {
  const sendAndSyncMs = linkMs + diskMs;
  const [minElectionTimeoutMs, maxElectionTimeoutMs] = timing.electionTimeoutMs;
  const { connectMs, idleMs: silenceMs, maxReconnectDelayMs } = linkTimeouts(timing.electionTimeoutMs);
  const { requestMs, adminMs } = nodeTimeouts(timing);
  const timeScale = timeScaleOf(minElectionTimeoutMs);
  const reconnectMs = maxReconnectDelayMs + 8 * sendAndSyncMs;
  // A generous bound, because a false alarm is worse than a missed delay.
  const maxCallLatencyMs = Math.max(100, 200 * timeScale) + 2 * timing.heartbeatIntervalMs + 20 * sendAndSyncMs;
  // The slack is how late a heartbeat may be before a follower times out.
  const slackMs = minElectionTimeoutMs - timing.heartbeatIntervalMs;
  const heartbeats = 2 * linkMs < slackMs && maxCallLatencyMs < requestMs;
  const elections = heartbeats && 4 * sendAndSyncMs < slackMs && maxCallLatencyMs < adminMs;

  return {
    requestTimeoutMs: requestMs,
    maxElectionTimeoutMs,
    /** For the nodes' first connections. */
    startupMs: 1000 * timeScale,
    /** How long peers may take to connect to a node that has begun to listen. */
    reconnectMs,
    /** After a fault: the time to notice a dead connection, wait, and shake hands on a new one. */
    recoveryMs: Math.max(silenceMs + pingIntervalMs, connectMs) + reconnectMs,
    /** The maximum latency of a client request in a stable cluster. */
    maxCallLatencyMs,
    /**
     * `heartbeats` says whether heartbeats and client requests complete in time, and `elections`
     * whether elections and admin calls do too. A check that relies on a false one is skipped.
     */
    areTimeoutsLongEnough: { heartbeats, elections },
  };
}
