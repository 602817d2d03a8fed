import type { Timer } from '../../../../base/ports/clock.ts';
import {
  encodeMessage,
  headerBytes,
  messageType,
  type PostgresMessage,
  readStrings,
  requestType,
} from '../../../tracing/postgres-messages.ts';
import type { PostgresConnection } from '../connection.ts';
import type { PostgresBackend } from './backend.ts';
import { rejectServerSideCopy } from './confinement.ts';
import type { RequestQueue } from './request-queue.ts';
import { parseTimeoutMs, rewriteSql, type TimeoutChange, type TimeoutName } from './virtual-sql.ts';

/**
 * A simulated client's connection, and the backend (a process of a real PostgreSQL server) to which
 * its requests are relayed. The server knows only real time, so the session tracks settings such as
 * `lock_timeout` itself, for the simulator to enforce in virtual time.
 */
export class RelayedSession {
  readonly connection: PostgresConnection;
  readonly backend: PostgresBackend;
  readonly requests: RequestQueue;
  /** Whether the session may have run `LISTEN`, and so may receive notifications. */
  mayListen = false;
  /**
   * The virtual times at which the transaction and the request began, in microseconds since the
   * Unix epoch.
   */
  transactionUs = 0;
  requestUs = 0;
  /**
   * The timeouts that are running, while the session waits for a lock or is idle in a transaction.
   */
  readonly timers: Timer[] = [];
  readonly #initialSettings: Readonly<Record<string, string>>;
  /** The `SET` and `RESET` commands for timeouts that are in effect, oldest first. */
  #changes: readonly TimeoutChange[] = [];
  /**
   * The `SET` and `RESET` commands for timeouts in each prepared statement, keyed by the
   * statement's name.
   */
  readonly #prepared = new Map<string, readonly TimeoutChange[]>();

  /** `settings` has the initial values of the session's timeouts. */
  constructor(
    connection: PostgresConnection,
    backend: PostgresBackend,
    requests: RequestQueue,
    settings: Readonly<Record<string, string>>,
  ) {
    this.connection = connection;
    this.backend = backend;
    this.requests = requests;
    this.#initialSettings = settings;
  }

  /** The current value of a timeout, in milliseconds. Zero means that there is none. */
  timeoutMs(name: TimeoutName): number {
    const lastChange = this.#changes.findLast((change) => change.name === name);
    return parseTimeoutMs(lastChange?.value ?? this.#initialSettings[name] ?? '0');
  }

  cancelTimers(): void {
    for (const timer of this.timers.splice(0)) {
      timer.cancel();
    }
  }

  /** Records the start of a request, and returns it with its SQL rewritten for virtual time. */
  begin(request: readonly PostgresMessage[], nowUs: number): readonly PostgresMessage[] {
    this.requestUs = nowUs;
    // `I` means idle, outside a transaction. So a new one begins, and `SET LOCAL` values expire.
    if (this.backend.status === 'I') {
      this.transactionUs = nowUs;
      this.#changes = this.#changes.filter(({ isLocal }) => !isLocal);
    }
    return request.map((item) => this.#rewrite(item));
  }

  /** Rewrites the SQL in a message, and notes the timeouts that it sets. */
  #rewrite(original: PostgresMessage): PostgresMessage {
    const type = messageType(original);
    if (type === requestType.bind) {
      const [, statementName = ''] = readStrings(original, 2);
      this.#applyChanges(this.#prepared.get(statementName) ?? []);
    }
    if (type !== requestType.query && type !== requestType.parse) {
      return original;
    }

    // In a `Parse`, the SQL follows the name of the statement.
    const isPrepared = type === requestType.parse;
    const sqlStart = isPrepared ? original.indexOf(0, headerBytes) + 1 : headerBytes;
    const sqlEnd = original.indexOf(0, sqlStart);
    const text = original.toString('utf8', sqlStart, sqlEnd);
    rejectServerSideCopy(text);
    const { sql, changes } = rewriteSql(text);

    this.mayListen ||= /\blisten\b/i.test(sql);
    if (isPrepared) {
      const [statementName = ''] = readStrings(original, 1);
      this.#prepared.set(statementName, changes);
    } else {
      this.#applyChanges(changes);
    }

    if (sql === text) {
      return original;
    }
    return encodeMessage(type, original.subarray(headerBytes, sqlStart), sql, original.subarray(sqlEnd + 1));
  }

  /**
   * Records changes to timeouts. `SET LOCAL` overrides the session's value until the transaction
   * ends. `SET` replaces both the session's value and any local one.
   */
  #applyChanges(changes: readonly TimeoutChange[]): void {
    for (const change of changes) {
      const isReplaced = ({ name, isLocal }: TimeoutChange): boolean =>
        name === change.name && (isLocal || !change.isLocal);
      this.#changes = [...this.#changes.filter((item) => !isReplaced(item)), change];
    }
  }
}
