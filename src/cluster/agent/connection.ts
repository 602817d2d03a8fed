import { connect } from 'node:net';
import type { NodeInspection } from './protocol.ts';

/** Attempts a TCP connection with a timeout of `timeoutMs`, and closes it immediately. */
export function tryConnection(address: string, port: number, timeoutMs: number): Promise<NodeInspection['connection']> {
  return new Promise((resolve) => {
    const socket = connect({ host: address, port });
    const settle = (result: NodeInspection['connection']) => {
      clearTimeout(timeout);
      socket.destroy();
      resolve(result);
    };
    // Pending I/O goes first: if the agent had to wait for a CPU, the result may be there already.
    const timeout = setTimeout(() => setImmediate(settle, 'timeout'), timeoutMs);
    socket.on('connect', () => settle('accepted'));
    socket.on('error', (error: NodeJS.ErrnoException) => settle(error.code === 'ETIMEDOUT' ? 'timeout' : 'refused'));
  });
}
