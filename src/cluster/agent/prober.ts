import { createSocket } from 'node:dgram';
import { realClock } from '../../base/real/clock.ts';
import { measureEchoes } from '../echoes.ts';
import { type AgentCalls, type AgentHandlers, probePayload, probePort, probePrefix } from './protocol.ts';

/**
 * The interval between probes to a peer, in milliseconds. Probes are repeated so that a lost packet
 * is not mistaken for a cut link.
 */
const probeIntervalMs = 50;
/** The number of recent rounds that are remembered. */
const maxRounds = 16;

/**
 * The prefixes of a test message and its echo. They are the same length, so the echo is the same
 * size as the message.
 */
const echoPrefix = 'raft-chaos echo ';
const echoedPrefix = 'raft-chaos back ';

/** In a round, all agents probe each other. `senders` are the addresses heard from so far. */
interface ProbeRound {
  readonly senders: Set<string>;
  /** Called after each probe that arrives. Absent until this agent takes part in the round. */
  onProbe?: () => void;
  resendTimer?: NodeJS.Timeout;
}

/**
 * Sends probe packets to peers and records which peers' probes arrive. It uses UDP because a link
 * may be cut in only one direction. TCP needs both directions, so it could not tell which one is
 * cut.
 */
export function prober(): AgentHandlers<'probe' | 'probeSenders' | 'echo'> {
  const rounds = new Map<number, ProbeRound>();

  const socket = createSocket('udp4', (datagram, sender) => {
    const text = datagram.toString('latin1');
    if (text.startsWith(echoPrefix)) {
      socket.send(text.replace(echoPrefix, echoedPrefix), sender.port, sender.address, () => undefined);
      return;
    }
    if (!text.startsWith(probePrefix)) {
      return;
    }
    // A peer's probe may arrive before the controller has asked this agent to start the same probe
    // round. Record it anyway, creating the round if necessary.
    const round = getRound(rounds, Number(text.slice(probePrefix.length)));
    round.senders.add(sender.address);
    round.onProbe?.();
  });
  socket.bind(probePort);

  return {
    probe: ({ round: roundId, peers, blocked = [], waitMs }) =>
      new Promise<void>((resolve) => {
        const round = getRound(rounds, roundId);
        const send = () => {
          // `send` fails with EPERM if the packet filter drops the packet. This is expected.
          for (const peer of peers) {
            socket.send(probePayload(roundId), probePort, peer, () => undefined);
          }
        };
        round.onProbe = () => {
          if (peers.every((peer) => round.senders.has(peer) || blocked.includes(peer))) {
            resolve();
          }
        };

        send();
        // Keep sending until the result is read, even after hearing from every peer, because they
        // may not have heard from this node yet.
        round.resendTimer = setInterval(send, probeIntervalMs);
        setTimeout(() => {
          clearInterval(round.resendTimer);
          resolve();
        }, waitMs);
        // The probes of all peers may have arrived already.
        round.onProbe();
      }),
    probeSenders: async ({ round }) => {
      const { senders, resendTimer } = getRound(rounds, round);
      clearInterval(resendTimer);
      return [...senders];
    },
    echo: measureLink,
  };
}

/** Finds or creates a round. A new one displaces the oldest if there are too many. */
function getRound(rounds: Map<number, ProbeRound>, roundId: number): ProbeRound {
  const round = rounds.getOrInsert(roundId, { senders: new Set<string>() });
  if (rounds.size > maxRounds) {
    const [oldestId] = rounds.keys();
    rounds.delete(oldestId!);
  }
  return round;
}

/** Sends numbered messages to the agent at `address`, which echoes them. */
function measureLink({ address, count, messageBytes }: AgentCalls['echo']['params']) {
  return measureEchoes(realClock(), count, ({ onOpen, onEcho }) => {
    // Use a separate socket for each measurement, so that late echoes from earlier measurements
    // are not counted.
    const echoSocket = createSocket('udp4', (datagram) => {
      onEcho([Number.parseInt(datagram.toString('latin1', echoedPrefix.length), 10)]);
    });
    echoSocket.bind(0, onOpen);
    let isClosed = false;
    return {
      send: (sequenceNumber) => {
        if (isClosed) {
          return;
        }
        const text = `${echoPrefix}${sequenceNumber} `.padEnd(messageBytes, '.');
        echoSocket.send(text, probePort, address, () => undefined);
      },
      close: () => {
        isClosed = true;
        echoSocket.close();
      },
    };
  });
}
