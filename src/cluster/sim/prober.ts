import { present } from '../../base/assert.ts';
import { ByteWriter, u32At } from '../../base/bytes.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { Connection, Network } from '../../base/ports/network.ts';
import type { Echoes, NodeObservation } from '../cluster.ts';
import { measureEchoes } from '../echoes.ts';

/** The port that the probe servers listen on. */
export const probePort = 9000;
const probeTimeoutMs = 300;
const headerBytes = 8;

/**
 * Starts a probe server on a node's machine. The server accepts test connections and echoes messages, so that links can be tested even while the node
 * is dead. A simulated process exit closes every listener on the machine, so call this again after each exit.
 */
export function answerProbes(node: string, network: Network): void {
  network.listen(
    { host: node, port: probePort },
    (connection) => echoMessages(connection),
    (outcome) => present(outcome.ok || null, `${node} listens for probes`),
  );
}

/** Whether a test connection to the machine hosting node `to` succeeds. */
export function probe(clock: Clock, network: Network, to: string): Promise<boolean> {
  return tryConnect(clock, network, to, probePort).then((met) => met === 'accepted');
}

/** Tries to connect to a port, and resolves to the result. */
export function tryConnect(
  clock: Clock,
  network: Network,
  to: string,
  port: number,
): Promise<NodeObservation['connection']> {
  return clock.promise((resolve) => {
    let met: NodeObservation['connection'] = 'refused';
    // Time out in case the remote machine crashes, which would leave the connection open forever.
    const timer = clock.setTimer(probeTimeoutMs, () => {
      connection.close();
      resolve('timeout');
    });
    const connection = network.connect(
      { host: to, port },
      {
        opened: () => {
          met = 'accepted';
          connection.close();
        },
        received: () => {},
        closed: () => {
          timer.cancel();
          resolve(met);
        },
      },
    );
  });
}

/** Sends `count` numbered test messages of `messageBytes` bytes each to node `to`, and measures the echoes. */
export function exchange(
  clock: Clock,
  network: Network,
  to: string,
  { count, messageBytes }: { readonly count: number; readonly messageBytes: number },
): Promise<Echoes> {
  return measureEchoes(clock, count, ({ opened, echoed, closed }) => {
    const messages = new Messages();
    const received = (bytes: Uint8Array): void => echoed(messages.take(bytes).map((message) => u32At(message, 4)));
    const connection = network.connect({ host: to, port: probePort }, { opened, received, closed });
    return { send: (number) => connection.write(messageOf(number, messageBytes)), close: () => connection.close() };
  });
}

function echoMessages(connection: Connection): void {
  const messages = new Messages();
  connection.observe({
    opened: () => {},
    received: (bytes) => {
      for (const message of messages.take(bytes)) connection.write(message);
    },
    closed: () => {},
  });
}

/** Encodes a test message as its length, its sequence number and padding. */
function messageOf(number: number, messageBytes: number): Uint8Array {
  return new ByteWriter(messageBytes)
    .u32(messageBytes)
    .u32(number)
    .raw(new Uint8Array(messageBytes - headerBytes))
    .finish();
}

/** Splits a stream into messages. */
class Messages {
  #rest: Uint8Array = new Uint8Array(0);

  take(piece: Uint8Array): Uint8Array[] {
    const bytes = new ByteWriter(this.#rest.length + piece.length).raw(this.#rest).raw(piece).finish();
    const messages: Uint8Array[] = [];
    let at = 0;
    while (bytes.length - at >= headerBytes && bytes.length - at >= u32At(bytes, at)) {
      const end = at + u32At(bytes, at);
      messages.push(bytes.subarray(at, end));
      at = end;
    }
    this.#rest = bytes.subarray(at);
    return messages;
  }
}
