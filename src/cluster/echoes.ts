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
    const sentNs: number[] = [];
    const roundTripsNs = new Map<number, number>();
    const counts = { duplicated: 0, reordered: 0 };
    let highestReceived = -1;
    const recordEcho = (sequenceNumber: number): void => {
      const startNs = present(sentNs[sequenceNumber], 'every echo reply must match a sent request');
      if (roundTripsNs.has(sequenceNumber)) {
        counts.duplicated++;
        return;
      }
      roundTripsNs.set(sequenceNumber, clock.nowNs() - startNs);
      if (sequenceNumber < highestReceived) {
        counts.reordered++;
      }
      highestReceived = Math.max(highestReceived, sequenceNumber);
    };
    const stats = (): EchoStats => {
      const medianNs = [...roundTripsNs.values()].sort((a, b) => a - b)[Math.floor(roundTripsNs.size / 2)];
      const medianMs = medianNs === undefined ? null : medianNs / 1e6;
      return { sent: sentNs.length, received: roundTripsNs.size, ...counts, medianMs };
    };
    const finish = (): void => {
      if (sentNs.length > 0 && sentNs.length < count) {
        // On a busy machine, some messages may not have been sent yet. In that case, keep
        // measuring.
        finishTimer = clock.setTimer(echoTimeoutMs, finish);
        return;
      }
      channel.close();
      resolve(stats());
    };
    let finishTimer = clock.setTimer(count * sendIntervalMs + echoTimeoutMs, finish);
    const sendNext = (): void => {
      if (sentNs.length === count) {
        return;
      }
      channel.send(sentNs.length);
      sentNs.push(clock.nowNs());
      clock.setTimer(sendIntervalMs, sendNext);
    };
    const channel = open({
      onOpen: sendNext,
      onEcho: (sequenceNumbers) => {
        for (const sequenceNumber of sequenceNumbers) {
          recordEcho(sequenceNumber);
        }
        const shouldKeepWaiting = roundTripsNs.size < count && (counts.reordered === 0 || sentNs.length < count);
        if (shouldKeepWaiting) {
          return;
        }
        finishTimer.cancel();
        finishTimer = clock.setTimer(roundTripsNs.size < count ? reorderWaitMs : duplicateWaitMs, finish);
      },
      onClose: () => {
        finishTimer.cancel();
        resolve(stats());
      },
    });
  });
}

export const emptyEchoStats: EchoStats = { sent: 0, received: 0, duplicated: 0, reordered: 0, medianMs: null };
