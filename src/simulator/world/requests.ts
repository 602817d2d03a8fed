import { assert } from '../../base/assert.ts';
import { ByteReader, ByteWriter, concatBytes, readU32 } from '../../base/bytes.ts';
import { type Callback, ChaosError, failure, type Outcome, success } from '../../base/errors.ts';
import type { Clock } from '../../base/ports/clock.ts';
import {
  type Address,
  type ApiHandler,
  type ApiRequest,
  type ApiResponse,
  type Connection,
  formatAddress,
  maxRequestBodyBytes,
  type Network,
  type RequestClient,
  type RequestServer,
  tooLargeResponse,
} from '../../base/ports/network.ts';

/**
 * Serves client calls over a virtual network so that they are subject to network faults. Messages
 * are length-prefixed JSON. As in HTTP, connections are reused and carry one call at a time.
 */
export function networkRequestServer(network: Network): RequestServer {
  return {
    serve: (address, handler, done) => {
      network.listen(address, (connection) => serveConnection(connection, handler), done);
    },
  };
}

/**
 * Creates a client for `networkRequestServer`. It writes a request only once the connection is
 * open. A `connection-refused` error therefore guarantees that the request was never sent.
 */
export function networkRequestClient(network: Network, clock: Clock): RequestClient {
  const idle = new Map<string, ClientConnection[]>();
  const connections = new Set<ClientConnection>();
  let closed = false;

  const idlePoolFor = (address: Address): ClientConnection[] =>
    idle.getOrInsertComputed(formatAddress(address), () => []);
  const connect = (address: Address): ClientConnection => {
    const pool = idlePoolFor(address);
    const connection = new ClientConnection(network, clock, address, {
      onIdle: () => pool.push(connection),
      onClose: () => {
        connections.delete(connection);
        const index = pool.indexOf(connection);
        if (index >= 0) {
          pool.splice(index, 1);
        }
      },
    });
    connections.add(connection);
    return connection;
  };
  return {
    call: (address, request, timeoutMs, done) => {
      if (closed) {
        clock.setTimer(0, () => done(failure(new ChaosError('connection-refused', 'the client is closed'))));
        return;
      }
      const connection = idlePoolFor(address).pop() ?? connect(address);
      connection.call(request, timeoutMs, (outcome) => {
        // After a power cut, all idle connections are dead too. Each would fail another call.
        if (!outcome.ok && outcome.error.code === 'connection-lost') {
          for (const other of idlePoolFor(address).splice(0)) {
            other.abort('connection-lost', 'another connection was lost');
          }
        }
        done(outcome);
      });
    },
    close: () => {
      closed = true;
      for (const connection of [...connections]) {
        connection.abort('connection-lost', 'the client was closed');
      }
    },
  };
}

function serveConnection(connection: Connection, handler: ApiHandler): void {
  const frames = new FrameReader();
  connection.observe({
    opened: () => {},
    received: (bytes) => {
      const json = frames.push(bytes);
      if (json === null) {
        return;
      }
      let responded = false;
      const respond = (response: ApiResponse): void => {
        assert(!responded, 'the response was already sent');
        responded = true;
        connection.write(encodeFrame({ status: response.status, body: response.body ?? null }));
      };
      if (json.length > maxRequestBodyBytes) {
        respond(tooLargeResponse());
      } else {
        handler(JSON.parse(json) as ApiRequest, respond);
      }
    },
    closed: () => {},
  });
}

interface PoolEvents {
  /** Called when the connection is ready for the next call. */
  onIdle(): void;
  onClose(): void;
}

interface PendingCall {
  readonly context: string;
  readonly settle: (outcome: Outcome<ApiResponse>) => void;
}

/** A client connection, which carries one call at a time. */
class ClientConnection {
  readonly #clock: Clock;
  readonly #address: Address;
  readonly #pool: PoolEvents;
  readonly #connection: Connection;
  readonly #frames = new FrameReader();
  #opened = false;
  #request: Uint8Array | null = null;
  #pending: PendingCall | null = null;

  constructor(network: Network, clock: Clock, address: Address, pool: PoolEvents) {
    this.#clock = clock;
    this.#address = address;
    this.#pool = pool;
    this.#connection = network.connect(address, {
      opened: () => {
        this.#opened = true;
        this.#sendRequest();
      },
      received: (bytes) => {
        const json = this.#frames.push(bytes);
        if (json !== null) {
          this.#onResponse(JSON.parse(json) as ApiResponse);
        }
      },
      closed: (error) => {
        this.#pool.onClose();
        this.#fail(
          this.#opened ? 'connection-lost' : 'connection-refused',
          error?.message ?? 'connection closed by peer',
        );
      },
    });
  }

  call(request: ApiRequest, timeoutMs: number, done: Callback<ApiResponse>): void {
    assert(this.#pending === null, 'the connection already has a pending call');
    const timer = this.#clock.setTimer(timeoutMs, () => this.abort('timeout', `no response within ${timeoutMs} ms`));
    const context = `${request.method} ${request.path} at ${formatAddress(this.#address)}`;
    const settle = (outcome: Outcome<ApiResponse>): void => {
      this.#pending = null;
      timer.cancel();
      done(outcome);
    };
    this.#pending = { context, settle };
    this.#request = encodeFrame(request);
    if (this.#opened) {
      this.#sendRequest();
    }
  }

  /** Closes the connection and fails the pending call, if any. */
  abort(code: string, reason: string): void {
    this.#pool.onClose();
    this.#connection.close();
    this.#fail(code, reason);
  }

  #sendRequest(): void {
    if (this.#request !== null) {
      this.#connection.write(this.#request);
    }
    this.#request = null;
  }

  #onResponse(response: ApiResponse): void {
    const pending = this.#pending;
    if (pending === null) {
      return;
    }
    this.#pending = null;
    this.#pool.onIdle();
    pending.settle(success(response));
  }

  #fail(code: string, reason: string): void {
    const pending = this.#pending;
    pending?.settle(failure(new ChaosError(code, `${pending.context}: ${reason}`)));
  }
}

const frameWriter = new ByteWriter(64 * 1024);

function encodeFrame(message: ApiRequest | ApiResponse): Uint8Array {
  return frameWriter.clear().string(JSON.stringify(message)).finish();
}

/**
 * Reassembles a connection's messages from received chunks. At most one message is in flight,
 * because each is answered before the next is sent.
 */
class FrameReader {
  #buffer: Uint8Array = emptyBytes;

  /** Consumes a chunk. Returns the message text once it is complete, or null until then. */
  push(bytes: Uint8Array): string | null {
    this.#buffer = this.#buffer.length === 0 ? bytes : concatBytes([this.#buffer, bytes]);
    const { length } = this.#buffer;
    if (length < lengthBytes || length < lengthBytes + readU32(this.#buffer, 0)) {
      return null;
    }
    const message = new ByteReader(this.#buffer);
    const json = message.string();
    message.finish();
    this.#buffer = emptyBytes;
    return json;
  }
}

const lengthBytes = 4;
const emptyBytes = new Uint8Array(0);
