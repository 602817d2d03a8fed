import type { Clock, Timer } from '../../../base/ports/clock.ts';
import type { Sockets } from '../../../base/ports/sockets.ts';
import {
  encodeInt32,
  encodeMessage,
  messageType,
  type PostgresMessage,
  readFields,
  readStrings,
  splitMessages,
} from '../../tracing/postgres-messages.ts';
import { backendPid, encodeStartupReply, PostgresConnection, parseStartupSettings } from './connection.ts';
import type { PostgresEngine } from './engine.ts';
import { parseTimeoutMs } from './installed/virtual-sql.ts';
import { pgliteLimitError, rejectPgliteOnlyError, rejectUnsupportedSql, settingChangedCode } from './limits.ts';
import { PostgresSession, type SessionRequest } from './session.ts';
import { applyListens, customSettingsIn, quoteLiteral } from './statements.ts';

/**
 * How long a client may hold PGlite's only session while idle, and how long another client's request may wait for it, in milliseconds. A short wait
 * looks like a slow server. A longer one could cause timeouts that a real server would not, and the system under test would be blamed.
 */
const maxIdleMs = 80;
const maxWaitMs = 1000;

export interface ServerDeps {
  readonly engine: PostgresEngine;
  readonly clock: Clock;
  readonly sockets: Sockets;
  readonly port: number;
  readonly database: string;
  readonly user: string;
  readonly log: (line: string) => void;
  /** Called when PostgreSQL exits with an error, or with a `UsageError` if a request cannot be simulated. */
  readonly onExit: (error: Error) => void;
}

/** The parameters that the server reports to each client. */
const reportedParameters = [
  ...['server_version', 'server_encoding', 'client_encoding', 'DateStyle', 'IntervalStyle', 'TimeZone'],
  ...['integer_datetimes', 'standard_conforming_strings', 'is_superuser', 'session_authorization'],
  ...['application_name', 'default_transaction_read_only', 'in_hot_standby', 'scram_iterations', 'search_path'],
];

/**
 * A PostgreSQL server that lends an engine's single session to one client at a time. A client keeps it until its transaction has ended and it has
 * no state left that others would see, such as a temporary table. Only settings, prepared statements and `LISTEN` are kept for each client.
 */
export class PostgresServer {
  readonly #deps: ServerDeps;
  readonly #sessions = new Set<PostgresSession>();
  readonly #parameters: readonly (readonly [name: string, value: string])[];
  readonly #maxSessions: number;
  readonly #walDelayMs: number;
  /** Whether a commit may return before its data is flushed to disk, because `synchronous_commit` may be off. */
  #isAsyncCommit: boolean;
  /** The client that the engine served last. */
  #active: PostgresSession | null = null;
  /** The active client's transaction status: idle, in a transaction, in a failed one, or null in the middle of an extended query. */
  #status: string | null = 'I';
  #lastResponseNs = 0;
  #queue: SessionRequest[] = [];
  /** Maps each of the engine's prepared statements to the session that owns it. */
  readonly #statements = new Map<string, number>();
  #lastSessionId = 0;
  #idleTimer: Timer | null = null;
  #walWriter: Timer | null = null;
  #isWalDue = false;

