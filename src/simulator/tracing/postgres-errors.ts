import type { DatabaseError } from '../../checker/health/failed-requests.ts';
import { messageType, readFields, readStrings, replyType, splitMessages } from './postgres-messages.ts';

/**
 * The message AuthenticationOk, by which a connection is recognized as PostgreSQL's. A simulated
 * server sends it first, or after the single byte `N` with which it refuses encryption.
 */
const greeting = 'R\0\0\0\x08\0\0\0\0';
/**
 * The SQLSTATE of every statement that follows an error in its transaction. It is ignored, so that
 * it does not hide the original error.
 */
const inFailedTransaction = '25P02';

/**
 * Scans the data that a program receives on one connection to find a PostgreSQL server's errors.
 */
export class PostgresErrorReader {
  #isPostgres: boolean | undefined;
  #buffer: Buffer = Buffer.alloc(0);
  #error: DatabaseError | undefined;

  /**
   * Consumes received bytes. Returns the last error, unless a statement other than a rollback has
   * succeeded since.
   */
  push(bytes: Uint8Array): DatabaseError | undefined {
    if (this.#isPostgres === false) {
      return undefined;
    }
    this.#buffer = Buffer.concat([this.#buffer, bytes]);
    if (this.#isPostgres === undefined && this.#buffer.length > greeting.length) {
      const start = this.#buffer.subarray(0, greeting.length + 1).indexOf(greeting);
      this.#isPostgres = start >= 0;
      this.#buffer = this.#isPostgres ? this.#buffer.subarray(start) : Buffer.alloc(0);
    }
    if (!this.#isPostgres) {
      return undefined;
    }

    const { messages, rest } = splitMessages(this.#buffer);
    this.#buffer = rest;
    for (const message of messages) {
      const type = messageType(message);
      if (type === replyType.error) {
        const { C: sqlState = '', M: text = '' } = Object.fromEntries(readFields(message));
        this.#error = sqlState === inFailedTransaction ? this.#error : { sqlState, message: text };
      } else if (type === replyType.commandComplete && this.#error && readStrings(message, 1)[0] !== 'ROLLBACK') {
        this.#error = undefined;
      }
    }
    return this.#error;
  }
}
