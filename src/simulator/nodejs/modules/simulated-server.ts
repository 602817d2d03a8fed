import type { Server } from 'node:net';
import { nextTick } from 'node:process';
import { legacyBaseClass } from '../callable-class.ts';
import type { SimNet } from './net.ts';
import { type ConnectionOptions, connectionOptionsOf } from './net-arguments.ts';
import type { SimServer } from './net-server.ts';
import type { SimSocket } from './net-socket.ts';

export type ServerClass<Instance extends Server> = new (...args: readonly unknown[]) => Instance;

/**
 * Creates a variant of a Node server class that listens on the simulated network. Each simulated
 * socket is handed to Node's own code through the `connection` event. `defaults` holds the default
 * connection options.
 */
export function createServerClass<Instance extends Server>(
  RealServer: ServerClass<Instance>,
  net: SimNet,
  defaults: ConnectionOptions = {},
): ServerClass<Instance> {
  class SimulatedServer extends legacyBaseClass(RealServer as ServerClass<Server>) {
    readonly #options: ConnectionOptions;
    #inner: SimServer | null = null;
    #isClosing = false;
    #isReferenced = true;

    constructor(...args: readonly unknown[]) {
      super(...args);
      this.#options = { ...defaults, ...findOptions<ConnectionOptions>(args) };
      // Remove Node's own `listening` listener, because it would use real timers to check for slow
      // requests.
      this.removeAllListeners('listening');
    }

    override listen(...args: readonly unknown[]): this {
      const done = args.at(-1);
      if (typeof done === 'function') {
        this.once('listening', done as () => void);
      }
      const inner = net.createServer(connectionOptionsOf(this.#options));
      this.#inner = this.#isReferenced ? inner : inner.unref();
      inner.maxConnections = this.maxConnections;
      inner.on('connection', (socket: SimSocket) => this.emit('connection', socket));
      inner.on('error', (error) => this.emit('error', error));
      inner.on('listening', () => this.emit('listening'));
      inner.listen(...(typeof done === 'function' ? args.slice(0, -1) : args));
      return this;
    }

    override close(done?: (error?: Error) => void): this {
      const inner = this.#inner;
      if (inner?.listening !== true) {
        return super.close(done) ?? this;
      }
      if (done !== undefined) {
        this.once('close', done);
      }
      this.#isClosing = true;
      // Call Node's `close` only to shut down idle connections. It also emits `close` on the next
      // tick, while other connections may still be open, so `emit` below suppresses that event.
      super.close();
      inner.close(() => {
        this.#isClosing = false;
        this.emit('close');
      });
      return this;
    }

    override emit(name: string | symbol, ...eventArgs: readonly unknown[]): boolean {
      // Suppress the premature `close` event from Node's base class. The inner simulated server
      // does the listening, so the base class knows of no connections to wait for. `close` is
      // emitted again once the inner server has closed.
      if (name === 'close' && this.#isClosing) {
        return false;
      }
      return Reflect.apply(super.emit, this, [name, ...eventArgs]);
    }

    override address(): ReturnType<Server['address']> {
      return this.#inner?.address() ?? null;
    }

    override getConnections(done: (error: Error | null, count: number) => void): this {
      if (this.#inner === null) {
        nextTick(done, null, 0);
      } else {
        this.#inner.getConnections(done);
      }
      return this;
    }

    override ref(): this {
      this.#isReferenced = true;
      this.#inner?.ref();
      return this;
    }

    override unref(): this {
      this.#isReferenced = false;
      this.#inner?.unref();
      return this;
    }

    get isListening(): boolean {
      return this.#inner?.listening ?? false;
    }
  }
  Object.defineProperty(SimulatedServer.prototype, 'listening', {
    configurable: true,
    get(this: SimulatedServer) {
      return this.isListening;
    },
  });
  return SimulatedServer as unknown as ServerClass<Instance>;
}

/**
 * Finds the options object among a Node function's arguments. Its position varies, and it may be
 * absent.
 */
export function findOptions<Options extends object>(args: readonly unknown[]): Partial<Options> {
  return (args.find((value) => typeof value === 'object' && value !== null) ?? {}) as Partial<Options>;
}

export function findListener<Listener>(args: readonly unknown[]): Listener | undefined {
  return args.find((value) => typeof value === 'function') as Listener | undefined;
}
