import { present } from '../../base/assert.ts';
import type { Deadline } from '../../base/ports/clock.ts';
import type { Completion, Invocation } from '../../system/tested-node.ts';
import type { SessionClient } from '../../system/typed-clients.ts';
import { mix } from '../generators.ts';
import type { Lag, Perform, Workload, WorkloadContext, WorkloadRun } from '../workload.ts';
import { BroadcastRun, broadcast } from './broadcast.ts';

const expiredCode = 'session-expired';

/**
 * Sends half of the messages in the same way as the `broadcast` workload, and the other half in
 * sessions. A session message is resent until it is acknowledged, but must be delivered only once.
 */
export const sessions: Workload<SessionClient> = {
  ...broadcast,
  name: 'sessions',
  summary: 'retries messages on any node until they are acknowledged; checks that each is delivered exactly once',
  start: (context) => new SessionsRun(context),
  operations: {
    ...broadcast.operations,
    'open-session': (client) => client.openSession(),
    send: async (client, { message, session, number, acknowledged }: Attempt) => ({
      message,
      position: await client.send(message, session, number, acknowledged),
    }),
  },
  // `declines` lists the error codes that are normal results, which a healthy system may return.
  traits: { ...broadcast.traits, send: { declines: [expiredCode] } },
};

/** One attempt to send a message. This is the value of a `send` operation. */
interface Attempt {
  readonly message: string;
  readonly session: string | number;
  /** The message's sequence number in its session, starting at 1. */
  readonly number: number;
  /** All of the session's messages up to this number have been acknowledged. */
  readonly acknowledged: number;
}

interface Session {
  readonly id: string | number;
  /** The number of the last message sent in this session, or 0 if none has been sent. */
  last: number;
  /** Unacknowledged messages, keyed by number. */
  readonly unacknowledged: Map<number, { isInFlight: boolean; failures: number }>;
}

/**
 * The maximum number of in-flight messages per session. Allowing more than one means that an old
 * message may be resent after newer ones.
 */
const maxInFlight = 3;

/**
 * The number of failures after which a message is abandoned. By that point, the system has probably
 * dropped the session silently.
 */
const maxFailures = 50;

/**
 * One run of the workload. Each client talks to its own node, and clients take turns using a
 * session. A resent message therefore usually reaches a different node, which must recognize it as
 * a duplicate.
 */
class SessionsRun implements WorkloadRun {
  readonly next: WorkloadRun['next'];
  readonly #context: WorkloadContext;
  readonly #broadcast: BroadcastRun;
  readonly #sessions = new Map<Session['id'], Session>();
  #newest: Session | undefined;
  /**
   * A queue of free send slots, each represented by the session that it belongs to. A session has
   * three slots, so it appears three times when it has nothing in flight. A send takes the first
   * slot, and its completion returns the slot to the back.
   */
  #freeSlots: Session[] = [];
  /** Forces an `open-session` after the faults, to show that the system can still open sessions. */
  #needsSession = false;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#broadcast = new BroadcastRun(context);
    const send = () => this.#nextSend(this.#needsSession ? undefined : this.#freeSlots.shift());
    this.next = mix([1, (client) => this.#broadcast.next(client)], [1, send]);
  }

  probe(node: string): Invocation {
    return this.#broadcast.probe(node);
  }

  completed(invocation: Invocation, completion: Completion): void {
    this.#broadcast.completed(invocation, completion);
    if (invocation.f === 'send') {
      this.#completeSend(invocation.value as Attempt, completion);
    } else if (invocation.f === 'open-session' && completion.type === 'ok') {
      this.#open(completion.value as Session['id']);
    }
  }

  #completeSend({ session: id, number }: Attempt, completion: Completion): void {
    const session = present(this.#sessions.get(id), 'unknown session ID');
    const sent = present(session.unacknowledged.get(number), 'the message is not pending');
    sent.isInFlight = false;
    if (completion.type === 'ok') {
      session.unacknowledged.delete(number);
    } else if (completion.error?.code === expiredCode) {
      // The message is abandoned at once.
      sent.failures = maxFailures;
      this.#dropUnusedSessions();
    } else {
      sent.failures++;
    }

    // The slot of an abandoned message is never freed. So a session whose messages all fail runs
    // out of slots, and is no longer used.
    if (sent.failures < maxFailures) {
      this.#freeSlots.push(session);
    }
  }

  /**
   * Stops using the sessions that have not sent a message yet, except the newest, because they have
   * probably expired too. `open-session` requests pile up during an outage and then succeed
   * together. The system keeps a limited number of sessions, so it evicts the earlier ones. Trying
   * each of those would fail many sends in a row, and the checker would report that the system
   * makes no progress.
   *
   * Allowing only one pending `open-session` would also avoid the evictions. But if a bug made
   * those requests fail, there would be too few failures for the checker to notice.
   */
  #dropUnusedSessions(): void {
    this.#freeSlots = this.#freeSlots.filter((session) => session.last > 0 || session === this.#newest);
  }

  /**
   * Called after all faults are healed, before the final reads. Resends messages until they are
   * acknowledged, so that none is left with an unknown outcome.
   */
  async settle(perform: Perform, deadline: Deadline, nodes: readonly string[]): Promise<boolean> {
    const { random } = this.#context;
    this.#needsSession = true;
    for (;;) {
      const index = this.#freeSlots.findIndex((session) => findRetryable(session) !== null);
      if (index < 0 || deadline.isExpired()) {
        break;
      }
      const session = this.#freeSlots.splice(index, 1)[0]!;
      await perform(random.pick(nodes), startAttempt(session, findRetryable(session)!));
    }

    return this.#broadcast.settle(perform, deadline, nodes);
  }

  lag(nodes: readonly string[]): Lag {
    return this.#broadcast.lag(nodes);
  }

  #open(id: Session['id']): void {
    const session: Session = { id, last: 0, unacknowledged: new Map() };
    this.#sessions.set(id, session);
    this.#newest = session;
    this.#needsSession = false;
    for (let count = 0; count < maxInFlight; count++) {
      this.#freeSlots.push(session);
    }
  }

  /**
   * Resends one of the session's unacknowledged messages, or sends a new one. Opens a session if
   * none is available.
   */
  #nextSend(session: Session | undefined): Invocation {
    if (session === undefined) {
      return { f: 'open-session' };
    }
    const retryable = findRetryable(session);
    const shouldRetry = session.unacknowledged.size >= maxInFlight || this.#context.random.integer(0, 1) === 1;
    if (retryable !== null && shouldRetry) {
      return startAttempt(session, retryable);
    }
    session.last++;
    return startAttempt(session, session.last);
  }
}

/**
 * Returns the number of an unacknowledged message that is not in flight, or null if there is none.
 */
function findRetryable({ unacknowledged }: Session): number | null {
  for (const [number, { isInFlight }] of unacknowledged) {
    if (!isInFlight) {
      return number;
    }
  }
  return null;
}

function startAttempt({ id, last, unacknowledged }: Session, number: number): Invocation {
  const failures = unacknowledged.get(number)?.failures ?? 0;
  unacknowledged.set(number, { isInFlight: true, failures });
  const firstUnacknowledged = Math.min(last + 1, ...unacknowledged.keys());
  const acknowledged = firstUnacknowledged - 1;
  return { f: 'send', value: { message: `s${id}-${number}`, session: id, number, acknowledged } satisfies Attempt };
}
