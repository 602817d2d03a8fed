import type { Clock, Timer } from '../../../base/ports/clock.ts';
import type { Sockets } from '../../../base/ports/sockets.ts';
import {
  fieldsOf,
  int32,
  letterOf,
  message,
  type PostgresMessage,
  splitMessages,
  textsIn,
} from '../../tracing/postgres-messages.ts';
import { PostgresConnection, processOf, settingsIn, welcome } from './connection.ts';
import type { PostgresEngine } from './engine.ts';
import { timeoutMsOf } from './installed/virtual-sql.ts';
import { pgliteRefusal, requireGenuineError, requireSupported, settingChangedCode } from './limits.ts';
import { PostgresSession, type SessionRequest } from './session.ts';
import { applyListens, customSettingsIn, sqlText } from './statements.ts';

/**
 * How long a client may be idle while others wait for it, and how long a request may wait in all. A short wait looks like a slow server. A longer
 * one could cause timeouts that a real server would not, and the system would be blamed for them.
 */
const maxIdleMs = 80;
const maxWaitMs = 1000;

export interface ServerParts {
  readonly engine: PostgresEngine;
  readonly clock: Clock;
  readonly sockets: Sockets;
  readonly port: number;
  readonly database: string;
  readonly user: string;
  readonly log: (line: string) => void;
  /** Called when PostgreSQL exits with an error, or with a `UsageError` if a request cannot be simulated. */
  readonly ended: (error: Error) => void;
}

/** The parameters that the server reports to each client. */
const toldParameters = [
  ...['server_version', 'server_encoding', 'client_encoding', 'DateStyle', 'IntervalStyle', 'TimeZone'],
  ...['integer_datetimes', 'standard_conforming_strings', 'is_superuser', 'session_authorization'],
  ...['application_name', 'default_transaction_read_only', 'in_hot_standby', 'scram_iterations', 'search_path'],
];

/**
 * A PostgreSQL server that lends an engine's single session to one client at a time. A client keeps it until its transaction has ended and it has
 * no state left that others would see, such as a temporary table. Only settings, prepared statements and `LISTEN` are kept for each client.
 */
export class PostgresServer {
  readonly #parts: ServerParts;
  readonly #sessions = new Set<PostgresSession>();
  readonly #parameters: readonly (readonly [name: string, value: string])[];
  readonly #mostSessions: number;
  readonly #walDelayMs: number;
  /** Whether a commit may return before its data is flushed to disk, because `synchronous_commit` may be off. */
  #commitsEarly: boolean;
  /** The client that the engine served last. */
  #active: PostgresSession | null = null;
  /** The active client's transaction status: idle, in a transaction, in a failed one, or null in the middle of an extended query. */
  #status: string | null = 'I';
  #lastResponseNs = 0;
  #queue: SessionRequest[] = [];
  /** Maps each of the engine's prepared statements to the session that owns it. */
  readonly #statements = new Map<string, number>();
  #lastSession = 0;
  #idle: Timer | null = null;
  #walWriter: Timer | null = null;
  #isWalDue = false;

