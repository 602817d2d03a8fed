import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { eachLine, writeLine } from './lines.mjs';

/** Time is counted in ticks, which stop while this process is paused or starved. */
const tickMs = 250;
const ticksUntilCut = 4;
const probeTimeoutMs = 3000;

/**
 * Carries lines to one peer. TCP alone would deliver them all after a partition, which hides
 * missing retries, and only after a long backoff. So a link whose lines are not acknowledged opens
 * test connections. The kernel accepts those for a paused or busy peer, which loses nothing. If
 * none is accepted for a second, the link is cut: it drops its lines until one is.
 */
export class Link {
  #peer;
  #socket = null;
  #unacknowledged = 0;
  #silentTicks = 0;

  constructor(peer) {
    this.#peer = peer;
    setInterval(() => this.#tick(), tickMs);
  }

  get #isCut() {
    return this.#silentTicks > ticksUntilCut;
  }

  /** Returns false if the line is dropped at once. */
  send(line) {
    if (this.#isCut) {
      return false;
    }
    this.#socket ??= this.#open();
    if (!writeLine(this.#socket, line, this.#peer.name)) {
      return false;
    }
    this.#unacknowledged++;
    return true;
  }

  async waitForPeer() {
    while (!(await this.#probe())) {
      await sleep(50);
    }
  }

  #open() {
    this.#unacknowledged = 0;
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
        this.#silentTicks = 0;
      });
  }

  #tick() {
    if (!this.#isCut && (this.#socket === null || this.#unacknowledged === 0)) {
      return;
    }
    if (++this.#silentTicks > 1) {
      void this.#probe();
    }
    if (!this.#isCut || this.#socket === null) {
      return;
    }
    // After an ordinary close, the kernel would still deliver what it has buffered.
    if (this.#socket.connecting) {
      this.#socket.destroy();
    } else {
      this.#socket.resetAndDestroy();
    }
    this.#socket = null;
  }

  #probe() {
    return new Promise((resolve) => {
      const socket = connect({ ...this.#peer, timeout: probeTimeoutMs });
      const finish = (isAccepted) => {
        if (isAccepted) {
          this.#silentTicks = 0;
        }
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
  // Test connections pile up while this process is paused.
  server.listen({ port, backlog: 4096 });
}
