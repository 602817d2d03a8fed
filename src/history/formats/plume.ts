import type { FilePlace, ReadHistory } from '../history-builder.ts';
import { HistoryBuilder } from '../history-builder.ts';

/**
 * Parses the text format used in research on isolation levels (Plume, PolySI, AWDIT). Each line is `r(key,value,session,transaction)` or `w(...)`.
 * Transaction -1 holds the writes from all aborted transactions.
 *
 * In a variant of the format, lines have the form `r key value`, `---` separates transactions and `===` separates sessions. Each session's
 * transactions are listed in order. Every key has the initial value 0.
 */
export class PlumeParser {
  readonly history: HistoryBuilder;
  readonly #transactions = new Map<string, Transaction>();
  readonly #written = new Set<string>();
  #line = 0;
  /** The current session, for the format variant that has no session numbers. */
  #session = 0;
  #transaction = 0;

  constructor(file: string) {
    this.history = new HistoryBuilder(file, remedy);
  }

  /** Parses the next line, which must not include its line break. */
  line(text: string): void {
    const place = { line: ++this.#line };
    const said = text.trim();
    if (said === '') return;
    if (/^[-=]+$/.test(said)) {
      this.#transaction++;
      if (said.startsWith('=')) this.#session++;
      return;
    }
    const [, f, key, value, session = `${this.#session}`, transaction = `${this.#transaction}`] =
      /^([rw])(?:\s*\(\s*(-?\d+)\s*,\s*(-?\d+)\s*,\s*(-?\d+)\s*,\s*(-?\d+)\s*\)|\s+(-?\d+)\s+(-?\d+))$/
        .exec(said)
        ?.filter((part) => part !== undefined) ?? [];
    if (f === undefined) throw this.history.bad(`expected a read or a write, found ${said.slice(0, 60)}`, place);
    const isAborted = transaction === '-1';
    if (isAborted && f === 'r') return;
    if (f === 'w') this.#written.add(`${key} ${value}`);
    const id = isAborted ? `${this.#line} aborted` : `${session} ${transaction}`;
    const known = this.#transactions.get(id);
    const access = [f, Number(key), Number(value)] as const;
    if (known === undefined) this.#transactions.set(id, { session, isAborted, accesses: [access], place });
    else known.accesses.push(access);
  }

  /** Converts the parsed transactions to operations and returns them. Call this after the last line. */
  end(): ReadHistory {
    for (const { session, isAborted, accesses, place } of this.#transactions.values()) {
      const value = accesses.map(([f, key, found]) => {
        const isInitial = f === 'r' && found === 0 && !this.#written.has(`${key} 0`);
        return [f, key, isInitial ? null : found];
      });
      this.history.take({ type: isAborted ? 'fail' : 'ok', process: Number(session), f: 'txn', value }, place);
    }
    return this.history.end(null);
  }
}

interface Transaction {
  readonly session: string;
  readonly isAborted: boolean;
  readonly accesses: (readonly [f: string, key: number, value: number])[];
  readonly place: FilePlace;
}

const remedy =
  'Each line must be like "w(1,5,0,3)": key, value, session and transaction; correct it, or name another format with --format.';
