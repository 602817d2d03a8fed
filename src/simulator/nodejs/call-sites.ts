import { callStack, lazyStack, parseStack } from '../../base/subprocess/call-stack.ts';
import type { CrashOrigin } from '../../checker/health/crashes.ts';
import { redisCall } from '../tracing/redis-traffic.ts';
import type { MessageOrigin } from '../tracing/traffic.ts';
import { sourceLocation } from './source-maps.ts';

/** Enough frames to get from a socket through a driver and a query builder to the user's code. */
const maxFrames = 40;
/** Enough frames to get out of the simulator and Node's streams. */
const maxPlaceFrames = 12;

/**
 * Finds the line of the user's code that caused a message, a connection or a crash in a simulated
 * process. It is used only in traced runs, because capturing stacks is slow. A *source* is such a
 * line. A *place* is a line that may also be in an installed package.
 *
 * The stack at a socket write does not show who made the request: a pool sends a waiting query when
 * another request releases its connection. The asynchronous context is wrong for the same reason.
 * So each database or HTTP call is *announced* when the program makes it: its source is stored
 * under its text, such as its SQL. It is looked up when that text appears on a socket.
 */
export class CallSites {
  /** Describes the connection whose event the process is handling, if any. */
  connection: string | undefined;
  readonly #project: string;
  /**
   * The origins of the announced calls that have not been sent yet, by their text and then by the
   * object that identifies the call. An *origin* is a source, plus the client whose request the
   * program was handling.
   */
  readonly #unsent = new Map<string, Map<object, MessageOrigin>>();
  /** The origin of each call, for drivers that send a call again after reconnecting. */
  readonly #sources = new WeakMap<object, MessageOrigin>();
  readonly #stacks = new WeakMap<object, () => string>();
  readonly #currentClient: () => string | undefined;

  /**
   * `project` is the folder of the user's code. `currentClient` returns the address of the client
   * whose request the program is handling, if any.
   */
  constructor(project: string, currentClient = (): string | undefined => undefined) {
    this.#currentClient = currentClient;
    this.#project = project;
  }

