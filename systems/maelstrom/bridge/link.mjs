import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { eachLine, writeLine } from './lines.mjs';

/** Silence for this long starts the probes. TCP's first retransmission covers shorter outages. */
const probeAfterMs = 150;
const cutAfterMs = 1250;
/** Probes pile up at a paused peer, so the one after an accepted probe waits this much longer. */
const probeBackoffMs = 350;
const probeTimeoutMs = 3000;

/**
 * Carries lines to one peer. TCP alone would deliver them all after a partition, which hides
 * missing retries, and only after a long backoff. So a link whose lines are not acknowledged opens
 * test connections, or probes. The kernel accepts those for a paused or busy peer, which loses
 * nothing. If none is accepted for a second, the link is cut: it drops its lines until one is.
 * A shorter partition shows in a probe that overtakes the first one. In both cases the link gives
 * up its connection, so it works again one tick after the network does.
 */
export class Link {
  #peer;
  #socket = null;
  #unacknowledged = 0;
  /** This time is counted in ticks, which stop while this process is paused or starved. */
  #silentMs = 0;
  /** These probes have been opened since the peer was last heard from, oldest first. */
  #probes = [];

  constructor(peer, linkCount) {
    this.#peer = peer;
    // A node opens at most 100 probes per second, however many of its links are cut.
    const tickMs = Math.max(50, 10 * linkCount);
    setInterval(() => this.#tick(tickMs), tickMs);
  }

  get #isCut() {
    return this.#silentMs >= cutAfterMs;
  }

  send(line) {
    if (this.#isCut) {
      return;
    }
    this.#socket ??= this.#open();
    if (writeLine(this.#socket, line, this.#peer.name)) {
      this.#unacknowledged++;
    }
  }

  async waitForPeer() {
    while (!(await this.#probe())) {
      await sleep(50);
    }
  }

  #open() {
    this.#unacknowledged = 0;
    this.#endSilence();
    const socket = connect({ ...this.#peer, noDelay: true });
    const forget = () => {
      if (this.#socket === socket) {
        this.#socket = null;
      }
    };
    return socket
      .on('error', forget)
      .on('end', forget)
      .on('data', (acknowledgements) => {
        this.#unacknowledged -= acknowledgements.length;
        this.#endSilence();
      });
  }

  #endSilence() {
    this.#silentMs = 0;
    this.#probes = [];
  }

  #tick(tickMs) {
    if (!this.#isCut && (this.#socket === null || this.#unacknowledged === 0)) {
      return;
    }
    this.#silentMs += tickMs;
    if (this.#silentMs >= probeAfterMs) {
      void this.#checkPeer();
    }
    if (this.#isCut) {
      this.#dropConnection();
    }
  }

  async #checkPeer() {
    const probe = this.#probe();
    this.#probes.push(probe);
    if (!(await probe) || !this.#probes.includes(probe)) {
      return;
    }
    if (probe !== this.#probes[0]) {
      this.#dropConnection();
    }
    this.#endSilence();
    this.#silentMs -= probeBackoffMs;
  }

  #dropConnection() {
    // After an ordinary close, the kernel would still deliver what it has buffered.
    if (this.#socket?.connecting) {
      this.#socket.destroy();
    } else {
      this.#socket?.resetAndDestroy();
    }
    this.#socket = null;
  }

  #probe() {
    return new Promise((resolve) => {
      const socket = connect({ ...this.#peer, timeout: probeTimeoutMs });
      const finish = (isAccepted) => {
        socket.destroy();
        resolve(isAccepted);
      };
      socket.on('connect', () => finish(true));
      socket.on('error', () => finish(false));
      socket.on('timeout', () => finish(false));
    });
  }
}

/** Accepts the links of peers, and acknowledges each line with one byte. */
export function acceptLinks(port, onLine) {
  const server = createServer({ noDelay: true }, (socket) => {
    socket.on('error', () => socket.destroy());
    eachLine(socket, (line) => {
      socket.write('.');
      onLine(line);
    });
  });
  // Probes pile up while this process is paused.
  server.listen({ port, backlog: 4096 });
}
