import type { Timer } from '../../../../base/ports/clock.ts';
import { letterOf, message, type PostgresMessage, textsIn } from '../../../tracing/postgres-messages.ts';
import type { PostgresConnection } from '../connection.ts';
import type { PostgresBackend } from './backend.ts';
import { type TimeoutChange, type TimeoutName, timeoutMsOf, virtualSql } from './virtual-sql.ts';

/** A simulated client's connection, and the real backend that serves it. */
export class RelayedSession {
  readonly connection: PostgresConnection;
  readonly backend: PostgresBackend;
  /** The requests that have not been started. An empty request means that the client has disconnected. */
  readonly requests: (readonly PostgresMessage[])[] = [];
  /** Whether the session may be listening for notifications. */
  mayListen = false;
  /** The virtual times at which the transaction and the request began, in microseconds since the Unix epoch. */
  transactionUs = 0;
  requestUs = 0;
  /** The timeouts that are running, while the session waits for a lock or is idle in a transaction. */
  readonly timers: Timer[] = [];
  readonly #initial: Readonly<Record<string, string>>;
  #changes: readonly TimeoutChange[] = [];
  /** The changes of timeouts that each prepared statement makes, keyed by the statement's name. */
  readonly #prepared = new Map<string, readonly TimeoutChange[]>();

  /** `settings` has the initial values of the session's timeouts. */
  constructor(connection: PostgresConnection, backend: PostgresBackend, settings: Readonly<Record<string, string>>) {
    this.connection = connection;
    this.backend = backend;
    this.#initial = settings;
  }

  /** The current value of a timeout, in milliseconds. Zero means that there is none. */
  timeoutMs(name: TimeoutName): number {
    return timeoutMsOf(this.#changes.findLast((change) => change.name === name)?.value ?? this.#initial[name] ?? '0');
  }

  cancelTimers(): void {
    for (const timer of this.timers.splice(0)) timer.cancel();
  }

  /** Records the start of a request, and returns it with its SQL rewritten for virtual time. */
  begin(request: readonly PostgresMessage[], nowUs: number): readonly PostgresMessage[] {
    this.requestUs = nowUs;
    if (this.backend.status === 'I') {
      this.transactionUs = nowUs;
      this.#changes = this.#changes.filter(({ isLocal }) => !isLocal);
    }
    return request.map((each) => this.#rewritten(each));
  }

  #rewritten(given: PostgresMessage): PostgresMessage {
    const letter = letterOf(given);
    if (letter === 'B') this.#change(this.#prepared.get(textsIn(given, 2)[1] ?? '') ?? []);
    if (letter !== 'Q' && letter !== 'P') return given;
    const names = letter === 'P' ? textsIn(given, 1) : [];
    const from = letter === 'P' ? given.indexOf(0, 5) + 1 : 5;
    const [text = ''] = textsIn(given, 1, from);
    const { sql, changes } = virtualSql(text);
    this.mayListen ||= /\blisten\b/i.test(sql);
    if (names[0] === undefined) this.#change(changes);
    else this.#prepared.set(names[0], changes);
    return sql === text ? given : message(letter, ...names, sql, given.subarray(given.indexOf(0, from) + 1));
  }

  #change(changes: readonly TimeoutChange[]): void {
    for (const change of changes) {
      const isReplaced = ({ name, isLocal }: TimeoutChange): boolean =>
        name === change.name && (isLocal || !change.isLocal);
      this.#changes = [...this.#changes.filter((each) => !isReplaced(each)), change];
    }
  }
}
