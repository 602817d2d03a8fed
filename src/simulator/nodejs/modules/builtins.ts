import { EventEmitter } from 'node:events';
import type fs from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import os from 'node:os';
import perfHooks from 'node:perf_hooks';
import { fileURLToPath } from 'node:url';
import util from 'node:util';
import v8 from 'node:v8';
import { createModuleBuiltin } from '../isolate-process.ts';
import { NotSimulatedError, stubFunction, stubModule, stubRemaining } from '../not-simulated.ts';
import { type ModuleExports, overrideModule } from '../override-module.ts';
import type { SimProcess } from '../sim-process.ts';
import { createChildProcessModule } from './child-process.ts';
import { createDiagnosticsChannelModule } from './diagnostics-channel.ts';
import { createDnsModule, type Lookup } from './dns.ts';
import { eventLoopUtilization, monitorEventLoopDelay } from './event-loop-metrics.ts';
import { createFsModule, homeDirectory } from './files.ts';
import { createHttpModule } from './http.ts';
import { createHttp2Module } from './http2.ts';
import { createNetModule, type SimNet } from './net.ts';
import type { SimTimers } from './timers.ts';
import { createHttpsModule, createTlsModule, type SimTls } from './tls.ts';
import { createVmModule } from './vm.ts';
import { createZlibModule } from './zlib.ts';

/** Built-in Node modules that only perform computation. Simulated programs use them unmodified. */
const pureModules = new Set([
  ...['assert', 'assert/strict', 'async_hooks', 'buffer', 'constants', 'events', 'path'],
  ...['path/posix', 'path/win32', 'punycode', 'querystring', 'readline', 'readline/promises', 'stream'],
  ...['stream/consumers', 'stream/promises', 'stream/web', 'string_decoder', 'url', 'util/types'],
]);

/**
 * The functions that simulated programs may call in otherwise unsupported Node modules. All other
 * functions in these modules throw.
 */
const allowedFunctions: Readonly<Record<string, readonly string[]>> = {
  worker_threads: ['getEnvironmentData', 'setEnvironmentData', 'markAsUncloneable', 'markAsUntransferable'],
  inspector: ['url'],
};

const nodeRequire = createRequire(import.meta.url);

interface BuiltinDeps {
  readonly process: NodeJS.Process;
  readonly timers: SimTimers;
  readonly crypto: ModuleExports;
  /** The program's package folder. */
  readonly folder: string;
  readonly requireFrom: (file: string) => NodeJS.Require;
  /** Commands that the program can do without. Running one fails as if it were not installed. */
  readonly optionalCommands: readonly string[];
}

/**
 * Returns a function that looks up a simulated program's version of a built-in Node module by name,
 * without the `node:` prefix. Each module is created on first use.
 */
export function createBuiltins(simProcess: SimProcess, deps: BuiltinDeps): (name: string) => unknown {
  const builtins = new Builtins(simProcess, deps);
  return (name) => builtins.get(name);
}

/** The functions that create the simulated modules, by module name. */
type Factories = Readonly<Record<string, () => unknown>>;

class Builtins {
  readonly #simProcess: SimProcess;
  readonly #deps: BuiltinDeps;
  readonly #factories: Factories;
  readonly #modules = new Map<string, unknown>();
  // These two are cached separately, because modules such as `http` need their internals as well as
  // their exports.
  #cachedNet: SimNet | null = null;
  #cachedTls: SimTls | null = null;

  constructor(simProcess: SimProcess, deps: BuiltinDeps) {
    this.#simProcess = simProcess;
    this.#deps = deps;
    this.#factories = this.#createFactories();
  }

  get(name: string): unknown {
    return this.#modules.getOrInsertComputed(name, () => this.#factories[name]?.() ?? loadOtherBuiltin(name));
  }

  #createFactories(): Factories {
    const simProcess = this.#simProcess;
    const { process, timers, crypto, folder, requireFrom, optionalCommands } = this.#deps;
    return {
      child_process: () => createChildProcessModule(simProcess, optionalCommands),
      cluster: createClusterModule,
      console: () => simProcess.globals?.console,
      crypto: () => crypto,
      diagnostics_channel: () => createDiagnosticsChannelModule(simProcess),
      dns: () => createDnsModule(simProcess),
      'dns/promises': () => (this.get('dns') as ModuleExports)['promises'],
      fs: () => createFsModule(simProcess, folder, process),
      'fs/promises': () => (this.get('fs') as ModuleExports)['promises'],
      http: () => createHttpModule(simProcess, this.#net(), timers),
      http2: () =>
        createHttp2Module(simProcess, {
          net: this.#net(),
          tls: this.#tls(),
          timers,
          ServerResponse: this.#serverResponse(),
        }),
      https: () => createHttpsModule(simProcess, this.#tls(), { timers, ServerResponse: this.#serverResponse() }),
      module: () => createModuleBuiltin(nodeRequire('node:module'), (from) => requireFrom(toPath(from))),
      net: () => this.#net().module,
      os: () => createOsModule(simProcess, process),
      perf_hooks: () => createPerfHooksModule(simProcess),
      process: () => process,
      sqlite: () => stubModule('sqlite', nodeRequire('node:sqlite')),
      sys: () => this.get('util'),
      timers: () => timers,
      'timers/promises': () => timers.promises,
      tls: () => this.#tls().module,
      tty: () => stubModule('tty', nodeRequire('node:tty'), [], { isatty: () => false }),
      util: createUtilModule,
      v8: createV8Module,
      vm: createVmModule,
      zlib: () => createZlibModule(simProcess),
    };
  }

  #net(): SimNet {
    const { lookup } = this.get('dns') as { readonly lookup: Lookup };
    const getFs = () => this.get('fs') as typeof fs;
    this.#cachedNet ??= createNetModule(this.#simProcess, this.#deps.timers, lookup, getFs);
    return this.#cachedNet;
  }

