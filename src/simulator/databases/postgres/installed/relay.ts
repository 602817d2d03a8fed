import { AbortedError } from '../../../../base/errors.ts';
import type { Sockets } from '../../../../base/ports/sockets.ts';
import type { Random } from '../../../../base/random.ts';
import { loadScaledDeadline } from '../../../../base/real/load-scaling.ts';
import { yieldRemedy, yieldTimeoutMs } from '../../../../base/subprocess/watchdog.ts';
import type { HookedMachine } from '../../../../system/machine-hooks.ts';
import {
  encodeError,
  encodeMessage,
  messageType,
  type PostgresMessage,
  readFields,
  replyType,
  requestType,
} from '../../../tracing/postgres-messages.ts';
import { runInRealTime } from '../../real-time.ts';
import { PostgresConnection, parseStartupSettings } from '../connection.ts';
import { wallClockUs } from '../content.ts';
import { rejectConfinedError } from './confinement.ts';
import type { PostgresInstance } from './instance.ts';
import { RequestQueue } from './request-queue.ts';
import { RelayedSession } from './session.ts';
import { defaultTimeouts, realSettingName } from './virtual-sql.ts';

/** The errors that end a wait for a lock. */
const lockWaitErrors = {
  deadlock: encodeError('ERROR', '40P01', 'deadlock detected'),
  lock: encodeError('ERROR', '55P03', 'canceling statement due to lock timeout'),
  statement: encodeError('ERROR', '57014', 'canceling statement due to statement timeout'),
  user: encodeError('ERROR', '57014', 'canceling statement due to user request'),
};

/** The transaction states that a backend reports in `ReadyForQuery`. */
const transactionStatus = { idle: 'I', open: 'T', failed: 'E' } as const;

/** A disconnect is queued behind the client's requests, as a request without messages. */
const disconnectRequest: readonly PostgresMessage[] = [];

/**
 * While a backend has not responded, it is polled to see whether it is blocked. The interval, in
 * real time, doubles from the first value up to the second.
 */
const firstPollMs = 2;
const maxPollMs = 100;

export interface RelayDeps {
  readonly instance: PostgresInstance;
  readonly machine: Pick<HookedMachine, 'node' | 'clock' | 'eventLoop' | 'log' | 'nextWriteDelay'>;
  readonly sockets: Sockets;
  readonly random: Random;
  readonly port: number;
  readonly settings: Readonly<Record<string, string>>;
  /**
   * Called when a client mentions `synchronous_commit`, to warn the user that commits may no longer
   * be durable.
   */
  readonly warnNotDurable: () => void;
  /** Called if the real server fails. */
  readonly onError: (error: Error) => void;
}

/**
 * Connects simulated clients to a real PostgreSQL server. Each client has a backend process of its
 * own, so transactions overlap as they do in production.
 *
 * Only one backend runs at a time, and virtual time stands still meanwhile. It runs until it has
 * responded or waits for a lock. A waiting backend is suspended with SIGSTOP. When locks are
 * released, the backends that acquire them are resumed one at a time. So the order of everything
 * follows from the seed.
 */
export class PostgresRelay {
  readonly #deps: RelayDeps;
  readonly #listener: { close(): void };
  readonly #sessions = new Map<PostgresConnection, RelayedSession>();
  /** The sessions that are waiting for a lock or sleeping, the longest waiter first. */
  readonly #waiting = new Set<RelayedSession>();
  /**
   * Queued pieces of work (*tasks*) that must all finish before virtual time may advance. The first
   * one is in progress.
   */
  readonly #tasks: (() => Promise<void>)[] = [];

  constructor(deps: RelayDeps) {
    this.#deps = deps;
    const listening = deps.sockets.listen(deps.port, (socket) => {
      const connection: PostgresConnection = new PostgresConnection(socket, {
        onStartup: (parameters) => this.#enqueue(() => this.#open(connection, parameters)),
        onRequest: (request) => this.#enqueue(() => this.#onRequest(connection, request)),
        onCancel: (pid) => this.#enqueue(() => this.#interrupt(this.#findWaiter(pid), lockWaitErrors.user)),
        onClose: () => this.#enqueue(() => this.#onRequest(connection, disconnectRequest)),
      });
    });
    if (!listening.ok) {
      throw listening.error;
    }
    this.#listener = listening.value;
  }

