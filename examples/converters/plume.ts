/**
 * Converts the text format of research on isolation levels (Plume, PolySI, AWDIT) to a history in
 * JSON lines:
 *
 *   node plume.js < history.txt > history.jsonl
 *
 * Each line is `r(key,value,session,transaction)` or `w(...)`. Transaction -1 holds the writes of
 * all aborted transactions. In a variant of the format, lines are `r key value`, `---` separates
 * transactions and `===` separates sessions. Every key has the initial value 0.
 */
import { createInterface } from 'node:readline';

interface Transaction {
  readonly type: 'ok' | 'fail';
  readonly session: string;
  readonly accesses: (readonly [f: string, key: string, value: string])[];
}

const accessPattern = /^([rw])(?:\s*\(\s*(-?\d+)\s*,\s*(-?\d+)\s*,\s*(-?\d+)\s*,\s*(-?\d+)\s*\)|\s+(-?\d+)\s+(-?\d+))$/;

const transactions = new Map<string, Transaction>();
const keysWithZeroWritten = new Set<string>();
const current = { line: 0, session: 0, transaction: 0 };

for await (const untrimmed of createInterface({ input: process.stdin })) {
  const line = untrimmed.trim();
  current.line++;
  if (line === '') {
    continue;
  }
  if (/^[-=]+$/.test(line)) {
    current.transaction++;
    if (line.startsWith('=')) {
      current.session++;
    }
    continue;
  }
  const groups = accessPattern.exec(line)?.filter((group) => group !== undefined) ?? [];
  const [, f, key, value, session = `${current.session}`, transaction = `${current.transaction}`] = groups;
  if (f === undefined || key === undefined || value === undefined) {
    console.error(`line ${current.line}: expected a read or a write such as w(1,5,0,3), found ${line.slice(0, 60)}`);
    process.exit(2);
  }
  const isAborted = transaction === '-1';
  if (isAborted && f === 'r') {
    continue;
  }
  if (f === 'w' && value === '0') {
    keysWithZeroWritten.add(key);
  }
  // The format does not say which aborted writes belong together, so each becomes a transaction.
  const id = isAborted ? `aborted ${current.line}` : `${session} ${transaction}`;
  if (!transactions.has(id)) {
    transactions.set(id, { type: isAborted ? 'fail' : 'ok', session, accesses: [] });
  }
  transactions.get(id)?.accesses.push([f, key, value]);
}

for (const { type, session, accesses } of transactions.values()) {
  const value = accesses.map(([f, key, observed]) => {
    const isInitial = f === 'r' && observed === '0' && !keysWithZeroWritten.has(key);
    return [f, Number(key), isInitial ? null : Number(observed)];
  });
  console.log(JSON.stringify({ type, process: Number(session), f: 'txn', value }));
}
