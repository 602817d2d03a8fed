import { expect, it } from 'vitest';
import { PostgresErrorReader } from '../../../src/simulator/tracing/postgres-errors.ts';
import { encodeError, encodeInt32, encodeMessage } from '../../../src/simulator/tracing/postgres-messages.ts';

const greeting = encodeMessage('R', encodeInt32(0));
const deadlock = encodeError('ERROR', '40P01', 'deadlock detected');
const rollback = encodeMessage('C', 'ROLLBACK');

it.each([
  ['is read after a refusal of TLS', [Buffer.from('N'), greeting, deadlock], '40P01'],
  ['outlasts its transaction', [greeting, deadlock, encodeError('ERROR', '25P02', 'aborted'), rollback], '40P01'],
  ['ends with a retry', [greeting, deadlock, rollback, encodeMessage('C', 'BEGIN')], undefined],
  ['is not read from another protocol', [Buffer.from('HTTP/1.1 200 OK\r\n\r\n'), greeting, deadlock], undefined],
])("a connection's error %s", (_, messages, sqlState) => {
  const bytes = Buffer.concat(messages);
  expect(new PostgresErrorReader().push(bytes)?.sqlState).toBe(sqlState);

  const reader = new PostgresErrorReader();
  expect([...bytes].map((byte) => reader.push(Uint8Array.of(byte))).at(-1)?.sqlState).toBe(sqlState);
});