  /**
   * Ends every session like PostgreSQL's "fast" shutdown mode, which is the mode that Linux
   * packages and Docker images use.
   */
  shutDown(): void {
    this.#listener.close();
    for (const connection of [...this.#sessions.keys()]) {
      connection.endWithError('57P01', 'terminating connection due to administrator command');
    }
  }

  /** Runs `task` after all earlier ones, while virtual time stands still. */
  #enqueue(task: () => Promise<void>): void {
    this.#tasks.push(task);
    const isBusy = this.#tasks.length > 1;
    if (isBusy) {
      return;
    }
    const work = async (): Promise<void> => {
      while (this.#tasks.length > 0) {
        await this.#tasks[0]?.();
        await this.#continueUnblocked();
        this.#tasks.shift();
      }
    };
    runInRealTime(this.#deps.machine, work).catch(this.#deps.onError);
  }

  async #open(connection: PostgresConnection, parameters: ReadonlyMap<string, string>): Promise<void> {
    const { instance, random, settings } = this.#deps;
    const clientSettings = parseStartupSettings(parameters);
    if (clientSettings.some(([name]) => name === 'synchronous_commit')) {
      this.#deps.warnNotDurable();
    }

    const backend = instance.connect(clientSettings.map(([name, value]) => [realSettingName(name), value] as const));
    const requests = new RequestQueue(this.#deps.machine, () => this.#enqueue(() => this.#serve(session)));
    const session: RelayedSession = new RelayedSession(connection, backend, requests, {
      ...defaultTimeouts,
      ...settings,
      ...Object.fromEntries(clientSettings),
    });
    this.#sessions.set(connection, session);

    const startupReply = await backend.readResponse();
    if (!backend.isClosed) {
      await backend.query(`select setseed(${random.fraction()})`);
    }
    await this.#reply(session, startupReply);
  }

  /** An empty request means that the client has disconnected. */
  async #onRequest(connection: PostgresConnection, request: readonly PostgresMessage[]): Promise<void> {
    const session = this.#sessions.get(connection);
    if (session === undefined) {
      return;
    }
    if (request.some((item) => item.includes('synchronous_commit'))) {
      this.#deps.warnNotDurable();
    }
    session.requests.push(request);
    await this.#serve(session);
  }

