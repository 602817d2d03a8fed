import { AbortedError } from '../../../../base/errors.ts';
import type { Sockets } from '../../../../base/ports/sockets.ts';
import type { Random } from '../../../../base/random.ts';
import { patientDeadline } from '../../../../base/real/patience.ts';
import { yieldRemedy, yieldTimeoutMs } from '../../../../base/subprocess/watchdog.ts';
import type { SimulatedMachine } from '../../../../system/definition.ts';
import { errorMessage, fieldsOf, letterOf, message, type PostgresMessage } from '../../../tracing/postgres-messages.ts';
import { inRealTime } from '../../real-time.ts';
import { PostgresConnection, settingsIn } from '../connection.ts';
import { wallUsOf } from '../content.ts';
import type { PostgresInstance } from './instance.ts';
import { RelayedSession } from './session.ts';
import { defaultTimeouts, realSetting } from './virtual-sql.ts';

/** The errors that end a wait for a lock. */
const endsOfWaits = {
  deadlock: errorMessage('ERROR', '40P01', 'deadlock detected'),
  lock: errorMessage('ERROR', '55P03', 'canceling statement due to lock timeout'),
  statement: errorMessage('ERROR', '57014', 'canceling statement due to statement timeout'),
  user: errorMessage('ERROR', '57014', 'canceling statement due to user request'),
};

export interface RelayParts {
  readonly instance: PostgresInstance;
  readonly machine: Pick<SimulatedMachine, 'node' | 'clock' | 'eventLoop' | 'log'>;
  readonly sockets: Sockets;
  readonly random: Random;
  readonly port: number;
  readonly settings: Readonly<Record<string, string>>;
  /** Called when a client mentions `synchronous_commit`, which it may be turning off. */
  readonly mayLoseCommits: () => void;
  /** Called if the real server fails. */
  readonly failed: (error: Error) => void;
}

/**
 * Connects simulated clients to a real PostgreSQL server. Each client has a backend process of its own, so transactions overlap as they do in
 * production.
 *
 * Only one backend runs at a time, and virtual time stands still meanwhile. It runs until it has answered or waits for a lock. A waiting backend is
 * stopped, and those that have got their locks continue one after the other. So the order of everything follows from the seed.
 */
export class PostgresRelay {
  readonly #parts: RelayParts;
  readonly #sessions = new Map<PostgresConnection, RelayedSession>();
  /** The sessions that wait for a lock, in the order in which they began to. */
  readonly #waiting = new Set<RelayedSession>();
  /** The work that remains before virtual time may advance. The first step is in progress. */
  readonly #steps: (() => Promise<void>)[] = [];

  constructor(parts: RelayParts) {
    this.#parts = parts;
    const listening = parts.sockets.listen(parts.port, (socket) => {
      const connection: PostgresConnection = new PostgresConnection(socket, parts.machine.clock, {
        opened: (parameters) => this.#plan(() => this.#open(connection, parameters)),
        asked: (request) => this.#plan(() => this.#ask(connection, request)),
        cancelled: (pid) => this.#plan(() => this.#interrupt(this.#waiterOf(pid), endsOfWaits.user)),
        closed: () => this.#plan(() => this.#ask(connection, [])),
      });
    });
    if (!listening.ok) throw listening.error;
  }

  #plan(step: () => Promise<void>): void {
    if (this.#steps.push(step) > 1) return;
    const work = async (): Promise<void> => {
      for (; this.#steps.length > 0; this.#steps.shift()) {
        await this.#steps[0]?.();
        await this.#resumeWaiters();
      }
    };
    inRealTime(this.#parts.machine, work).catch(this.#parts.failed);
  }

  async #open(connection: PostgresConnection, parameters: ReadonlyMap<string, string>): Promise<void> {
    const { instance, random, settings } = this.#parts;
    const given = settingsIn(parameters);
    if (given.some(([name]) => name === 'synchronous_commit')) this.#parts.mayLoseCommits();
    const backend = instance.connect(given.map(([name, value]) => [realSetting(name), value] as const));
    const session = new RelayedSession(connection, backend, {
      ...defaultTimeouts,
      ...settings,
      ...Object.fromEntries(given),
    });
    this.#sessions.set(connection, session);
    const welcome = await backend.answer();
    if (!backend.isClosed) await backend.query(`select setseed(${random.fraction()})`);
    await this.#reply(session, welcome);
  }

