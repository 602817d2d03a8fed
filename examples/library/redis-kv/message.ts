import { RequestParser, request } from './resp.ts';

/**
 * One message of the log: commands that one node received at about the same time. A message without
 * commands only updates the store's clock.
 */
export interface Message {
  /** The wall clock of the node that received the commands, in milliseconds since 1970. */
  readonly wallMs: number;
  readonly commands: readonly (readonly string[])[];
}

const headerBytes = 8;

export function encodeMessage({ wallMs, commands }: Message): Uint8Array {
  const text = commands.map(request).join('');
  const bytes = Buffer.alloc(headerBytes + text.length);
  bytes.writeDoubleLE(wallMs, 0);
  bytes.write(text, headerBytes, 'latin1');
  return bytes;
}

export function decodeMessage(payload: Uint8Array): Message {
  const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
  const { commands, error } = new RequestParser().parse(bytes.subarray(headerBytes));
  if (error !== null) {
    throw new Error(`invalid log message: ${error}`);
  }
  return { wallMs: bytes.readDoubleLE(0), commands };
}
