import { present } from '../base/assert.ts';
import type { Clock } from '../base/ports/clock.ts';
import type { Echoes } from './cluster.ts';

const sendEveryMs = 5;
const patienceMs = 2000;
/** How long to wait for duplicates after all messages have been echoed, in milliseconds. */
const repetitionMs = 50;
/** How long to wait for missing echoes once reordering has been observed, in milliseconds. */
const overtakenMs = 100;

/** Sends numbered messages to a peer that echoes them. */
export interface EchoChannel {
  send(number: number): void;
  close(): void;
}

export interface EchoEvents {
  opened(): void;
  /** Called with the sequence numbers of each batch of echoes that arrives. */
  echoed(numbers: readonly number[]): void;
  closed(): void;
}

/**
 * Sends `count` numbered messages, one every 5 ms, and measures the echoes. Finishes once every message has been echoed and no more duplicates
 * arrive, or 2 seconds after the last message was sent. If echoes arrive out of order, waits only briefly for the missing ones.
 */
export function measureEchoes(clock: Clock, count: number, open: (events: EchoEvents) => EchoChannel): Promise<Echoes> {
  return clock.promise((resolve) => {
    const sentNs: number[] = [];
    const tally = new EchoTally(clock, sentNs);
    const finish = (): void => {
      if (sentNs.length > 0 && sentNs.length < count) {
        // On a busy machine, some messages may not have been sent yet. In that case, keep measuring.
        end = clock.setTimer(patienceMs, finish);
        return;
      }
      channel.close();
      resolve(tally.echoes());
    };
    let end = clock.setTimer(count * sendEveryMs + patienceMs, finish);
    const sendNext = (): void => {
      if (sentNs.length === count) return;
      channel.send(sentNs.length);
      sentNs.push(clock.nowNs());
      clock.setTimer(sendEveryMs, sendNext);
    };
    const channel = open({
      opened: sendNext,
      echoed: (numbers) => {
        for (const number of numbers) tally.arrived(number);
        const isPatient = tally.answered < count && (tally.overtaken === 0 || sentNs.length < count);
        if (isPatient) return;
        end.cancel();
        end = clock.setTimer(tally.answered < count ? overtakenMs : repetitionMs, finish);
      },
      closed: () => {
        end.cancel();
        resolve(tally.echoes());
      },
    });
  });
}

class EchoTally {
  readonly #clock: Clock;
  readonly #sentNs: readonly number[];
  readonly #times = new Map<number, number>();
  #repeated = 0;
  overtaken = 0;
  #latest = -1;

  constructor(clock: Clock, sentNs: readonly number[]) {
    this.#clock = clock;
    this.#sentNs = sentNs;
  }

  get answered(): number {
    return this.#times.size;
  }

  arrived(number: number): void {
    const sentNs = present(this.#sentNs[number], 'an echo of a message that was sent');
    if (this.#times.has(number)) {
      this.#repeated++;
      return;
    }
    this.#times.set(number, this.#clock.nowNs() - sentNs);
    if (number < this.#latest) this.overtaken++;
    this.#latest = Math.max(this.#latest, number);
  }

  echoes(): Echoes {
    const times = [...this.#times.values()].sort((a, b) => a - b);
    const median = times[Math.floor(times.length / 2)];
    return {
      sent: this.#sentNs.length,
      answered: times.length,
      repeated: this.#repeated,
      overtaken: this.overtaken,
      medianMs: median === undefined ? null : median / 1e6,
    };
  }
}
