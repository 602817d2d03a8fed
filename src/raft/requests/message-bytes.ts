import { ByteWriter } from '../../base/bytes.ts';
import { RaftError } from '../errors.ts';

/** The maximum message size in bytes. A message must fit in a single transport frame. */
const maxMessageBytes = 4 * 1024 * 1024;

/**
 * Small messages are copied into shared buffers, because allocating a buffer costs more than
 * filling it. The buffers are small, because one message in the log keeps its whole buffer in
 * memory.
 */
const pool = new ByteWriter(1024);

/**
 * Copies a user's message, because the log retains the bytes and the user might modify them later.
 */
export function copyPayload(payload: Uint8Array): Uint8Array {
  if (!(payload instanceof Uint8Array)) {
    throw new RaftError('bad-message', 'the message must be a Uint8Array', true);
  }
  if (payload.length > maxMessageBytes) {
    const problem = `the message has ${payload.length} bytes, and the limit is ${maxMessageBytes}`;
    throw new RaftError('too-large', problem, true);
  }
  return pool.raw(payload).finish();
}
