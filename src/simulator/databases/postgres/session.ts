import { letterOf, message, type PostgresMessage, textsIn } from '../../tracing/postgres-messages.ts';
import type { PostgresConnection } from './connection.ts';

/** A batch of client messages that PostgreSQL answers as a unit. It is empty if the client has disconnected. */
export interface SessionRequest {
  readonly session: PostgresSession;
  readonly messages: readonly PostgresMessage[];
  /** The virtual time of its arrival. */
  readonly arrivedNs: number;
}

interface Prepared {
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
  /** The names of its custom settings. PostgreSQL does not list such settings, so they are collected from requests. */
  readonly customSettings = new Set<string>();
  readonly #prepared = new Map<string, Prepared>();
  #statements = 0;

  constructor(id: number, connection: PostgresConnection, settings: PostgresSession['settings']) {
    this.id = id;
    this.connection = connection;
    this.settings = settings;
    for (const [name] of settings) if (name.includes('.')) this.customSettings.add(name);
  }

  settingsChanged(names: readonly string[]): void {
    this.hasChangedSettings = true;
    for (const name of names) if (name.includes('.')) this.customSettings.add(name);
  }

  /** The SQL text of each statement that the messages execute. */
  statementsIn(messages: readonly PostgresMessage[]): readonly string[] {
    const parsed = new Map<string, string>();
    return messages.flatMap((each) => {
      const letter = letterOf(each);
      const [first = '', second = ''] =
        letter === 'Q' || letter === 'P' || letter === 'B' ? textsIn(each, letter === 'Q' ? 1 : 2) : [];
      if (letter === 'P') parsed.set(first, second);
      if (letter === 'Q') return [first];
      return letter === 'B' ? [parsed.get(second) ?? this.#prepared.get(second)?.sql ?? ''] : [];
    });
  }

  /**
   * Renames the prepared statements in a client's messages, so that they do not collide with other clients' statements in the shared session.
   *
   * `owners` maps each statement name in the shared session to the client that last prepared it. If another client has overwritten a statement, an
   * extra `Parse` message is inserted to prepare it again.
   *
   * The returned `parsesOfClient` has one flag per `Parse` message. It is false for inserted messages, whose replies must not reach the client.
   */
  translated(messages: readonly PostgresMessage[], owners: Map<string, number>) {
    const parsesOfClient: boolean[] = [];
    const missing = (name: string): readonly PostgresMessage[] => {
      const statement = this.#prepared.get(name);
      if (statement === undefined || owners.get(statement.name) === this.id) return [];
      parsesOfClient.push(false);
      owners.set(statement.name, this.id);
      return [statement.parse];
    };
    const innerName = (name: string): string => this.#prepared.get(name)?.name ?? name;
    const translated = messages.flatMap((each): readonly PostgresMessage[] => {
      const letter = letterOf(each);
      if (letter === 'P') {
        const [name = '', sql = ''] = textsIn(each, 2);
        this.#statements += 1;
        const inner = name === '' ? '' : `s${this.id}_${this.#statements}`;
        const parse = message('P', inner, each.subarray(6 + Buffer.byteLength(name)));
        this.#prepared.set(name, { name: inner, sql, parse });
        owners.set(inner, this.id);
        parsesOfClient.push(true);
        return [parse];
      }
      if (letter === 'B') {
        const [portal = '', name = ''] = textsIn(each, 2);
        const rest = each.subarray(7 + Buffer.byteLength(portal) + Buffer.byteLength(name));
        return [...missing(name), message('B', portal, innerName(name), rest)];
      }
      if ((letter === 'D' || letter === 'C') && each[5] === 0x53) {
        const [name = ''] = textsIn(each, 1, 6);
        const inner = message(letter, Buffer.from('S'), innerName(name));
        return letter === 'D' ? [...missing(name), inner] : [inner];
      }
      return [each];
    });
    return { translated, parsesOfClient };
  }
}
