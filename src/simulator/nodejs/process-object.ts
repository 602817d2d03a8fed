import { EventEmitter } from 'node:events';
import { constants } from 'node:os';
import { Readable, Writable } from 'node:stream';
import { ProcessEnded } from '../../base/ports/event-loop.ts';
import { moduleEnvironment } from '../../system/module-environment.ts';
import type { HostedProcess } from './hosted-process.ts';
import { useTimeZone } from './locale.ts';

/** A program's startup parameters. */
export interface ProgramStart {
  /** How many times the node has been started, including this time. */
  readonly start: number;
  readonly environment: Readonly<Record<string, string>> | null;
  readonly arguments: readonly string[];
}

const { signals } = constants;

const emitterMethods = Object.getOwnPropertyNames(EventEmitter.prototype).filter(
  (name) => name !== 'constructor' && typeof (EventEmitter.prototype as never)[name] === 'function',
);

/** Creates a program's `process` object. Anything not overridden here is inherited from the real process. */
export function processObject(hosted: HostedProcess, started: ProgramStart): NodeJS.Process {
  const { clock } = hosted.machine;
  const emitter = new EventEmitter();
  hosted.emit = (event, ...values) => emitter.emit(event, ...values);
  const end = (reason: string): never => {
    hosted.end(new Error(reason));
    throw new ProcessEnded(reason);
  };
  const ownPid = 100 + started.start;
  const own: Record<string, unknown> = {
    env: started.environment === null ? moduleEnvironment() : environmentOf(hosted, started.environment),
    argv: ['/usr/local/bin/node', ...started.arguments],
    argv0: 'node',
    execArgv: [],
    execPath: '/usr/local/bin/node',
    mainModule: undefined,
    title: 'node',
    pid: ownPid,
    ppid: 1,
    uptime: () => clock.nowNs() / 1e9,
    hrtime: highResolutionTime(() => clock.nowNs()),
    memoryUsage: Object.assign(() => memory, { rss: () => memory.rss }),
    cpuUsage: () => ({ user: 0, system: 0 }),
    resourceUsage: () => ({ userCPUTime: 0, systemCPUTime: 0, maxRSS: 50_000 }),
    stdin: Readable.from([]),
    stdout: outputOf(hosted, 1),
    stderr: outputOf(hosted, 2),
    exit: (code?: number) => {
      if (code !== undefined) hosted.exitCode = code;
      hosted.exit('process.exit was called');
      throw new ProcessEnded('process.exit was called');
    },
    reallyExit: (code = 0) => end(`the program has ended with status ${code}: process.reallyExit was called`),
    abort: () => end('the program has aborted itself'),
    kill: (pid: number, given: string | number = 'SIGTERM') => {
      if (pid !== ownPid) throw Object.assign(new Error('kill ESRCH'), { code: 'ESRCH', syscall: 'kill' });
      if (given === 0) return true;
      const signal = Object.entries(signals).find((known) => known.includes(given))?.[0] ?? String(given);
      if (emitter.listenerCount(signal) === 0) return end(`the program has sent itself ${signal}`);
      hosted.later(0, () => emitter.emit(signal, signal, signals[signal as NodeJS.Signals]));
      return true;
    },
  };
  const made = Object.create(process, {
    ...Object.getOwnPropertyDescriptors(own),
    exitCode: {
      enumerable: true,
      get: () => hosted.exitCode,
      set: (code: number | undefined) => {
        hosted.exitCode = code;
      },
    },
  }) as NodeJS.Process;
  for (const name of emitterMethods) {
    const method = (emitter as unknown as Record<string, (...values: unknown[]) => unknown>)[name];
    const value = (...values: unknown[]): unknown => {
      const result = method?.apply(emitter, values);
      return result === emitter ? made : result;
    };
    Object.defineProperty(made, name, { value, writable: true, configurable: true });
  }
  return made;
}

const memory = { rss: 50e6, heapTotal: 30e6, heapUsed: 20e6, external: 1e6, arrayBuffers: 1e5 };

function highResolutionTime(nowNs: () => number) {
  const hrtime = (before?: readonly [seconds: number, nanoseconds: number]): [number, number] => {
    const sinceNs = nowNs() - (before === undefined ? 0 : before[0] * 1e9 + before[1]);
    return [Math.floor(sinceNs / 1e9), sinceNs % 1e9];
  };
  return Object.assign(hrtime, { bigint: () => BigInt(nowNs()) });
}

/** Creates `process.env`, which coerces all values to strings. */
function environmentOf({ name, variables }: HostedProcess, given: Readonly<Record<string, string>>): NodeJS.ProcessEnv {
  Object.assign(variables, { PATH: '/usr/local/bin:/usr/bin:/bin', HOME: '/root', HOSTNAME: name }, given);
  return new Proxy(variables, {
    set: (_, key, value) => {
      Reflect.set(variables, key, String(value));
      if (key === 'TZ') useTimeZone(variables);
      return true;
    },
  });
}

/** The program's stdout or stderr. Output goes to the node's log. */
function outputOf(hosted: HostedProcess, fd: number): Writable {
  const stream = new Writable({
    decodeStrings: false,
    write: (chunk: unknown, _encoding, done) => {
      hosted.print(String(chunk));
      done();
    },
  });
  return Object.assign(stream, { fd });
}
