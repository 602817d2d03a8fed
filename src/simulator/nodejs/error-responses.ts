// Records a process's 5xx responses, each with the logged stack trace and the database error that
// belong to it. Frameworks catch a handler's error, and often hide it from the client.
//
// They belong together if they are part of one *reaction*: an event, such as data from a socket,
// and everything that the program continues without waiting for another one. That is its promise
// and `process.nextTick` callbacks, its immediates, and its writes to stdout. For example:
//
//   PostgreSQL's error arrives -> the query rejects -> Express responds with 500
//                                                   -> setImmediate -> Express logs the stack
//
// A request's `AsyncLocalStorage` context would not do. A pooled connection receives its data in
// the context of the request that opened it.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { stripVTControlCharacters } from 'node:util';
import { callStack, parseStack } from '../../base/subprocess/call-stack.ts';
import type { DatabaseError } from '../../checker/health/failed-requests.ts';
import type { ServerLog } from '../../system/server-log.ts';
import { PostgresErrorReader } from '../tracing/postgres-errors.ts';
import { CallSites } from './call-sites.ts';
import { frameStart, summarizeTrace } from './logged-error.ts';

const maxFrames = 20;

/** What has happened in a reaction, and is not paired yet. */
interface Reaction {
  readonly traces: string[];
  /** Indices into the log's `errors`. */
  readonly responses: number[];
  databaseError: DatabaseError | undefined;
}

export class ErrorResponses {
  readonly #log: ServerLog;
  readonly #callSites: CallSites;
  /** The request line of each response, as it arrived. Routers rewrite a request's `url`. */
  readonly #requests = new WeakMap<ServerResponse, string>();
  readonly #errorReaders = new WeakMap<object, PostgresErrorReader>();
  #reaction: Reaction | null = null;

  constructor(log: ServerLog, project: string) {
    this.#log = log;
    this.#callSites = new CallSites(project);
  }

  /** Makes `action` part of the current reaction, although it will run as an event of its own. */
  continueIn(action: () => void): () => void {
    const reaction = this.#currentReaction();
    return () => {
      this.#reaction = reaction;
      action();
    };
  }

  endTurn(): void {
    this.#reaction = null;
  }

  onRequest({ method, url }: IncomingMessage, response: ServerResponse): void {
    this.#requests.set(response, `${method} ${url}`);
  }

  /** Scans the bytes that the process receives for error messages from PostgreSQL. */
  onData(socket: object, bytes: Uint8Array): void {
    const error = this.#errorReaders.getOrInsertComputed(socket, () => new PostgresErrorReader()).push(bytes);
    if (error !== undefined) {
      this.#currentReaction().databaseError = error;
    }
  }

  onOutput(text: string): void {
    if (frameStart.test(text)) {
      this.#currentReaction().traces.push(text);
      this.#pair();
    }
  }

  onResponse(response: ServerResponse, status: number): void {
    // A database error is that of one query, so it belongs to one response, which may be a 409.
    const reaction = this.#currentReaction();
    const database = reaction.databaseError;
    reaction.databaseError = undefined;

    const request = this.#requests.get(response);
    if (status >= 500 && request !== undefined && response.socket?.destroyed === false) {
      const { errors, nowNs } = this.#log;
      const source = this.#callSites.source(callStack(this.onResponse, maxFrames));
      reaction.responses.push(errors.length);
      errors.push({ time: nowNs(), request, status, source, database });
      this.#pair();
    }
  }

  #currentReaction(): Reaction {
    this.#reaction ??= { traces: [], responses: [], databaseError: undefined };
    return this.#reaction;
  }

  /** Attaches the reaction's newest stack trace to its oldest 5xx, if it has both. */
  #pair(): void {
    const { traces, responses } = this.#currentReaction();
    if (traces.length === 0 || responses.length === 0) {
      return;
    }
    const { errors } = this.#log;
    const index = responses.shift()!;
    const error = errors[index]!;
    const text = stripVTControlCharacters(traces.pop()!).replaceAll('\\n', '\n');
    const source = this.#callSites.source(parseStack(text)) ?? error.source;
    errors[index] = { ...error, logged: summarizeTrace(text), source };
  }
}
