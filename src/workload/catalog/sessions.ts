import { present } from '../../base/assert.ts';
import type { Deadline } from '../../base/ports/clock.ts';
import { checkTotalOrder } from '../../checker/total-order.ts';
import type { Completion, Invocation } from '../../system/tested-node.ts';
import type { SessionClient } from '../../system/typed-clients.ts';
import { mix } from '../generators.ts';
import type { Perform, Workload, WorkloadContext, WorkloadRun } from '../workload.ts';
import { broadcast } from './broadcast.ts';

/**
 * Sends half of the messages in the same way as the `broadcast` workload, and the other half in sessions. A session message is resent until it is
 * acknowledged, but must be delivered only once.
 */
export const sessions: Workload<SessionClient> = {
  name: 'sessions',
  summary:
    'sends messages again, through any node, until each is acknowledged; judged by whether all are delivered once',
  start: (context) => new SessionsRun(context),
  operations: {
    ...broadcast.operations,
    'open-session': (client) => client.openSession(),
    send: async (client, { message, session, number, acknowledged }: Attempt) => ({
      message,
      position: await client.send(message, session, number, acknowledged),
    }),
  },
  checkers: { 'total-order': checkTotalOrder },
};

/** One attempt to send a message. This is the value of a `send` operation. */
interface Attempt {
  readonly message: string;
  readonly session: string | number;
  readonly number: number;
  /** All of the session's messages up to this number have been acknowledged. */
  readonly acknowledged: number;
}

interface Session {
  readonly id: string | number;
  /** The number of the last message sent in this session, or 0 if none has been sent. */
  last: number;
  /** Unacknowledged messages, keyed by number. */
  readonly open: Map<number, { isUnderWay: boolean; failures: number }>;
}

/** The maximum number of in-flight messages per session. Allowing more than one means that an old message may be resent after newer ones. */
const mostUnderWay = 3;

/** The number of failures after which a message is abandoned. By that point, the system has probably dropped the session silently. */
const mostFailures = 50;
const expired = 'session-expired';

/**
 * One run of the workload. Each client talks to its own node, and clients take turns using a session. A resent message therefore usually reaches a
 * different node, which must recognize it as a duplicate.
 */
class SessionsRun implements WorkloadRun {
  readonly next: WorkloadRun['next'];
  readonly #context: WorkloadContext;
  readonly #plain: WorkloadRun;
  readonly #sessions = new Map<Session['id'], Session>();
  /**
   * A queue of free send slots, each represented by the session that it belongs to. A session has three slots, so it appears three times when it has
   * nothing in flight. A send takes the first slot, and its completion returns the slot to the back.
   */
  readonly #idle: Session[] = [];

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#plain = broadcast.start(context);
    this.next = mix([1, (client) => this.#plain.next(client)], [1, () => this.#use(this.#idle.shift())]);
  }

  probe(node: string): Invocation {
    return this.#plain.probe(node);
  }

  completed(invocation: Invocation, completion: Completion, client: number): void {
    const isOk = completion.type === 'ok';
    if (invocation.f === 'open-session') {
      if (isOk) this.#open(completion.value as Session['id']);
    } else if (invocation.f === 'send') {
      const { session: id, number } = invocation.value as Attempt;
      const session = present(this.#sessions.get(id), 'a session was opened');
      const sent = present(session.open.get(number), 'a message is open until it is acknowledged');
      sent.isUnderWay = false;
      if (isOk) session.open.delete(number);
      else sent.failures += completion.error?.code === expired ? mostFailures : 1;
      if (sent.failures < mostFailures) this.#idle.push(session);
    } else {
      this.#plain.completed?.(invocation, completion, client);
    }
  }

  /** Resends messages until they are acknowledged, so that none is left with an unknown outcome. */
  async settle(perform: Perform, deadline: Deadline, nodes: readonly string[]): Promise<void> {
    const { random } = this.#context;
    for (;;) {
      const at = this.#idle.findIndex((session) => waitingIn(session) !== null);
      const [session] = at < 0 || deadline.isExpired() ? [] : this.#idle.splice(at, 1);
      const number = session === undefined ? null : waitingIn(session);
      if (session === undefined || number === null) break;
      await perform(random.pick(nodes), attempt(session, number));
    }
    await this.#plain.settle?.(perform, deadline, nodes);
  }

  #open(id: Session['id']): void {
    const session: Session = { id, last: 0, open: new Map() };
    this.#sessions.set(id, session);
    for (let count = 0; count < mostUnderWay; count++) this.#idle.push(session);
  }

  /** Resends one of the session's unacknowledged messages, or sends a new one. Opens a session if none is available. */
  #use(session: Session | undefined): Invocation {
    if (session === undefined) return { f: 'open-session' };
    const waiting = waitingIn(session);
    const isAgain = session.open.size >= mostUnderWay || this.#context.random.integer(0, 1) === 1;
    if (waiting !== null && isAgain) return attempt(session, waiting);
    session.last++;
    return attempt(session, session.last);
  }
}

/** Returns the number of an unacknowledged message that is not in flight, or null if there is none. */
function waitingIn({ open }: Session): number | null {
  for (const [number, { isUnderWay }] of open) if (!isUnderWay) return number;
  return null;
}

function attempt({ id, last, open }: Session, number: number): Invocation {
  open.set(number, { isUnderWay: true, failures: open.get(number)?.failures ?? 0 });
  const acknowledged = Math.min(last + 1, ...open.keys()) - 1;
  return { f: 'send', value: { message: `s${id}-${number}`, session: id, number, acknowledged } satisfies Attempt };
}
