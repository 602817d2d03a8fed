import { encodeMessage, messageType, type PostgresMessage, readStrings } from '../../tracing/postgres-messages.ts';
import type { PostgresConnection } from './connection.ts';

/** A batch of client messages that PostgreSQL answers as a unit. It is empty if the client has disconnected. */
export interface SessionRequest {
  readonly session: PostgresSession;
  readonly messages: readonly PostgresMessage[];
  /** The virtual time at which the request arrived, in nanoseconds. */
  readonly arrivedNs: number;
}

interface PreparedStatement {
  /** The statement's name in the session that all clients share. */
  readonly name: string;
  readonly sql: string;
  readonly parse: PostgresMessage;
}

/** The per-client state that a real server would keep in the client's backend process. */
export class PostgresSession {
  readonly id: number;
  readonly connection: PostgresConnection;
  readonly channels = new Set<string>();
  /** The settings that differ from the server's defaults. */
  settings: readonly (readonly [name: string, value: string])[];
  /** Whether the settings may have changed since they were last read from the server. */
  hasChangedSettings = false;
  /** The names of the session's custom settings, such as `app.tenant`. PostgreSQL does not list them, so they are collected from requests. */
  readonly customSettings = new Set<string>();
  readonly #prepared = new Map<string, PreparedStatement>();
  #statementCount = 0;

  constructor(id: number, connection: PostgresConnection, settings: PostgresSession['settings']) {
    this.id = id;
    this.connection = connection;
    this.settings = settings;
    for (const [name] of settings) if (name.includes('.')) this.customSettings.add(name);
  }

  markSettingsChanged(names: readonly string[]): void {
    this.hasChangedSettings = true;
    for (const name of names) if (name.includes('.')) this.customSettings.add(name);
  }

  /** The SQL text of each statement that the messages execute. */
  statementsIn(messages: readonly PostgresMessage[]): readonly string[] {
    const parsed = new Map<string, string>();
    return messages.flatMap((message) => {
      const type = messageType(message);
      const [first = '', second = ''] =
        type === 'Q' || type === 'P' || type === 'B' ? readStrings(message, type === 'Q' ? 1 : 2) : [];
      if (type === 'P') parsed.set(first, second);
      if (type === 'Q') return [first];
      return type === 'B' ? [parsed.get(second) ?? this.#prepared.get(second)?.sql ?? ''] : [];
    });
  }

  /**
   * Renames the prepared statements in a client's messages, so that they do not collide with other clients' statements in the shared session.
   *
   * `owners` maps each statement name in the shared session to the client that last prepared it. If another client has overwritten a statement, an
   * extra `Parse` message is inserted to prepare it again.
   *
   * The returned `isClientParse` has one flag per `Parse` message. It is false for inserted messages, whose replies must not reach the client.
   */
  translate(messages: readonly PostgresMessage[], owners: Map<string, number>) {
    const isClientParse: boolean[] = [];
    const reprepare = (name: string): readonly PostgresMessage[] => {
      const statement = this.#prepared.get(name);
      if (statement === undefined || owners.get(statement.name) === this.id) return [];
      isClientParse.push(false);
      owners.set(statement.name, this.id);
      return [statement.parse];
    };
    const sharedName = (name: string): string => this.#prepared.get(name)?.name ?? name;
    const translated = messages.flatMap((message): readonly PostgresMessage[] => {
      const type = messageType(message);
      if (type === 'P') {
        const [name = '', sql = ''] = readStrings(message, 2);
        this.#statementCount += 1;
        const inner = name === '' ? '' : `s${this.id}_${this.#statementCount}`;
        const parse = encodeMessage('P', inner, message.subarray(6 + Buffer.byteLength(name)));
        this.#prepared.set(name, { name: inner, sql, parse });
        owners.set(inner, this.id);
        isClientParse.push(true);
        return [parse];
      }
      if (type === 'B') {
        const [portal = '', name = ''] = readStrings(message, 2);
        const rest = message.subarray(7 + Buffer.byteLength(portal) + Buffer.byteLength(name));
        return [...reprepare(name), encodeMessage('B', portal, sharedName(name), rest)];
      }
      if ((type === 'D' || type === 'C') && message[5] === 0x53) {
        const [name = ''] = readStrings(message, 1, 6);
        const inner = encodeMessage(type, Buffer.from('S'), sharedName(name));
        return type === 'D' ? [...reprepare(name), inner] : [inner];
      }
      return [message];
    });
    return { translated, isClientParse };
  }
}