  /**
   * Runs a session's queued requests. As on a real server, a disconnect goes unnoticed while the
   * client's previous request is still waiting for a lock or sleeping.
   */
  async #serve(session: RelayedSession): Promise<void> {
    const { instance, machine } = this.#deps;
    const { backend, connection, requests } = session;
    while (requests.isReady && !this.#waiting.has(session)) {
      const request = requests.take();
      session.cancelTimers();
      // A fault has delayed the request. The queue calls `#serve` again when the delay is over.
      if (request === null) {
        return;
      }
      const isDisconnect = request.length === 0;
      if (isDisconnect) {
        this.#sessions.delete(connection);
        await backend.close();
        return;
      }

      const nowUs = wallClockUs(machine.clock);
      const prepared = session.begin(request, nowUs);
      instance.setClock([session.transactionUs, nowUs, nowUs]);
      backend.send(prepared);
      await this.#runBackend(session);
    }
  }

  /** Lets a backend run until it has responded, waits for a lock, or sleeps. */
  async #runBackend(session: RelayedSession): Promise<void> {
    const { instance } = this.#deps;
    const { backend } = session;
    const deadline = loadScaledDeadline(yieldTimeoutMs());

    // A backend does not announce that it waits for a lock, so poll for that while it is silent.
    let pollMs = firstPollMs;
    while (!(await backend.respondsWithin(pollMs))) {
      if (deadline.isExpired()) {
        const description = `${this.#deps.machine.node} did not yield for ${yieldTimeoutMs() / 1000} s in a query`;
        throw new AbortedError('did-not-yield', description, { remedy: yieldRemedy });
      }
      const [blockers = []] = await instance.blockersOf([backend]);
      const isBlocked = blockers.length > 0;
      if (isBlocked) {
        instance.stop(backend);
      }
      if (isBlocked || backend.sleepMs !== null) {
        this.#waiting.add(session);
        this.#startWaitTimeouts(session);
        break;
      }
      pollMs = Math.min(2 * pollMs, maxPollMs);
    }

    if (!this.#waiting.has(session)) {
      await this.#reply(session, await backend.readResponse());
    }
    await this.#deliverNotifications(session);
  }

  /** Lets the sessions that have got their locks continue, the longest waiter first. */
  async #continueUnblocked(): Promise<void> {
    while (this.#waiting.size > 0) {
      const blockers = await this.#blockers();
      const unblocked = [...this.#waiting].find(
        (session) => session.backend.sleepMs === null && blockers.get(session)?.length === 0,
      );
      if (unblocked === undefined) {
        return;
      }
      await this.#continue(unblocked);
    }
  }

  /** Resumes a session that has acquired its lock or finished its sleep. */
  async #continue(session: RelayedSession): Promise<void> {
    const isAsleep = session.backend.sleepMs !== null;
    this.#endWait(session);
    if (isAsleep) {
      // The simulation's `pg_sleep` ends only when it is cancelled (see virtual-sql.ts).
      session.backend.signal('SIGINT');
    }
    await this.#runBackend(session);
    await this.#serve(session);
  }

  #endWait(session: RelayedSession): void {
    const { instance, machine } = this.#deps;
    this.#waiting.delete(session);
    session.backend.sleepMs = null;
    session.cancelTimers();
    instance.setClock([session.transactionUs, session.requestUs, wallClockUs(machine.clock)]);
    instance.resume(session.backend);
  }

  /** Maps each waiting session to the IDs of the processes that it waits for. */
  async #blockers(): Promise<ReadonlyMap<RelayedSession, readonly number[]>> {
    const waiting = [...this.#waiting];
    const blockers = await this.#deps.instance.blockersOf(waiting.map(({ backend }) => backend));
    return new Map(waiting.map((session, index) => [session, blockers[index] ?? []]));
  }

  #findWaiter(pid: number): RelayedSession | undefined {
    return [...this.#waiting].find(({ backend }) => backend.pid === pid);
  }

  /**
   * Starts the timeouts of a session that has begun to wait. As in PostgreSQL, each wait is checked
   * for a deadlock once.
   */
  #startWaitTimeouts(session: RelayedSession): void {
    const elapsedMs = (wallClockUs(this.#deps.machine.clock) - session.requestUs) / 1000;
    const statementMs = session.timeoutMs('statement_timeout');
    if (statementMs > 0) {
      // Stay above zero, which would disable the timeout.
      const remainingMs = Math.max(statementMs - elapsedMs, 0.001);
      this.#setTimeout(session, remainingMs, () => this.#interrupt(session, lockWaitErrors.statement));
    }

    const { sleepMs } = session.backend;
    if (sleepMs !== null) {
      this.#setTimeout(session, sleepMs, () => this.#continue(session));
      return;
    }
    this.#setTimeout(session, session.timeoutMs('lock_timeout'), () => this.#interrupt(session, lockWaitErrors.lock));
    this.#setTimeout(session, session.timeoutMs('deadlock_timeout'), () => this.#breakDeadlock(session));
  }

  /** Interrupts a session if it is part of a cycle in the wait-for graph. */
  async #breakDeadlock(session: RelayedSession): Promise<void> {
    const blockers = await this.#blockers();
    const blockingPids = new Set(blockers.get(session));
    // The loop also visits the IDs that it adds.
    for (const pid of blockingPids) {
      const waiter = this.#findWaiter(pid);
      for (const next of (waiter && blockers.get(waiter)) ?? []) {
        blockingPids.add(next);
      }
    }
    if (blockingPids.has(session.backend.pid)) {
      await this.#interrupt(session, lockWaitErrors.deadlock);
    }
  }

  /**
   * Queues `task` after `timeoutMs` of virtual time. A timeout of zero is disabled, as in
   * PostgreSQL.
   */
  #setTimeout(session: RelayedSession, timeoutMs: number, task: () => Promise<void>): void {
    if (timeoutMs > 0) {
      session.timers.push(this.#deps.machine.clock.setTimer(timeoutMs, () => this.#enqueue(task)));
    }
  }

  /** Cancels the request of a waiting session, and responds with `error`. */
  async #interrupt(session: RelayedSession | undefined, error: PostgresMessage): Promise<void> {
    if (session === undefined) {
      return;
    }
    session.backend.signal('SIGINT');
    this.#endWait(session);
    const replies = await session.backend.readResponse();
    await this.#reply(
      session,
      replies.map((item) => (messageType(item) === replyType.error ? error : item)),
    );
    await this.#serve(session);
  }

  /**
   * Forwards `NOTIFY` messages to the listening clients. The server sends these asynchronously, so
   * each idle listener's backend gets a `Sync`: once it has answered, it has sent all pending
   * notifications.
   */
  async #deliverNotifications(sender: RelayedSession): Promise<void> {
    for (const session of this.#sessions.values()) {
      const { backend, connection, mayListen } = session;
      const isIdle = backend.status === transactionStatus.idle && !this.#waiting.has(session);
      if (!mayListen || session === sender || !isIdle) {
        continue;
      }
      backend.send([encodeMessage(requestType.sync)]);
      const replies = await backend.readResponse();
      const notifications = replies.filter((item) => messageType(item) !== replyType.readyForQuery);
      if (notifications.length > 0) {
        connection.send(Buffer.concat(notifications));
      }
    }
  }

  async #reply(session: RelayedSession, received: readonly PostgresMessage[]): Promise<void> {
    const { instance } = this.#deps;
    const { backend, connection, requests } = session;
    // The queue may hold back replies while a fault delays the rest of their request.
    const replies = requests.release(received, backend.isClosed);

    // If the backend has exited, check that the server is still up. If it is not, this query
    // throws, so that the system under test is not blamed.
    if (backend.isClosed) {
      await instance.query('select');
    }
    this.#logErrors(replies);

    // Drop the server's `CopyInResponse`, because the simulated connection has already sent one to
    // the client. If that message is the last reply, the server is waiting for data that it will
    // never get.
    const forwarded = replies.filter((item) => messageType(item) !== replyType.copyInResponse);
    if (replies.map(messageType).at(-1) === replyType.copyInResponse) {
      throw new Error('COPY FROM STDIN is only simulated as a separate simple query');
    }
    if (forwarded.length > 0) {
      connection.send(Buffer.concat(forwarded));
    }

    const isInTransaction = backend.status === transactionStatus.open || backend.status === transactionStatus.failed;
    if (backend.isClosed) {
      connection.end();
    } else if (isInTransaction) {
      this.#startIdleTimeout(session);
    }
  }

  /**
   * Logs errors as the server would. Throws if an error comes from SQL that the simulator forbids
   * (confinement.ts), since a real server would not have raised it.
   */
  #logErrors(replies: readonly PostgresMessage[]): void {
    const errors = replies.filter((item) => messageType(item) === replyType.error);
    for (const fields of errors.map(readFields)) {
      const severity = fields.get('V');
      const message = fields.get('M');
      rejectConfinedError(message ?? '');
      this.#deps.machine.log(`${severity}:  ${message}`);
    }
  }

  #startIdleTimeout(session: RelayedSession): void {
    this.#setTimeout(session, session.timeoutMs('idle_in_transaction_session_timeout'), async () => {
      const text = 'terminating connection due to idle-in-transaction timeout';
      this.#deps.machine.log(`FATAL:  ${text}`);
      session.connection.endWithError('25P03', text);
    });
  }
}
