import { createSocket } from 'node:dgram';
import { realClock } from '../../../base/real/clock.ts';
import type { Echoes } from '../../cluster.ts';
import { measureEchoes } from '../../echoes.ts';
import { probePort, probePrefix, probeText } from './protocol.ts';

/**
 * Sends probe packets to peers and records which peers' probes arrive. It uses UDP because a link may be cut in only one direction. TCP needs both
 * directions, so it could not tell which one is cut.
 */
export interface Prober {
  /** Sends probes to the peers repeatedly for `waitMs`. Resolves after that time, or as soon as a probe has arrived from every peer. */
  probe(round: number, peers: readonly string[], waitMs: number): Promise<void>;
  heard(round: number): string[];
  /** Sends numbered messages of the given size to the agent at `address`, and measures the echoes. */
  echo(address: string, count: number, messageBytes: number): Promise<Echoes>;
}

/** The interval between probes to a peer, in milliseconds. Probes are repeated so that a lost packet is not mistaken for a cut link. */
const repeatMs = 50;
const roundsKept = 16;

/** The prefixes of a test message and its echo. They are the same length, so the echo is the same size as the message. */
const [echoPrefix, echoedPrefix] = ['raft-chaos echo ', 'raft-chaos back '] as const;

interface Round {
  readonly heard: Set<string>;
  whenHeard: () => void;
}

export function prober(): Prober {
  const rounds = new Map<number, Round>();
  const roundOf = (number: number): Round => {
    let round = rounds.get(number);
    if (round === undefined) {
      round = { heard: new Set(), whenHeard: () => undefined };
      rounds.set(number, round);
      for (const old of rounds.keys()) if (rounds.size > roundsKept) rounds.delete(old);
    }
    return round;
  };

  const socket = createSocket('udp4', (datagram, sender) => {
    const text = datagram.toString('latin1');
    if (text.startsWith(echoPrefix)) {
      socket.send(text.replace(echoPrefix, echoedPrefix), sender.port, sender.address, () => undefined);
      return;
    }
    if (!text.startsWith(probePrefix)) return;
    // A peer's probe may arrive before the controller has asked this agent to start the same probe round. Record it anyway, creating the round if
    // necessary.
    const round = roundOf(Number(text.slice(probePrefix.length)));
    round.heard.add(sender.address);
    round.whenHeard();
  });
  socket.bind(probePort);

  return {
    probe: (number, peers, waitMs) =>
      new Promise((resolve) => {
        const round = roundOf(number);
        const send = () => {
          // `send` fails with EPERM if the packet filter drops the packet. This is expected.
          for (const peer of peers) socket.send(probeText(number), probePort, peer, () => undefined);
        };
        round.whenHeard = () => {
          if (peers.every((peer) => round.heard.has(peer))) resolve();
        };
        send();
        // Keep sending for the full duration even after hearing from every peer, because they may not have heard from this node yet.
        const repeat = setInterval(send, repeatMs);
        setTimeout(() => {
          clearInterval(repeat);
          resolve();
        }, waitMs);
        round.whenHeard();
      }),
    heard: (number) => [...roundOf(number).heard],
    echo: (address, count, messageBytes) =>
      measureEchoes(realClock(), count, ({ opened, echoed }) => {
        // Use a separate socket for each measurement, so that late echoes from earlier measurements are not counted.
        const own = createSocket('udp4', (datagram) => {
          echoed([Number.parseInt(datagram.toString('latin1', echoedPrefix.length), 10)]);
        });
        own.bind(0, opened);
        let isClosed = false;
        return {
          send: (number) => {
            if (isClosed) return;
            const text = `${echoPrefix}${number} `.padEnd(messageBytes, '.');
            own.send(text, probePort, address, () => undefined);
          },
          close: () => {
            isClosed = true;
            own.close();
          },
        };
      }),
  };
}
