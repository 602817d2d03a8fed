import type { Clock } from '../../base/ports/clock.ts';
import { type Network, parseAddress } from '../../base/ports/network.ts';
import { encodeFrame, FrameReader } from './frames.ts';
import { maxReplyBytes } from './limits.ts';
import type { Peer } from './transport.ts';

/**
 * Asks a node for the random id of its data directory, over a temporary connection. Neither side
 * records anything. Resolves to null if there is no valid response in time.
 */
export function requestDirectoryId(
  clock: Clock,
  network: Network,
  { id, address }: Peer,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<number | null> {
  return clock.promise((resolve) => {
    const reader = new FrameReader(maxReplyBytes);
    const finish = (directoryId: number | null): void => {
      resolve(directoryId);
      timer.cancel();
      signal?.removeEventListener('abort', giveUp);
      connection.close();
    };
    const giveUp = (): void => finish(null);
    const connection = network.connect(parseAddress(address), {
      opened: () => connection.write(encodeFrame({ kind: 'identify', to: id })),
      received: (bytes) => {
        try {
          reader.push(bytes);
          const frame = reader.next();
          if (frame !== null) {
            finish(frame.kind === 'pong' ? frame.directoryId : null);
          }
        } catch {
          giveUp();
        }
      },
      closed: giveUp,
    });
    const timer = clock.setTimer(timeoutMs, giveUp);
    signal?.addEventListener('abort', giveUp);
  });
}