  /** The innermost line of the user's code in a stack, such as `src/db.ts:12`. */
  source(frames = currentFrames()): string | undefined {
    for (const frame of frames) {
      const location = sourceLocation(frame, this.#project);
      if (location !== null) {
        return location.replace(/:\d+$/, '');
      }
    }
    return undefined;
  }

  /**
   * Returns the innermost line of a stack, even if it is in a package. A line in a package may be
   * in a mere helper, so the calling file is named too: `pool/defer.js:7, called from
   * pool/index.js:90`.
   */
  place(frames: readonly string[]): string | undefined {
    const lines = frames.flatMap((frame) => this.source([frame]) ?? packageLineOf(frame) ?? []);
    const [innermost] = lines;
    if (innermost === undefined || innermost === this.source(frames)) {
      return innermost;
    }
    const caller = lines.find((line) => fileOf(line) !== fileOf(innermost));
    return caller === undefined ? innermost : `${innermost}, called from ${caller}`;
  }

  /** Records the current stack for an object, such as a timer that the program is creating. */
  remember(subject: object): void {
    this.#stacks.set(subject, lazyStack(this.remember, maxPlaceFrames));
  }

  /** Returns the place that `remember` last recorded for `subject`. */
  recall(subject: object): string | undefined {
    return this.place(parseStack(this.#stacks.get(subject)?.() ?? ''));
  }

  /**
   * Records the origin of a call that the program is making. `identity` is the driver's object for
   * the call, if it has one. If the driver resends that object, the call keeps its first origin.
   */
  announce(text: string, identity: object = {}): void {
    const frames = currentFrames();
    // The pool of `pg` is passing on a query that has been announced already.
    if (this.#packagesCalled(frames).includes('pg-pool')) {
      return;
    }
    if (!this.#sources.has(identity)) {
      this.#sources.set(identity, { source: this.source(frames), client: this.#currentClient() });
    }
    this.#unsent.getOrInsertComputed(text, () => new Map()).set(identity, this.#sources.get(identity)!);
  }

  /**
   * The origin of a message that is being written to a socket. `text` identifies its call, if it is
   * a request in a known protocol.
   */
  originOfMessage(text = ''): MessageOrigin {
    const client = this.#currentClient();
    const calls = this.#unsent.get(text);
    if (calls === undefined) {
      // Nothing was announced. Trust the stack only if the user's code writes to the socket itself.
      const frames = currentFrames();
      return this.#packagesCalled(frames).length === 0 ? { source: this.source(frames), client } : {};
    }

    // Calls with the same text look alike on the socket. If they come from different lines, drop
    // their sources rather than report a wrong one.
    if (new Set([...calls.values()].map(({ source }) => source)).size > 1) {
      for (const [identity, origin] of calls) {
        calls.set(identity, { client: origin.client });
      }
    }

    // Calls are usually sent in order, but one that waits for a new connection can be overtaken. So
    // prefer the oldest call made for the current client, and otherwise take the oldest of all.
    const [identity, origin] = [...calls].find(([, call]) => call.client === client) ?? calls.entries().next().value!;
    calls.delete(identity);
    if (calls.size === 0) {
      this.#unsent.delete(text);
    }
    return origin;
  }

  /**
   * Describes a connection that the program is opening, such as
   * `pg's connection to db:5432, opened at src/db.ts:12`.
   */
  describeConnection(address: string): string {
    const frames = currentFrames();
    const [owner] = this.#packagesCalled(frames);
    const source = this.source(frames);
    const suffix = source === undefined ? '' : `, opened at ${source}`;
    const whose = owner === undefined ? 'its' : `${owner}'s`;
    return `${whose} connection to ${address}${suffix}`;
  }

  /**
   * Finds where an error ended the process. If the stack has no frame in the user's code, which is
   * typical of socket errors, the current connection is named too.
   */
  crashOrigin({ stack }: Error): CrashOrigin {
    const frames = parseStack(String(stack));
    const frame = frames.find((each) => this.source([each]) !== undefined);
    if (frame !== undefined) {
      return { source: this.source([frame]) };
    }
    return { source: this.place(frames), connection: this.connection };
  }

  /** The packages in a stack above the user's code, innermost first. */
  #packagesCalled(frames: readonly string[]): readonly string[] {
    const userIndex = frames.findIndex((frame) => sourceLocation(frame, this.#project) !== null);
    const calledFrames = userIndex < 0 ? frames : frames.slice(0, userIndex);
    return calledFrames.flatMap((frame) => packageOf(frame) ?? []).filter((name) => name !== 'raft-chaos');
  }
}

/** The name of the installed package that a path is in, if any. */
export function packageOf(path: string): string | undefined {
  return /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1];
}

/**
 * Returns a frame's file and line within an installed package, such as `pg-pool/index.js:35`, or
 * undefined if it is in none of the program's packages.
 */
function packageLineOf(frame: string): string | undefined {
  const line = /.*\/node_modules\/(.*):\d+$/.exec(frame)?.[1];
  return line?.startsWith('raft-chaos/') ? undefined : line;
}

function fileOf(line: string): string {
  return line.replace(/:\d+$/, '');
}

function currentFrames(): readonly string[] {
  return callStack(currentFrames, maxFrames);
}

/**
 * The method through which all calls of a database driver pass, and the text by which each is
 * recognized in the traffic.
 */
interface DriverMethod {
  /**
   * Matches the driver's file. Where possible it omits the package's name, because the package may
   * be a fork or have an alias.
   */
  readonly file: RegExp;
  readonly name: string;
  describe(argument: never): readonly [text: string, identity?: object];
}

const driverMethods: readonly DriverMethod[] = [
  {
    file: /\/node_modules\/(pg\/lib\/client|pg-pool\/index)\.js$/,
    name: 'query',
    describe: (query: string | { readonly text?: string }) => [typeof query === 'string' ? query : String(query.text)],
  },
  {
    file: /\/node_modules\/.*\/built\/Redis\.js$/,
    name: 'sendCommand',
    describe: (command: { readonly name: string; readonly args?: readonly unknown[] }) => [
      redisCall(`${command.name} ${command.args?.[0] ?? ''}`),
      command,
    ],
  },
  {
    file: /\/node_modules\/.*\/dist\/lib\/client\/commands-queue\.js$/,
    name: 'addCommand',
    describe: (words: readonly unknown[]) => [redisCall(`${words[0]} ${words[1] ?? ''}`)],
  },
];

type Driver = { readonly default?: Driver; readonly prototype?: Record<string, unknown> };

/**
 * Makes a module announce its calls, if it is a known database driver. The method is also wrapped
 * if `callSites` is null, because a program can see the wrapper in a stack trace, and must behave
 * the same whether or not it is traced.
 */
export function announceDriverCalls(file: string, exports: unknown, callSites: CallSites | null): void {
  const driver = driverMethods.find((method) => method.file.test(file));
  if (driver === undefined) {
    return;
  }

  const { prototype = {} } = (exports as Driver).default ?? (exports as Driver);
  const method = prototype[driver.name];
  if (typeof method !== 'function') {
    return;
  }
  prototype[driver.name] = function (this: unknown, ...args: readonly unknown[]): unknown {
    if (args[0]) {
      callSites?.announce(...driver.describe(args[0] as never));
    }
    return Reflect.apply(method, this, args);
  };
}
