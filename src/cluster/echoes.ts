// Measures a network link as `ping` does: its loss, duplication, reordering and round-trip time.

import { present } from '../base/assert.ts';
import type { Clock } from '../base/ports/clock.ts';
import type { EchoStats } from './cluster.ts';

const sendIntervalMs = 5;
const echoTimeoutMs = 2000;
/** How long to wait for duplicates after all messages have been echoed, in milliseconds. */
const duplicateWaitMs = 50;
/** How long to wait for missing echoes once reordering has been observed, in milliseconds. */
const reorderWaitMs = 100;

/** Sends numbered messages to a peer that echoes them. */
export interface EchoChannel {
  send(sequenceNumber: number): void;
  close(): void;
}

export interface EchoEvents {
  onOpen(): void;
  /** Called with the sequence numbers of each batch of echoes that arrives. */
  onEcho(sequenceNumbers: readonly number[]): void;
  onClose(): void;
}

/**
 * Sends `count` numbered messages, one every 5 ms, and measures the echoes. Finishes once every
 * message has been echoed and no more duplicates arrive, or 2 seconds after the last message was
 * sent. If echoes arrive out of order, waits only briefly for the missing ones.
 */
export function measureEchoes(
  clock: Clock,
  count: number,
  open: (events: EchoEvents) => EchoChannel,
): Promise<EchoStats> {
  return clock.promise((resolve) => {
    const log = new EchoLog(clock);

    const finish = (): void => {
      if (log.sent > 0 && log.sent < count) {
        // On a busy machine, some messages may not have been sent yet. In that case, keep
        // measuring.
        finishTimer = clock.setTimer(echoTimeoutMs, finish);
        return;
      }
      channel.close();
      resolve(log.stats());
    };
    let finishTimer = clock.setTimer(count * sendIntervalMs + echoTimeoutMs, finish);

    const sendNext = (): void => {
      if (log.sent === count) {
        return;
      }
      channel.send(log.sent);
      log.recordSend();
      clock.setTimer(sendIntervalMs, sendNext);
    };

    const channel = open({
      onOpen: sendNext,
      onEcho: (sequenceNumbers) => {
        for (const sequenceNumber of sequenceNumbers) {
          log.recordEcho(sequenceNumber);
        }
        const hasAllEchoes = log.received >= count;
        const mayGiveUpOnRest = log.reordered > 0 && log.sent >= count;
        if (hasAllEchoes || mayGiveUpOnRest) {
          finishTimer.cancel();
          finishTimer = clock.setTimer(hasAllEchoes ? duplicateWaitMs : reorderWaitMs, finish);
        }
      },
      onClose: () => {
        finishTimer.cancel();
        resolve(log.stats());
      },
    });
  });
}

/** The times at which messages were sent and echoed. Messages are numbered from 0. */
class EchoLog {
  reordered = 0;
  readonly #clock: Clock;
  readonly #sentNs: number[] = [];
  readonly #roundTripsNs = new Map<number, number>();
  #duplicated = 0;
  #highestReceived = -1;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get sent(): number {
    return this.#sentNs.length;
  }

  get received(): number {
    return this.#roundTripsNs.size;
  }

  recordSend(): void {
    this.#sentNs.push(this.#clock.nowNs());
  }

  recordEcho(sequenceNumber: number): void {
    const startNs = present(this.#sentNs[sequenceNumber], 'every echo reply must match a sent request');
    if (this.#roundTripsNs.has(sequenceNumber)) {
      this.#duplicated++;
      return;
    }
    this.#roundTripsNs.set(sequenceNumber, this.#clock.nowNs() - startNs);
    if (sequenceNumber < this.#highestReceived) {
      this.reordered++;
    }
    this.#highestReceived = Math.max(this.#highestReceived, sequenceNumber);
  }

  stats(): EchoStats {
    const { sent, received, reordered } = this;
    const sortedNs = [...this.#roundTripsNs.values()].sort((a, b) => a - b);
    const medianMs = received === 0 ? null : sortedNs[Math.floor(received / 2)]! / 1e6;
    return { sent, received, duplicated: this.#duplicated, reordered, medianMs };
  }
}

export const emptyEchoStats: EchoStats = { sent: 0, received: 0, duplicated: 0, reordered: 0, medianMs: null };