  #tls(): SimTls {
    const { timers, process } = this.#deps;
    this.#cachedTls ??= createTlsModule(this.#simProcess, { net: this.#net(), timers, environment: process.env });
    return this.#cachedTls;
  }

  #serverResponse(): unknown {
    return (this.get('http') as ModuleExports)['ServerResponse'];
  }
}

/** Loads a module that has no simulated version. Unless it is pure, its functions throw. */
function loadOtherBuiltin(name: string): unknown {
  if (!isBuiltin(name)) {
    throw new NotSimulatedError(`node:${name}`);
  }
  const module = nodeRequire(`node:${name}`) as object;
  return pureModules.has(name) ? module : stubModule(name, module, allowedFunctions[name]);
}

function toPath(pathOrUrl: string | URL): string {
  return String(pathOrUrl).startsWith('file:') ? fileURLToPath(pathOrUrl) : String(pathOrUrl);
}

function createPerfHooksModule({ globals, machine: { clock } }: SimProcess): ModuleExports {
  return overrideModule(perfHooks, {
    performance: globals?.performance,
    PerformanceObserver: globals?.PerformanceObserver,
    monitorEventLoopDelay: monitorEventLoopDelay.bind(null, clock),
    eventLoopUtilization: eventLoopUtilization.bind(null, clock),
  });
}

/**
 * Creates `node:cluster` for a primary process that never has workers. Loggers such as log4js
 * subscribe to its events even in a program without workers.
 */
function createClusterModule(): object {
  const cluster = Object.assign(new EventEmitter(), { isPrimary: true, isMaster: true, isWorker: false, workers: {} });
  stubRemaining(cluster as unknown as ModuleExports, nodeRequire('node:cluster'), 'cluster', new Set());
  return cluster;
}

/** Creates `node:util` without the functions that start real timers. */
function createUtilModule(): ModuleExports {
  return overrideModule(util, { debounce: stubFunction('util.debounce'), throttle: stubFunction('util.throttle') });
}

/** Creates `node:v8` with fixed heap statistics. */
function createV8Module(): ModuleExports {
  const zeroValues = (real: object) => Object.fromEntries(Object.keys(real).map((name) => [name, 0]));
  const heap = { total_heap_size: 30e6, used_heap_size: 20e6, total_available_size: 2e9, heap_size_limit: 2e9 };
  const allowed = [
    'serialize',
    'deserialize',
    'Serializer',
    'Deserializer',
    'DefaultSerializer',
    'DefaultDeserializer',
    'cachedDataVersionTag',
  ];
  return stubModule('v8', v8, allowed, {
    getHeapStatistics: () => ({ ...zeroValues(v8.getHeapStatistics()), ...heap }),
    getHeapCodeStatistics: () => zeroValues(v8.getHeapCodeStatistics()),
    getHeapSpaceStatistics: () => [],
  });
}

/** Creates `node:os` for a simulated program. It reports idle CPUs and fixed memory values. */
function createOsModule({ name, addresses }: SimProcess, process: NodeJS.Process): ModuleExports {
  const address = addresses.localAddress;
  const network = { address, netmask: '255.255.0.0', family: 'IPv4', mac: '02:00:00:00:00:01', internal: false };
  const uptime = () => 1e5 + process.uptime();
  const cpu = () => ({
    model: 'simulated',
    speed: 1000,
    times: { user: 0, nice: 0, sys: 0, idle: Math.floor(uptime() * 1000), irq: 0 },
  });
  return overrideModule(os, {
    hostname: () => name,
    homedir: () => homeDirectory(process),
    tmpdir: () => process.env['TMPDIR'] ?? '/tmp',
    userInfo: () => ({ uid: 0, gid: 0, username: 'root', homedir: homeDirectory(process), shell: '/bin/sh' }),
    networkInterfaces: () => ({ eth0: [network] }),
    cpus: () => [cpu(), cpu()],
    availableParallelism: () => 2,
    loadavg: () => [0, 0, 0],
    totalmem: () => 4e9,
    freemem: () => 2e9,
    uptime,
    release: () => '6.1.0',
    version: () => '#1 SMP',
    getPriority: () => 0,
    setPriority: () => undefined,
  });
}
