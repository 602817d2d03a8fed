import { EventEmitter } from 'node:events';
import { constants } from 'node:os';
import { Readable, Writable } from 'node:stream';
import { ProcessExitError } from '../../base/ports/event-loop.ts';
import { moduleEnvironment } from '../../system/module-environment.ts';
import { useTimeZone } from './locale.ts';
import type { SimProcess } from './sim-process.ts';

/** A program's startup parameters. */
export interface ProgramStart {
  /** How many times the node has been started, including this time. */
  readonly start: number;
  /**
   * The program's environment variables. Null for the clients' process, which runs the module that
   * defines the system, and sees the harness's variables instead.
   */
  readonly environment: Readonly<Record<string, string>> | null;
  readonly arguments: readonly string[];
}

const { signals } = constants;

const emitterMethods = Object.getOwnPropertyNames(EventEmitter.prototype).filter(
  (name) => name !== 'constructor' && typeof (EventEmitter.prototype as never)[name] === 'function',
);

/**
 * Creates a program's `process` object. Anything not overridden here is inherited from the real
 * process.
 */
export function createProcessObject(simProcess: SimProcess, startup: ProgramStart): NodeJS.Process {
  const { clock, serverLog } = simProcess.machine;
  const emitter = new EventEmitter();
  simProcess.emit = (event, ...values) => emitter.emit(event, ...values);
  if (serverLog) {
    serverLog.hasSigtermListener = () => emitter.listenerCount('SIGTERM') > 0;
  }
  const terminate = (reason: string): never => {
    simProcess.terminate(new Error(reason));
    throw new ProcessExitError(reason);
  };
  // Each start of a node gets another process ID.
  const simPid = 100 + startup.start;

  const overrides: Record<string, unknown> = {
    env: startup.environment === null ? moduleEnvironment() : createEnv(simProcess, startup.environment),
    argv: ['/usr/local/bin/node', ...startup.arguments],
    argv0: 'node',
    execArgv: [],
    execPath: '/usr/local/bin/node',
    mainModule: undefined,
    title: 'node',
    pid: simPid,
    ppid: 1,
    uptime: () => clock.nowNs() / 1e9,
    hrtime: createHrtime(() => simProcess.readClockNs()),
    memoryUsage: Object.assign(() => ({ ...memoryUsage }), { rss: () => memoryUsage.rss }),
    availableMemory: () => 2e9,
    constrainedMemory: () => 0,
    cpuUsage: () => ({ user: 0, system: 0 }),
    resourceUsage: () => ({ ...noResourceUsage, maxRSS: 50_000 }),
    stdin: Readable.from([]),
    stdout: createOutputStream(simProcess, 1),
    stderr: createOutputStream(simProcess, 2),
    exit: (code?: number) => {
      if (code !== undefined) {
        simProcess.exitCode = code;
      }
      simProcess.exit('process.exit was called', { calledExit: true });
      throw new ProcessExitError('process.exit was called');
    },
    reallyExit: (code = 0) => terminate(`the program exited with status ${code}: process.reallyExit was called`),
    abort: () => terminate('the program called process.abort'),
    kill: (pid: number, signalArg: string | number = 'SIGTERM') => {
      if (pid !== simPid) {
        throw Object.assign(new Error('kill ESRCH'), { code: 'ESRCH', syscall: 'kill' });
      }
      // Signal 0 only tests whether the process exists.
      if (signalArg === 0) {
        return true;
      }
      const signal = signalName(signalArg);
      if (emitter.listenerCount(signal) === 0) {
        return terminate(`the program sent itself ${signal}`);
      }
      simProcess.schedule(0, () => emitter.emit(signal, signal, signals[signal as NodeJS.Signals]));
      return true;
    },
  };

  const processObject = Object.create(process, {
    ...Object.getOwnPropertyDescriptors(overrides),
    exitCode: {
      enumerable: true,
      get: () => simProcess.exitCode,
      set: (code: number | undefined) => {
        simProcess.exitCode = code;
      },
    },
  }) as NodeJS.Process;
  forwardEmitterMethods(processObject, emitter);
  return processObject;
}

function signalName(nameOrNumber: string | number): string {
  for (const [name, number] of Object.entries(signals)) {
    if (number === nameOrNumber) {
      return name;
    }
  }
  return String(nameOrNumber);
}

/**
 * Gives a program's `process` its own listeners. It would otherwise inherit those of the real one.
 */
function forwardEmitterMethods(processObject: NodeJS.Process, emitter: EventEmitter): void {
  for (const name of emitterMethods) {
    const method = Reflect.get(emitter, name) as (...values: unknown[]) => unknown;
    const value = (...values: unknown[]): unknown => {
      const result = method.apply(emitter, values);
      return result === emitter ? processObject : result;
    };
    Object.defineProperty(processObject, name, { value, writable: true, configurable: true });
  }
}

const noResourceUsage = Object.fromEntries(Object.keys(process.resourceUsage()).map((name) => [name, 0]));
const memoryUsage = { rss: 50e6, heapTotal: 30e6, heapUsed: 20e6, external: 1e6, arrayBuffers: 1e5 };

function createHrtime(nowNs: () => number) {
  const hrtime = (previous?: readonly [seconds: number, nanoseconds: number]): [number, number] => {
    const elapsedNs = nowNs() - (previous === undefined ? 0 : previous[0] * 1e9 + previous[1]);
    return [Math.floor(elapsedNs / 1e9), elapsedNs % 1e9];
  };
  return Object.assign(hrtime, { bigint: () => BigInt(nowNs()) });
}

/** Creates `process.env`, which coerces all values to strings. */
function createEnv({ name, env }: SimProcess, environment: Readonly<Record<string, string>>): NodeJS.ProcessEnv {
  Object.assign(env, { PATH: '/usr/local/bin:/usr/bin:/bin', HOME: '/root', HOSTNAME: name }, environment);
  return new Proxy(env, {
    set: (_, key, value) => {
      Reflect.set(env, key, String(value));
      if (key === 'TZ') {
        useTimeZone(env);
      }
      return true;
    },
  });
}

/** The program's stdout or stderr. Output goes to the node's log. */
function createOutputStream(simProcess: SimProcess, fd: number): Writable {
  const stream = new Writable({
    decodeStrings: false,
    write: (chunk: unknown, _encoding, done) => {
      simProcess.print(String(chunk));
      done();
    },
  });
  return Object.assign(stream, { fd });
}
