import { present } from '../../base/assert.ts';
import { ByteWriter, readU32 } from '../../base/bytes.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { Connection, Network } from '../../base/ports/network.ts';
import type { EchoStats, NodeObservation } from '../cluster.ts';
import { measureEchoes } from '../echoes.ts';

/** The port that the probe servers listen on. */
export const probePort = 9000;
const probeTimeoutMs = 300;
const headerBytes = 8;

/**
 * Starts a probe server on a node's machine. The server accepts test connections and echoes
 * messages, so that links can be tested even while the node is dead. A simulated process exit
 * closes every listener on the machine, so call this again after each exit.
 */
export function startProbeServer(node: string, network: Network): void {
  network.listen(
    { host: node, port: probePort },
    (connection) => echoMessages(connection),
    (outcome) => present(outcome.ok || null, `the probe server of ${node} failed to listen`),
  );
}

/** Whether a test connection to the machine hosting node `to` succeeds. */
export function probe(clock: Clock, network: Network, to: string): Promise<boolean> {
  return tryConnect(clock, network, to, probePort).then((result) => result === 'accepted');
}

/** Tries to connect to a port, and resolves to the result. */
export function tryConnect(
  clock: Clock,
  network: Network,
  to: string,
  port: number,
): Promise<NodeObservation['connection']> {
  return clock.promise((resolve) => {
    let result: NodeObservation['connection'] = 'refused';
    // Time out in case the remote machine crashes, which would leave the connection open forever.
    const timer = clock.setTimer(probeTimeoutMs, () => {
      connection.close();
      resolve('timeout');
    });

    const connection = network.connect(
      { host: to, port },
      {
        opened: () => {
          result = 'accepted';
          connection.close();
        },
        received: () => {},
        closed: () => {
          timer.cancel();
          resolve(result);
        },
      },
    );
  });
}

/**
 * Sends `count` numbered test messages of `messageBytes` bytes each to node `to`, and measures the
 * echoes.
 */
export function sendEchoProbes(
  clock: Clock,
  network: Network,
  to: string,
  { count, messageBytes }: { readonly count: number; readonly messageBytes: number },
): Promise<EchoStats> {
  return measureEchoes(clock, count, ({ onOpen: opened, onEcho, onClose: closed }) => {
    const messages = new ProbeDecoder();
    const received = (bytes: Uint8Array): void => onEcho(messages.push(bytes).map((message) => readU32(message, 4)));
    const connection = network.connect({ host: to, port: probePort }, { opened, received, closed });
    return {
      send: (sequence) => connection.write(encodeProbe(sequence, messageBytes)),
      close: () => connection.close(),
    };
  });
}

function echoMessages(connection: Connection): void {
  const messages = new ProbeDecoder();
  connection.observe({
    opened: () => {},
    received: (bytes) => {
      for (const message of messages.push(bytes)) {
        connection.write(message);
      }
    },
    closed: () => {},
  });
}

/** Encodes a test message as its length, its sequence number and padding. */
function encodeProbe(sequence: number, messageBytes: number): Uint8Array {
  return new ByteWriter(messageBytes)
    .u32(messageBytes)
    .u32(sequence)
    .raw(new Uint8Array(messageBytes - headerBytes))
    .finish();
}

/** Splits a stream into messages. */
class ProbeDecoder {
  #rest: Uint8Array = new Uint8Array(0);

  push(chunk: Uint8Array): Uint8Array[] {
    const bytes = new ByteWriter(this.#rest.length + chunk.length).raw(this.#rest).raw(chunk).finish();
    const messages: Uint8Array[] = [];
    let offset = 0;
    while (bytes.length - offset >= headerBytes && bytes.length - offset >= readU32(bytes, offset)) {
      const end = offset + readU32(bytes, offset);
      messages.push(bytes.subarray(offset, end));
      offset = end;
    }
    this.#rest = bytes.subarray(offset);
    return messages;
  }
}
