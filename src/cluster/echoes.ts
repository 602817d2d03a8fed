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
 * Sends `count` numbered messages, one every 5 ms, and measures the echoes. Finishes once every message has been echoed and no more duplicates
 * arrive, or 2 seconds after the last message was sent. If echoes arrive out of order, waits only briefly for the missing ones.
 */
export function measureEchoes(
  clock: Clock,
  count: number,
  open: (events: EchoEvents) => EchoChannel,
): Promise<EchoStats> {
  return clock.promise((resolve) => {
    const sentNs: number[] = [];
    const counter = new EchoCounter(clock, sentNs);
    const finish = (): void => {
      if (sentNs.length > 0 && sentNs.length < count) {
        // On a busy machine, some messages may not have been sent yet. In that case, keep measuring.
        finishTimer = clock.setTimer(echoTimeoutMs, finish);
        return;
      }
      channel.close();
      resolve(counter.stats());
    };
    let finishTimer = clock.setTimer(count * sendIntervalMs + echoTimeoutMs, finish);
    const sendNext = (): void => {
      if (sentNs.length === count) return;
      channel.send(sentNs.length);
      sentNs.push(clock.nowNs());
      clock.setTimer(sendIntervalMs, sendNext);
    };
    const channel = open({
      onOpen: sendNext,
      onEcho: (sequenceNumbers) => {
        for (const sequenceNumber of sequenceNumbers) counter.recordEcho(sequenceNumber);
        const shouldKeepWaiting = counter.received < count && (counter.reordered === 0 || sentNs.length < count);
        if (shouldKeepWaiting) return;
        finishTimer.cancel();
        finishTimer = clock.setTimer(counter.received < count ? reorderWaitMs : duplicateWaitMs, finish);
      },
      onClose: () => {
        finishTimer.cancel();
        resolve(counter.stats());
      },
    });
  });
}

class EchoCounter {
  readonly #clock: Clock;
  readonly #sentNs: readonly number[];
  readonly #roundTripsNs = new Map<number, number>();
  #duplicated = 0;
  reordered = 0;
  #highestReceived = -1;

  constructor(clock: Clock, sentNs: readonly number[]) {
    this.#clock = clock;
    this.#sentNs = sentNs;
  }

  get received(): number {
    return this.#roundTripsNs.size;
  }

  recordEcho(sequenceNumber: number): void {
    const sentNs = present(this.#sentNs[sequenceNumber], 'every echo matches a sent message');
    if (this.#roundTripsNs.has(sequenceNumber)) {
      this.#duplicated++;
      return;
    }
    this.#roundTripsNs.set(sequenceNumber, this.#clock.nowNs() - sentNs);
    if (sequenceNumber < this.#highestReceived) this.reordered++;
    this.#highestReceived = Math.max(this.#highestReceived, sequenceNumber);
  }

  stats(): EchoStats {
    const roundTripsNs = [...this.#roundTripsNs.values()].sort((a, b) => a - b);
    const median = roundTripsNs[Math.floor(roundTripsNs.length / 2)];
    return {
      sent: this.#sentNs.length,
      received: roundTripsNs.length,
      duplicated: this.#duplicated,
      reordered: this.reordered,
      medianMs: median === undefined ? null : median / 1e6,
    };
  }
}
