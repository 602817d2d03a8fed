import type { Timer } from '../../../../base/ports/clock.ts';
import { encodeMessage, messageType, type PostgresMessage, readStrings } from '../../../tracing/postgres-messages.ts';
import type { PostgresConnection } from '../connection.ts';
import type { PostgresBackend } from './backend.ts';
import { rejectServerSideCopy } from './confinement.ts';
import type { RequestQueue } from './request-queue.ts';
import { parseTimeoutMs, rewriteSql, type TimeoutChange, type TimeoutName } from './virtual-sql.ts';

/** A simulated client's connection, and the real backend that serves it. */
export class RelayedSession {
  readonly connection: PostgresConnection;
  readonly backend: PostgresBackend;
  readonly requests: RequestQueue;
  /** Whether the session may be listening for notifications. */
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
    return parseTimeoutMs(
      this.#changes.findLast((change) => change.name === name)?.value ?? this.#initialSettings[name] ?? '0',
    );
  }

  cancelTimers(): void {
    for (const timer of this.timers.splice(0)) {
      timer.cancel();
    }
  }

  /** Records the start of a request, and returns it with its SQL rewritten for virtual time. */
  begin(request: readonly PostgresMessage[], nowUs: number): readonly PostgresMessage[] {
    this.requestUs = nowUs;
    if (this.backend.status === 'I') {
      this.transactionUs = nowUs;
      this.#changes = this.#changes.filter(({ isLocal }) => !isLocal);
    }
    return request.map((item) => this.#rewrite(item));
  }

  #rewrite(original: PostgresMessage): PostgresMessage {
    const type = messageType(original);
    if (type === 'B') {
      this.#applyChanges(this.#prepared.get(readStrings(original, 2)[1] ?? '') ?? []);
    }
    if (type !== 'Q' && type !== 'P') {
      return original;
    }
    const names = type === 'P' ? readStrings(original, 1) : [];
    const start = type === 'P' ? original.indexOf(0, 5) + 1 : 5;
    const [text = ''] = readStrings(original, 1, start);
    rejectServerSideCopy(text);
    const { sql, changes } = rewriteSql(text);
    this.mayListen ||= /\blisten\b/i.test(sql);
    if (names[0] === undefined) {
      this.#applyChanges(changes);
    } else {
      this.#prepared.set(names[0], changes);
    }
    return sql === text
      ? original
      : encodeMessage(type, ...names, sql, original.subarray(original.indexOf(0, start) + 1));
  }

  #applyChanges(changes: readonly TimeoutChange[]): void {
    for (const change of changes) {
      const isReplaced = ({ name, isLocal }: TimeoutChange): boolean =>
        name === change.name && (isLocal || !change.isLocal);
      this.#changes = [...this.#changes.filter((item) => !isReplaced(item)), change];
    }
  }
}