  constructor(deps: ServerDeps) {
    this.#deps = deps;
    const { engine, sockets, port } = deps;
    const names = [...reportedParameters, 'max_connections', 'synchronous_commit'];
    const settings = names.map((name) => `current_setting('${name}')`).join();
    const walDelay = `extract(epoch from current_setting('wal_writer_delay')::interval) * 1000`;
    const [values = []] = engine.query(`select ${settings}, ${walDelay}`);
    const settingOf = (name: string): string => values[names.indexOf(name)] ?? '';
    this.#parameters = reportedParameters.map((name) => [
      name,
      name === 'session_authorization' ? deps.user : settingOf(name),
    ]);
    this.#maxSessions = Number(settingOf('max_connections'));
    this.#isAsyncCommit = settingOf('synchronous_commit') === 'off';
    this.#walDelayMs = Number(values.at(-1));
    const listening = sockets.listen(port, (socket) => {
      const connection: PostgresConnection = new PostgresConnection(socket, deps.clock, {
        onStartup: (parameters) => this.#open(connection, parameters),
        onRequest: (messages) => this.#onRequest(connection, messages),
        // Ignore cancel requests. A query runs at once or after a short wait, so the client sees a cancellation that came too late.
        onCancel: () => undefined,
        onClose: () => this.#onRequest(connection, []),
      });
    });
    if (!listening.ok) throw listening.error;
  }

  #open(connection: PostgresConnection, parameters: ReadonlyMap<string, string>): void {
    const { user, database, log } = this.#deps;
    const { user: clientUser = user, database: clientDatabase = clientUser } = Object.fromEntries(parameters);
    if (clientDatabase !== database) {
      log(`FATAL:  database "${clientDatabase}" does not exist`);
      connection.endWithError(
        '3D000',
        `database "${clientDatabase}" does not exist; this simulated server has only "${database}"`,
      );
      return;
    }
    if (this.#sessions.size >= this.#maxSessions) {
      log('FATAL:  sorry, too many clients already');
      connection.endWithError('53300', 'sorry, too many clients already');
      return;
    }
    const settings = parseStartupSettings(parameters).filter(
      ([name]) => !/^(user$|database$|client_encoding|replication|_pq_)/.test(name),
    );
    if (clientUser !== user) settings.unshift(['session_authorization', clientUser]);
    this.#lastSessionId += 1;
    const session = new PostgresSession(this.#lastSessionId, connection, settings);
    this.#sessions.add(session);
    connection.send(encodeStartupReply(session.id, this.#parameters), false);
  }

  /** Queues a request. An empty request means that the client has disconnected. */
  #onRequest(connection: PostgresConnection, messages: readonly PostgresMessage[]): void {
    const session = [...this.#sessions].find((item) => item.connection === connection);
    if (session === undefined) return;
    // Handle the disconnect of an idle client at once. If it were queued, it would count as a request waiting for the shared session.
    const isDisconnect =
      messages.length === 0 && session !== this.#active && !this.#queue.some((item) => item.session === session);
    if (isDisconnect) this.#sessions.delete(session);
    else this.#queue.push({ session, messages, arrivedNs: this.#deps.clock.nowNs() });
    this.#processQueue();
  }

  /** Runs requests in order of arrival. While the active client cannot give up the engine, only its own requests run. */
  #processQueue(): void {
    const { clock, onExit } = this.#deps;
    try {
      for (let [first] = this.#queue; first !== undefined; [first] = this.#queue) {
        const blockingState = first.session === this.#active ? null : this.#blockingState();
        const next = blockingState === null ? first : this.#queue.find(({ session }) => session === this.#active);
        if (next === undefined) {
          this.#idleTimer ??= clock.setTimer(maxIdleMs, () =>
            onExit(
              pgliteLimitError(
                `a client that is idle for ${maxIdleMs} ms with ${blockingState} while another client waits`,
              ),
            ),
          );
          return;
        }
        if (blockingState !== null && clock.nowNs() - first.arrivedNs > maxWaitMs * 1e6)
          throw pgliteLimitError(`a request that waits ${maxWaitMs} ms for the transactions of other clients`);
        this.#idleTimer?.cancel();
        this.#idleTimer = null;
        this.#queue = this.#queue.filter((request) => request !== next);
        if (next.messages.length === 0) this.#close(next.session);
        else if (this.#activate(next.session)) this.#run(next);
      }
    } catch (error) {
      onExit(error as Error);
    }
  }

  /** Describes what keeps the active client from giving up the engine. Returns null if nothing does. */
  #blockingState(): string | null {
    if (this.#active === null) return null;
    return this.#status === 'I'
      ? (this.#query('select pg_catalog.session_state()')[0]?.[0] ?? null)
      : 'an open transaction';
  }

  #run({ session, messages: request }: SessionRequest): void {
    const { engine, clock } = this.#deps;
    const startNs = clock.nowNs();
    this.#checkIdleTimeout((startNs - this.#lastResponseNs) / 1e6);
    const sql = session.statementsIn(request).join(';');
    rejectUnsupportedSql(sql);
    engine.prepareFor(sql);
    const { translated, isClientParse } = session.translate(request, this.#statements);
    const isCopy = translated.some((item) => messageType(item) === 'c' || messageType(item) === 'f');
    const { messages } = splitMessages(engine.run(Buffer.concat(translated)));
    const ready = messages.findLast((item) => messageType(item) === 'Z');
    this.#status = ready === undefined ? null : String.fromCharCode(ready[5] ?? 0);
    this.#lastResponseNs = clock.nowNs();
    this.#isAsyncCommit ||= Buffer.concat(request).includes('synchronous_commit');
    const replies = messages.filter((item) => {
      const type = messageType(item);
      if (type === '1') return isClientParse.shift() ?? true;
      if (type === 'C') this.#onCommandComplete(session, readStrings(item, 1)[0] ?? '', sql);
      if (type === 'A') this.#notify(session, item);
      if (type !== 'E' && type !== 'N') return type !== 'A' && !(type === 'G' && isCopy);
      const { C: code = '', M: text = '' } = Object.fromEntries(readFields(item));
      rejectPgliteOnlyError(code, text);
      if (code !== settingChangedCode) return true;
      session.markSettingsChanged([text]);
      return false;
    });
    session.connection.send(Buffer.concat(replies), clock.nowNs() > startNs);
    if (this.#isAsyncCommit) this.#scheduleWalFlush();
  }

  /** Records what a completed command has changed in its client's session. `tag` is PostgreSQL's name for the command. */
  #onCommandComplete(session: PostgresSession, tag: string, sql: string): void {
    if (['SET', 'RESET', 'DISCARD ALL'].includes(tag)) session.markSettingsChanged(customSettingsIn(sql));
    if (tag === 'DISCARD ALL' || tag === 'DEALLOCATE ALL') this.#statements.clear();
    if (!['LISTEN', 'UNLISTEN', 'DISCARD ALL'].includes(tag)) return;
    if (this.#status !== 'I') throw pgliteLimitError(`${tag} in a transaction`);
    applyListens(tag === 'DISCARD ALL' ? 'unlisten *' : sql, session.channels);
    // All clients share one session, so one client's `unlisten` has also unsubscribed the others. Subscribe to their channels again.
    const channels = new Set([...this.#sessions].flatMap((item) => [...item.channels]));
    this.#query([...channels].map((channel) => `listen "${channel.replaceAll('"', '""')}"`).join(';'));
  }

  /** Checks whether a real server would have ended this idle transaction by now. PGlite has no timers, so it never enforces that timeout itself. */
  #checkIdleTimeout(idleMs: number): void {
    if (this.#status !== 'T' || idleMs < maxIdleMs) return;
    const name = 'idle_in_transaction_session_timeout';
    // Read the setting with `show`, because `select` would take the transaction's snapshot.
    const timeoutMs = parseTimeoutMs(this.#query(`show ${name}`)[0]?.[0] ?? '0');
    if (timeoutMs > 0 && idleMs >= timeoutMs) throw pgliteLimitError(`an expired ${name}`);
  }

  /** Lends the engine to a client, with that client's settings. Returns false if the settings are invalid. */
  #activate(session: PostgresSession): boolean {
    const previous = this.#active;
    if (previous === session) return true;
    if (previous?.hasChangedSettings === true) this.#readSettings(previous);
    this.#active = session;
    // Name the user explicitly, because PostgreSQL in single-user mode has no default user to reset to.
    const reset = [`set session authorization ${quoteLiteral(this.#deps.user)}`, 'set role none', 'reset all'];
    const set = session.settings.map(
      ([name, value]) => `select pg_catalog.real_set_config(${quoteLiteral(name)}, ${quoteLiteral(value)}, false)`,
    );
    try {
      this.#query(['discard sequences', ...(previous?.settings.length === 0 ? [] : reset), ...set].join(';'));
      return true;
    } catch (error) {
      session.connection.endWithError('22023', (error as Error).message);
      return false;
    }
  }

  #readSettings(session: PostgresSession): void {
    session.hasChangedSettings = false;
    const custom = [...session.customSettings].map(quoteLiteral).join();
    // The user and the role come last, because they may lack the right to change the other settings.
    session.settings = this.#query(`select name, setting from pg_settings where source = 'session';
        select name, current_setting(name, true) from unnest(array[${custom}]::text[]) name
          where current_setting(name, true) <> '' and name not in (select name from pg_settings);
        select 'session_authorization', session_user where session_user <> ${quoteLiteral(this.#deps.user)};
        select 'role', current_user where current_user <> session_user`).map(([name, value]) => [
      name ?? '',
      value ?? '',
    ]);
  }

  /** Sends a notification to all sessions listening on its channel. */
  #notify(from: PostgresSession, notification: PostgresMessage): void {
    const [channel = ''] = readStrings(notification, 1, 9);
    const forwarded = encodeMessage('A', encodeInt32(backendPid(from.id)), notification.subarray(9));
    for (const { channels, connection } of this.#sessions) if (channels.has(channel)) connection.send(forwarded, true);
  }

  /** Closes a session whose client has disconnected. */
  #close(session: PostgresSession): void {
    this.#sessions.delete(session);
    if (this.#active !== session) return;
    // After an error in an extended query, the engine skips everything until `Sync`. Without an error, `Sync` would commit, so one is provoked.
    if (this.#status === null)
      this.#deps.engine.run(Buffer.concat([encodeMessage('P', '', '?', Buffer.alloc(2)), encodeMessage('S')]));
    if (this.#status !== 'I') this.#query('rollback');
    this.#query('close all; deallocate all; discard temp; select pg_catalog.pg_advisory_unlock_all()');
    this.#statements.clear();
    this.#status = 'I';
    this.#active = null;
    this.#flushWalIfDue();
  }

  /** Runs an internal query. Any simple query drops the unnamed prepared statement. */
  #query(sql: string): ReturnType<PostgresEngine['query']> {
    this.#statements.delete('');
    return this.#deps.engine.query(sql);
  }

  /** Flushes committed transactions to disk, like a real server's `walwriter` process. */
  #scheduleWalFlush(): void {
    this.#walWriter ??= this.#deps.clock.setTimer(this.#walDelayMs, () => {
      this.#walWriter = null;
      this.#isWalDue = true;
      this.#flushWalIfDue();
    });
    this.#flushWalIfDue();
  }

  /** Flushes the write-ahead log if a flush is due. Flushing takes a query, so it is postponed while a transaction is open. */
  #flushWalIfDue(): void {
    if (!this.#isWalDue || this.#status !== 'I') return;
    this.#isWalDue = false;
    this.#query(`select pg_logical_emit_message(false, '', '', true)`);
  }
}