  async #ask(connection: PostgresConnection, request: readonly PostgresMessage[]): Promise<void> {
    const session = this.#sessions.get(connection);
    if (session === undefined) return;
    if (request.some((each) => each.includes('synchronous_commit'))) this.#parts.mayLoseCommits();
    session.requests.push(request);
    await this.#serve(session);
  }

  /** Runs a session's queued requests. Like a real server, it does not notice that a client has left while the client's request is waiting. */
  async #serve(session: RelayedSession): Promise<void> {
    const { instance, machine } = this.#parts;
    const { backend, connection, requests } = session;
    while (requests.length > 0 && !this.#waiting.has(session)) {
      const request = requests.shift() ?? [];
      session.cancelTimers();
      if (request.length === 0) {
        this.#sessions.delete(connection);
        await backend.close();
        return;
      }
      const nowUs = wallUsOf(machine.clock);
      const prepared = session.begin(request, nowUs);
      instance.setClock([session.transactionUs, nowUs, nowUs]);
      backend.send(prepared);
      await this.#run(session);
    }
  }

  /** Lets a backend run until it has answered or waits for a lock. */
  async #run(session: RelayedSession): Promise<void> {
    const { instance } = this.#parts;
    const { backend } = session;
    const deadline = patientDeadline(yieldTimeoutMs());
    for (let waitMs = 2; !(await backend.answersWithin(waitMs)); waitMs = Math.min(2 * waitMs, 100)) {
      if (deadline.isOver()) {
        const what = `${this.#parts.machine.node} did not yield for ${yieldTimeoutMs() / 1000} s in a query`;
        throw new AbortedError('did-not-yield', what, { remedy: yieldRemedy });
      }
      const [blockers = []] = await instance.blockersOf([backend]);
      if (blockers.length === 0) continue;
      instance.stop(backend);
      this.#waiting.add(session);
      this.#limitWait(session);
      break;
    }
    if (!this.#waiting.has(session)) await this.#reply(session, await backend.answer());
    await this.#deliverNotifications(session);
  }

  async #resumeWaiters(): Promise<void> {
    while (this.#waiting.size > 0) {
      const [free] = [...(await this.#blockers())].find(([, blockers]) => blockers.length === 0) ?? [];
      if (free === undefined) return;
      this.#resume(free);
      await this.#run(free);
      await this.#serve(free);
    }
  }

  #resume(session: RelayedSession): void {
    const { instance, machine } = this.#parts;
    this.#waiting.delete(session);
    session.cancelTimers();
    instance.setClock([session.transactionUs, session.requestUs, wallUsOf(machine.clock)]);
    instance.resume(session.backend);
  }

  /** Maps each waiting session to the IDs of the processes that it waits for. */
  async #blockers(): Promise<ReadonlyMap<RelayedSession, readonly number[]>> {
    const waiting = [...this.#waiting];
    const blockers = await this.#parts.instance.blockersOf(waiting.map(({ backend }) => backend));
    return new Map(waiting.map((session, place) => [session, blockers[place] ?? []]));
  }

  #waiterOf(pid: number): RelayedSession | undefined {
    return [...this.#waiting].find(({ backend }) => backend.pid === pid);
  }

  /** Starts the timeouts of a session that has begun to wait. As in PostgreSQL, each wait is checked for a deadlock once. */
  #limitWait(session: RelayedSession): void {
    const passedMs = (wallUsOf(this.#parts.machine.clock) - session.requestUs) / 1000;
    const statementMs = session.timeoutMs('statement_timeout');
    this.#after(session, statementMs && Math.max(statementMs - passedMs, 0.001), () =>
      this.#interrupt(session, endsOfWaits.statement),
    );
    this.#after(session, session.timeoutMs('lock_timeout'), () => this.#interrupt(session, endsOfWaits.lock));
    this.#after(session, session.timeoutMs('deadlock_timeout'), async () => {
      const blockers = await this.#blockers();
      const awaited = new Set(blockers.get(session));
      for (const pid of awaited) {
        const waiter = this.#waiterOf(pid);
        for (const next of (waiter && blockers.get(waiter)) ?? []) awaited.add(next);
      }
      if (awaited.has(session.backend.pid)) await this.#interrupt(session, endsOfWaits.deadlock);
    });
  }

  /** Plans a step for after a timeout in virtual time, unless the timeout is zero. */
  #after(session: RelayedSession, timeoutMs: number, step: () => Promise<void>): void {
    if (timeoutMs > 0) session.timers.push(this.#parts.machine.clock.setTimer(timeoutMs, () => this.#plan(step)));
  }

  /** Cancels the request of a waiting session, and answers it with `error`. */
  async #interrupt(session: RelayedSession | undefined, error: PostgresMessage): Promise<void> {
    if (session === undefined) return;
    session.backend.signal('SIGINT');
    this.#resume(session);
    const replies = await session.backend.answer();
    await this.#reply(
      session,
      replies.map((each) => (letterOf(each) === 'E' ? error : each)),
    );
    await this.#serve(session);
  }

  /** Forwards notifications, which the server sends on its own. An idle listener has sent them all once it has answered a `Sync`. */
  async #deliverNotifications(sender: RelayedSession): Promise<void> {
    for (const session of this.#sessions.values()) {
      const { backend, connection, mayListen } = session;
      if (!mayListen || session === sender || backend.status !== 'I' || this.#waiting.has(session)) continue;
      backend.send([message('S')]);
      const news = (await backend.answer()).filter((each) => letterOf(each) !== 'Z');
      if (news.length > 0) connection.send(Buffer.concat(news), false);
    }
  }

  async #reply(session: RelayedSession, replies: readonly PostgresMessage[]): Promise<void> {
    const { instance, machine } = this.#parts;
    const { backend, connection } = session;
    // A backend may end with the whole server, which is not the fault of the system under test. In that case this query fails.
    if (backend.isClosed) await instance.query('select');
    for (const fields of replies.filter((each) => letterOf(each) === 'E').map(fieldsOf)) {
      machine.log(`${fields.get('V')}:  ${fields.get('M')}`);
    }
    // The connection has sent `CopyInResponse` already.
    const forwarded = replies.filter((each) => letterOf(each) !== 'G');
    if (forwarded.length < replies.length && letterOf(replies.at(-1) ?? message('Z')) === 'G') {
      throw new Error('COPY FROM STDIN is simulated only as a simple query of its own');
    }
    if (forwarded.length > 0) connection.send(Buffer.concat(forwarded), false);
    if (backend.isClosed) connection.end();
    else if (backend.status === 'T' || backend.status === 'E') {
      this.#after(session, session.timeoutMs('idle_in_transaction_session_timeout'), async () => {
        const text = 'terminating connection due to idle-in-transaction timeout';
        machine.log(`FATAL:  ${text}`);
        connection.refuse('25P03', text);
      });
    }
  }
}
