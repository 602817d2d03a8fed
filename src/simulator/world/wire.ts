// The lowest layer of the simulated network, which decides the delay or loss of each transmission.
// Connections see it as a `NetworkLayer`.
//
// Two ports are built on this layer: `Network`, which the Raft library uses, and `Sockets`, which
// provides TCP to unmodified programs. A link's `cutCount` is the number of faults that currently
// cut it, and its `degradation` holds faults such as delay and packet loss.

import type { DelayDistribution } from '../../base/ports/conditions.ts';
import type { Random } from '../../base/random.ts';
import type { VirtualClock } from './clock.ts';
import { lostTransmission, type NetworkLayer } from './connection.ts';
import { sampleDelayNs } from './delays.ts';

/** Linux's minimum retransmission timeout. */
const initialRetransmitNs = 200e6;
const initialConnectRetryNs = 1e9;

/**
 * The latency between two sockets on the same host, in nanoseconds. It is constant, so simultaneous
 * writes arrive simultaneously.
 */
const loopbackNs = 5_000;

/** See `MemoryNetworkOptions`. */
export interface WireSettings {
  readonly latency: DelayDistribution;
  /** Replaces `latency`: returns a transmission's delay in nanoseconds, or `lostTransmission`. */
  readonly decide?: NetworkLayer['transmit'];
  /** How often a received chunk is split in two: 16 means one chunk in 16, and 0 means never. */
  readonly splitOneIn: number;
  /** Multiplies the initial timeouts for retransmitting data and retrying a connection. */
  readonly timeScale: number;
  readonly maxRetransmitMs: number;
  readonly ackTimeoutMs: number;
}

/** The network as seen by `Network` connections. */
export function createWire(
  clock: VirtualClock,
  random: Random,
  settings: WireSettings,
  isPowered: (host: string) => boolean,
): NetworkLayer {
  const sampleLatencyNs: NetworkLayer['transmit'] = (link, kind) =>
    kind === 'acknowledge' ? 0 : sampleDelayNs(settings.latency, link.random);
  const decide = settings.decide ?? sampleLatencyNs;

  const transmit: NetworkLayer['transmit'] = (link, kind, byteCount) => {
    const { traffic, degradation } = link;
    if (!isPowered(link.from)) {
      return lostTransmission;
    }

    traffic.sent += 1;
    const delayNs = link.cutCount > 0 ? lostTransmission : decide(link, kind, byteCount);
    if (delayNs === lostTransmission) {
      traffic.dropped += 1;
      return lostTransmission;
    }

    // Acknowledgements are modelled as instantaneous, so they are exempt from the delays that
    // faults add.
    if (degradation === null || kind === 'acknowledge') {
      return delayNs;
    }
    return delayNs + degradation.extraDelayNs(clock.nowNs(), byteCount);
  };

  return {
    nowNs: clock.nowNs,
    schedule: clock.schedule,
    transmit,
    isPowered,
    pickSplitOffset: (byteCount) => {
      const shouldSplit = settings.splitOneIn > 0 && byteCount > 1 && random.integer(1, settings.splitOneIn) === 1;
      return shouldSplit ? random.integer(1, byteCount - 1) : 0;
    },
    initialRetransmitNs: Math.round(initialRetransmitNs * settings.timeScale),
    initialConnectRetryNs: Math.round(initialConnectRetryNs * settings.timeScale),
    maxRetransmitNs: settings.maxRetransmitMs * 1e6,
    ackTimeoutNs: settings.ackTimeoutMs * 1e6,
    retransmitsOnLoss: false,
  };
}

/**
 * The network as seen by `Sockets` connections. Unlike on `Network` connections, data dropped by
 * a packet-loss fault is retransmitted. Traffic within one host is never affected by network
 * faults.
 */
export function createSocketWire(wire: NetworkLayer): NetworkLayer {
  return {
    ...wire,
    retransmitsOnLoss: true,
    transmit: (link, kind, byteCount) => {
      const { degradation } = link;
      if (link.from === link.to) {
        // `establish` is the last step of the TCP handshake.
        return kind === 'acknowledge' || kind === 'establish' ? 0 : loopbackNs;
      }

      const isExempt = degradation === null || link.cutCount > 0 || kind === 'acknowledge';
      // The extra delay of a reordered segment, or null if a packet-loss fault drops the segment.
      const reorderDelayNs = isExempt ? 0 : degradation.sampleSegmentDelayNs();
      if (reorderDelayNs === null) {
        return lostTransmission;
      }
      const delayNs = wire.transmit(link, kind, byteCount);
      return delayNs === lostTransmission ? lostTransmission : delayNs + reorderDelayNs;
    },
  };
}