  constructor(parts: ServerParts) {
    this.#parts = parts;
    const { engine, sockets, port } = parts;
    const names = [...toldParameters, 'max_connections', 'synchronous_commit'];
    const settings = names.map((name) => `current_setting('${name}')`).join();
    const walDelay = `extract(epoch from current_setting('wal_writer_delay')::interval) * 1000`;
    const [values = []] = engine.query(`select ${settings}, ${walDelay}`);
    const settingOf = (name: string): string => values[names.indexOf(name)] ?? '';
    this.#parameters = toldParameters.map((name) => [
      name,
      name === 'session_authorization' ? parts.user : settingOf(name),
    ]);
    this.#mostSessions = Number(settingOf('max_connections'));
    this.#commitsEarly = settingOf('synchronous_commit') === 'off';
    this.#walDelayMs = Number(values.at(-1));
    const listening = sockets.listen(port, (socket) => {
      const connection: PostgresConnection = new PostgresConnection(socket, parts.clock, {
        opened: (parameters) => this.#open(connection, parameters),
        asked: (messages) => this.#ask(connection, messages),
        // A request runs at once or after a short wait, so it is as if every cancellation came too late.
        cancelled: () => undefined,
        closed: () => this.#ask(connection, []),
      });
    });
    if (!listening.ok) throw listening.error;
  }

  #open(connection: PostgresConnection, parameters: ReadonlyMap<string, string>): void {
    const { user, database, log } = this.#parts;
    const { user: asked = user, database: wanted = asked } = Object.fromEntries(parameters);
    if (wanted !== database) {
      log(`FATAL:  database "${wanted}" does not exist`);
      connection.refuse('3D000', `database "${wanted}" does not exist; this simulated server has only "${database}"`);
      return;
    }
    if (this.#sessions.size >= this.#mostSessions) {
      log('FATAL:  sorry, too many clients already');
      connection.refuse('53300', 'sorry, too many clients already');
      return;
    }
    const settings = settingsIn(parameters).filter(
      ([name]) => !/^(user$|database$|client_encoding|replication|_pq_)/.test(name),
    );
    if (asked !== user) settings.unshift(['session_authorization', asked]);
    this.#lastSession += 1;
    const session = new PostgresSession(this.#lastSession, connection, settings);
    this.#sessions.add(session);
    connection.send(welcome(session.id, this.#parameters), false);
  }

  /** Queues a request. An empty request means that the client has disconnected. */
  #ask(connection: PostgresConnection, messages: readonly PostgresMessage[]): void {
    const session = [...this.#sessions].find((each) => each.connection === connection);
    if (session === undefined) return;
    // A client that only disconnects must not count as waiting.
    const isGone =
      messages.length === 0 && session !== this.#active && !this.#queue.some((each) => each.session === session);
    if (isGone) this.#sessions.delete(session);
    else this.#queue.push({ session, messages, arrivedNs: this.#parts.clock.nowNs() });
    this.#work();
  }

  /** Runs requests in order of arrival. While the active client cannot give up the engine, only its own requests run. */
  #work(): void {
    const { clock, ended } = this.#parts;
    try {
      for (let [first] = this.#queue; first !== undefined; [first] = this.#queue) {
        const held = first.session === this.#active ? null : this.#heldState();
        const next = held === null ? first : this.#queue.find(({ session }) => session === this.#active);
        if (next === undefined) {
          this.#idle ??= clock.setTimer(maxIdleMs, () =>
            ended(pgliteRefusal(`a client that is idle for ${maxIdleMs} ms with ${held} while another client waits`)),
          );
          return;
        }
        if (held !== null && clock.nowNs() - first.arrivedNs > maxWaitMs * 1e6)
          throw pgliteRefusal(`a request that waits ${maxWaitMs} ms for the transactions of other clients`);
        this.#idle?.cancel();
        this.#idle = null;
        this.#queue = this.#queue.filter((request) => request !== next);
        if (next.messages.length === 0) this.#close(next.session);
        else if (this.#activate(next.session)) this.#run(next);
      }
    } catch (error) {
      ended(error as Error);
    }
  }

  /** Describes what keeps the active client from giving up the engine. Returns null if nothing does. */
  #heldState(): string | null {
    if (this.#active === null) return null;
    return this.#status === 'I'
      ? (this.#query('select pg_catalog.session_state()')[0]?.[0] ?? null)
      : 'an open transaction';
  }

  #run({ session, messages: request }: SessionRequest): void {
    const { engine, clock } = this.#parts;
    const startNs = clock.nowNs();
    this.#requireNoIdleTimeout((startNs - this.#lastResponseNs) / 1e6);
    const sql = session.statementsIn(request).join(';');
    requireSupported(sql);
    engine.prepareFor(sql);
    const { translated, parsesOfClient } = session.translated(request, this.#statements);
    const isCopy = translated.some((each) => letterOf(each) === 'c' || letterOf(each) === 'f');
    const { messages } = splitMessages(engine.run(Buffer.concat(translated)));
    const ready = messages.findLast((each) => letterOf(each) === 'Z');
    this.#status = ready === undefined ? null : String.fromCharCode(ready[5] ?? 0);
    this.#lastResponseNs = clock.nowNs();
    this.#commitsEarly ||= Buffer.concat(request).includes('synchronous_commit');
    const replies = messages.filter((each) => {
      const letter = letterOf(each);
      if (letter === '1') return parsesOfClient.shift() ?? true;
      if (letter === 'C') this.#completed(session, textsIn(each, 1)[0] ?? '', sql);
      if (letter === 'A') this.#notify(session, each);
      if (letter !== 'E' && letter !== 'N') return letter !== 'A' && !(letter === 'G' && isCopy);
      const { C: code = '', M: text = '' } = Object.fromEntries(fieldsOf(each));
      requireGenuineError(code, text);
      if (code !== settingChangedCode) return true;
      session.settingsChanged([text]);
      return false;
    });
    session.connection.send(Buffer.concat(replies), clock.nowNs() > startNs);
    if (this.#commitsEarly) this.#writeWalSoon();
  }

  /** Records what a completed command has changed in its client's session. `tag` is PostgreSQL's name for the command. */
  #completed(session: PostgresSession, tag: string, sql: string): void {
    if (['SET', 'RESET', 'DISCARD ALL'].includes(tag)) session.settingsChanged(customSettingsIn(sql));
    if (tag === 'DISCARD ALL' || tag === 'DEALLOCATE ALL') this.#statements.clear();
    if (!['LISTEN', 'UNLISTEN', 'DISCARD ALL'].includes(tag)) return;
    if (this.#status !== 'I') throw pgliteRefusal(`${tag} in a transaction`);
    applyListens(tag === 'DISCARD ALL' ? 'unlisten *' : sql, session.channels);
    // One client's `unlisten` has unsubscribed the others too.
    const channels = new Set([...this.#sessions].flatMap((each) => [...each.channels]));
    this.#query([...channels].map((channel) => `listen "${channel.replaceAll('"', '""')}"`).join(';'));
  }

  /** The engine has no timers, so it would let a transaction go on that a real server has ended. */
  #requireNoIdleTimeout(idleMs: number): void {
    if (this.#status !== 'T' || idleMs < maxIdleMs) return;
    const name = 'idle_in_transaction_session_timeout';
    // Unlike `select`, `show` takes no snapshot.
    const timeoutMs = timeoutMsOf(this.#query(`show ${name}`)[0]?.[0] ?? '0');
    if (timeoutMs > 0 && idleMs >= timeoutMs) throw pgliteRefusal(`an expired ${name}`);
  }

  /** Lends the engine to a client, with that client's settings. Returns false if the settings are invalid. */
  #activate(session: PostgresSession): boolean {
    const previous = this.#active;
    if (previous === session) return true;
    if (previous?.hasChangedSettings === true) this.#readSettings(previous);
    this.#active = session;
    // A single-user server has no default user to go back to, so the user is named.
    const reset = [`set session authorization ${sqlText(this.#parts.user)}`, 'set role none', 'reset all'];
    const set = session.settings.map(
      ([name, value]) => `select pg_catalog.real_set_config(${sqlText(name)}, ${sqlText(value)}, false)`,
    );
    try {
      this.#query(['discard sequences', ...(previous?.settings.length === 0 ? [] : reset), ...set].join(';'));
      return true;
    } catch (error) {
      session.connection.refuse('22023', (error as Error).message);
      return false;
    }
  }

  #readSettings(session: PostgresSession): void {
    session.hasChangedSettings = false;
    const custom = [...session.customSettings].map(sqlText).join();
    // The user and the role come last, because they may lack the right to change the other settings.
    session.settings = this.#query(`select name, setting from pg_settings where source = 'session';
        select name, current_setting(name, true) from unnest(array[${custom}]::text[]) name
          where current_setting(name, true) <> '' and name not in (select name from pg_settings);
        select 'session_authorization', session_user where session_user <> ${sqlText(this.#parts.user)};
        select 'role', current_user where current_user <> session_user`).map(([name, value]) => [
      name ?? '',
      value ?? '',
    ]);
  }

  /** Sends a notification to all sessions listening on its channel. */
  #notify(from: PostgresSession, notification: PostgresMessage): void {
    const [channel = ''] = textsIn(notification, 1, 9);
    const told = message('A', int32(processOf(from.id)), notification.subarray(9));
    for (const { channels, connection } of this.#sessions) if (channels.has(channel)) connection.send(told, true);
  }

  /** Closes a session whose client has disconnected. */
  #close(session: PostgresSession): void {
    this.#sessions.delete(session);
    if (this.#active !== session) return;
    // After an error in an extended query, the engine skips everything until `Sync`. Without an error, `Sync` would commit, so one is provoked.
    if (this.#status === null)
      this.#parts.engine.run(Buffer.concat([message('P', '', '?', Buffer.alloc(2)), message('S')]));
    if (this.#status !== 'I') this.#query('rollback');
    this.#query('close all; deallocate all; discard temp; select pg_catalog.pg_advisory_unlock_all()');
    this.#statements.clear();
    this.#status = 'I';
    this.#active = null;
    this.#writeWalIfDue();
  }

  /** Runs SQL of the server's own. Any simple query drops the unnamed prepared statement. */
  #query(sql: string): ReturnType<PostgresEngine['query']> {
    this.#statements.delete('');
    return this.#parts.engine.query(sql);
  }

  /** Flushes committed transactions to disk, like a real server's `walwriter` process. */
  #writeWalSoon(): void {
    this.#walWriter ??= this.#parts.clock.setTimer(this.#walDelayMs, () => {
      this.#walWriter = null;
      this.#isWalDue = true;
      this.#writeWalIfDue();
    });
    this.#writeWalIfDue();
  }

  /** The flush is a query, so it waits until the open transaction has ended. */
  #writeWalIfDue(): void {
    if (!this.#isWalDue || this.#status !== 'I') return;
    this.#isWalDue = false;
    this.#query(`select pg_logical_emit_message(false, '', '', true)`);
  }
}
