import { assert } from '../../base/assert.ts';
import { ByteReader, ByteWriter, u32At } from '../../base/bytes.ts';
import { type Callback, ChaosError, failure, type Outcome, success } from '../../base/errors.ts';
import { entryOf } from '../../base/multimap.ts';
import type { Clock } from '../../base/ports/clock.ts';
import {
  type Address,
  type ApiHandler,
  type ApiRequest,
  type ApiResponse,
  type Connection,
  formatAddress,
  type Network,
  type RequestClient,
  type RequestServer,
  requestBodyLimitBytes,
  tooLargeResponse,
} from '../../base/ports/network.ts';

/**
 * Serves client calls over a virtual network so that they are subject to network faults. Messages are length-prefixed JSON. As in HTTP, connections
 * are reused and carry one call at a time.
 */
export function networkRequestServer(network: Network): RequestServer {
  return {
    serve: (address, handler, done) => {
      network.listen(address, (connection) => serveConnection(connection, handler), done);
    },
  };
}

/**
 * Creates a client for `networkRequestServer`. It writes a request only once the connection is open. A `connection-refused` error therefore
 * guarantees that the request was never sent.
 */
export function networkRequestClient(network: Network, clock: Clock): RequestClient {
  const idle = new Map<string, ClientConnection[]>();
  const all = new Set<ClientConnection>();
  let closed = false;

  const keptFor = (address: Address): ClientConnection[] => entryOf(idle, formatAddress(address), () => []);
  const connect = (address: Address): ClientConnection => {
    const kept = keptFor(address);
    const connection = new ClientConnection(network, clock, address, {
      free: () => kept.push(connection),
      gone: () => {
        all.delete(connection);
        const at = kept.indexOf(connection);
        if (at >= 0) kept.splice(at, 1);
      },
    });
    all.add(connection);
    return connection;
  };
  return {
    call: (address, request, timeoutMs, done) => {
      if (closed) {
        clock.setTimer(0, () => done(failure(new ChaosError('connection-refused', 'the client is closed'))));
        return;
      }
      const connection = keptFor(address).pop() ?? connect(address);
      connection.call(request, timeoutMs, done);
    },
    close: () => {
      closed = true;
      for (const connection of [...all]) connection.abandon('connection-lost', 'the client was closed');
    },
  };
}

function serveConnection(connection: Connection, handler: ApiHandler): void {
  const frames = new FrameReader();
  connection.observe({
    opened: () => {},
    received: (bytes) => {
      const text = frames.take(bytes);
      if (text === null) return;
      let responded = false;
      const respond = (response: ApiResponse): void => {
        assert(!responded, 'a request is answered once');
        responded = true;
        connection.write(frameOf({ status: response.status, body: response.body ?? null }));
      };
      if (text.length > requestBodyLimitBytes) respond(tooLargeResponse());
      else handler(JSON.parse(text) as ApiRequest, respond);
    },
    closed: () => {},
  });
}

interface PoolEvents {
  /** Called when the connection is ready for the next call. */
  free(): void;
  gone(): void;
}

interface CallUnderWay {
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
  #underWay: CallUnderWay | null = null;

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
        const text = this.#frames.take(bytes);
        if (text !== null) this.#answered(JSON.parse(text) as ApiResponse);
      },
      closed: (error) => {
        this.#pool.gone();
        this.#fail(this.#opened ? 'connection-lost' : 'connection-refused', error?.message ?? 'the peer has ended it');
      },
    });
  }

  call(request: ApiRequest, timeoutMs: number, done: Callback<ApiResponse>): void {
    assert(this.#underWay === null, 'one call at a time on a connection');
    const timer = this.#clock.setTimer(timeoutMs, () => this.abandon('timeout', `no answer within ${timeoutMs} ms`));
    const context = `${request.method} ${request.path} at ${formatAddress(this.#address)}`;
    const settle = (outcome: Outcome<ApiResponse>): void => {
      this.#underWay = null;
      timer.cancel();
      done(outcome);
    };
    this.#underWay = { context, settle };
    this.#request = frameOf(request);
    if (this.#opened) this.#sendRequest();
  }

  /** Closes the connection and fails the pending call, if any. */
  abandon(code: string, reason: string): void {
    this.#pool.gone();
    this.#connection.close();
    this.#fail(code, reason);
  }

  #sendRequest(): void {
    if (this.#request !== null) this.#connection.write(this.#request);
    this.#request = null;
  }

  #answered(response: ApiResponse): void {
    const underWay = this.#underWay;
    if (underWay === null) return;
    this.#underWay = null;
    this.#pool.free();
    underWay.settle(success(response));
  }

  #fail(code: string, reason: string): void {
    const underWay = this.#underWay;
    underWay?.settle(failure(new ChaosError(code, `${underWay.context}: ${reason}`)));
  }
}

const frameWriter = new ByteWriter(64 * 1024);

function frameOf(message: ApiRequest | ApiResponse): Uint8Array {
  return frameWriter.clear().string(JSON.stringify(message)).finish();
}

/** Reassembles a connection's messages from received chunks. At most one message is in flight, because each is answered before the next is sent. */
class FrameReader {
  #pieces: Uint8Array = nothing;

  /** Consumes a chunk. Returns the message text once it is complete, or null until then. */
  take(bytes: Uint8Array): string | null {
    this.#pieces = this.#pieces.length === 0 ? bytes : new ByteWriter().raw(this.#pieces).raw(bytes).finish();
    const { length } = this.#pieces;
    if (length < lengthBytes || length < lengthBytes + u32At(this.#pieces, 0)) return null;
    const message = new ByteReader(this.#pieces);
    const text = message.string();
    message.finish();
    this.#pieces = nothing;
    return text;
  }
}

const lengthBytes = 4;
const nothing = new Uint8Array(0);
