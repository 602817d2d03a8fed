import { type Callback, failure, type Outcome, success } from '../../base/errors.ts';
import type { Clock, Timer } from '../../base/ports/clock.ts';
import { errorOfAnswer, RaftError } from '../errors.ts';
import type { Answer } from '../protocol/messages.ts';

/** A request's place in the log. `index` counts all entries, while `position` counts only messages. */
export interface Place {
  readonly index: number;
  readonly position: number;
}

interface Waiter {
  readonly done: Callback<Place>;
  readonly timeout: Timer;
}

/** The callers waiting for the answer to a single protocol request. */
interface Group {
  /** The request id; null until the request is submitted to the protocol. */
  requestId: number | null;
  readonly waiters: Set<Waiter>;
}

/** The requests that the protocol has not answered yet. Reads issued in the same event loop turn share one request. */
export class WaitingRequests {
  readonly #clock: Clock;
  readonly #boot: number;
  readonly #gaveUp: (requestId: number) => void;
  readonly #groups = new Map<number, Group>();
  #nextReads = newGroup();
  #last = 0;

  /**
   * `boot` is the number of times the node has started, and keeps request ids unique across restarts. `gaveUp` is called with a request's id once all
   * of its callers have timed out.
   */
  constructor(clock: Clock, boot: number, gaveUp: (requestId: number) => void) {
    this.#clock = clock;
    this.#boot = boot;
    this.#gaveUp = gaveUp;
  }

  /** Adds a request and returns its id. `done` receives the answer, or an error if the request times out. */
  add(timeoutMs: number, done: Callback<Place>): number {
    const group = newGroup();
    this.#join(group, timeoutMs, done);
    return this.#register(group);
  }

  /** Adds a read to the current read group. All reads in a group share one request. */
  addRead(timeoutMs: number, done: Callback<Place>): void {
    this.#join(this.#nextReads, timeoutMs, done);
  }

  /** Closes the current read group, so that later reads join a new one. Returns the group's request id, or null if the group is empty. */
  takeReads(): number | null {
    const group = this.#nextReads;
    if (group.waiters.size === 0) return null;
    this.#nextReads = newGroup();
    return this.#register(group);
  }

  has(requestId: number): boolean {
    return this.#groups.has(requestId);
  }

  answer(requestId: number, answer: Answer): void {
    const outcome: Outcome<Place> = answer.ok ? success(answer) : failure(errorOfAnswer(answer));
    const group = this.#groups.get(requestId);
    this.#groups.delete(requestId);
    if (group !== undefined) end(group, outcome);
  }

  /** Fails all pending requests with `error`. */
  endAll(error: RaftError): void {
    const groups = [...this.#groups.values(), this.#nextReads];
    this.#groups.clear();
    this.#nextReads = newGroup();
    for (const group of groups) end(group, failure(error));
  }

  #join(group: Group, timeoutMs: number, done: Callback<Place>): void {
    const timeout = this.#clock.setTimer(timeoutMs, () => {
      group.waiters.delete(waiter);
      if (group.waiters.size === 0 && group.requestId !== null) {
        this.#groups.delete(group.requestId);
        this.#gaveUp(group.requestId);
      }
      done(failure(new RaftError('timeout', `not done within ${Math.round(timeoutMs)} ms`, false)));
    });
    const waiter = { done, timeout };
    group.waiters.add(waiter);
  }

  #register(group: Group): number {
    const requestId = this.#boot * 0x1_0000_0000 + ++this.#last;
    group.requestId = requestId;
    this.#groups.set(requestId, group);
    return requestId;
  }
}

function newGroup(): Group {
  return { requestId: null, waiters: new Set() };
}

function end({ waiters }: Group, outcome: Outcome<Place>): void {
  for (const { timeout, done } of waiters) {
    timeout.cancel();
    done(outcome);
  }
}
