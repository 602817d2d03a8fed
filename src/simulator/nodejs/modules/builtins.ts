import { EventEmitter } from 'node:events';
import type fs from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import os from 'node:os';
import perfHooks from 'node:perf_hooks';
import { fileURLToPath } from 'node:url';
import v8 from 'node:v8';
import { hostedModule } from '../confined-process.ts';
import type { HostedProcess } from '../hosted-process.ts';
import { NotSimulated, refusedModule, refuseOthers } from '../not-simulated.ts';
import { type ModuleExports, replacedModule } from '../replaced-module.ts';
import { hostedDns } from './dns.ts';
import { homeOf, hostedFiles } from './files.ts';
import { hostedHttp } from './http.ts';
import { hostedHttp2 } from './http2.ts';
import { hostedNet } from './net.ts';
import type { HostedTimers } from './timers.ts';
import { type HostedTls, hostedHttps, hostedTls } from './tls.ts';
import { hostedVm } from './vm.ts';
import { hostedZlib } from './zlib.ts';

/** Built-in Node modules that only perform computation. Simulated programs use them unmodified. */
const harmless = new Set([
  ...['assert', 'assert/strict', 'async_hooks', 'buffer', 'constants', 'diagnostics_channel', 'events', 'path'],
  ...['path/posix', 'path/win32', 'punycode', 'querystring', 'readline', 'readline/promises', 'stream'],
  ...['stream/consumers', 'stream/promises', 'stream/web', 'string_decoder', 'sys', 'url', 'util', 'util/types'],
  ...['_stream_duplex', '_stream_passthrough', '_stream_readable', '_stream_transform', '_stream_writable'],
]);

/** The functions that simulated programs may call in otherwise unsupported Node modules. All other functions in these modules throw. */
const allowedFunctions: Readonly<Record<string, readonly string[]>> = {
  worker_threads: ['getEnvironmentData', 'setEnvironmentData', 'markAsUncloneable', 'markAsUntransferable'],
  inspector: ['url'],
};

const nodeRequire = createRequire(import.meta.url);

interface Parts {
  readonly process: NodeJS.Process;
  readonly timers: HostedTimers;
  readonly crypto: ModuleExports;
  /** The program's package folder. */
  readonly folder: string;
  readonly requireFrom: (file: string) => NodeJS.Require;
}

/**
 * Returns a function that looks up a simulated program's version of a built-in Node module by name, without the `node:` prefix. Each module is
 * created on first use.
 */
export function hostedBuiltins(hosted: HostedProcess, parts: Parts): (name: string) => unknown {
  const { process, timers, crypto, folder, requireFrom } = parts;
  const made = new Map<string, unknown>();
  const make: Readonly<Record<string, () => unknown>> = {
    cluster: hostedCluster,
    console: () => hosted.globals?.console,
    crypto: () => crypto,
    dns: () => hostedDns(hosted),
    'dns/promises': () => (get('dns') as ModuleExports)['promises'],
    fs: () => hostedFiles(hosted, folder, process),
    'fs/promises': () => (get('fs') as ModuleExports)['promises'],
    http: () => hostedHttp(hosted, net(), timers),
    http2: () => hostedHttp2(hosted, { net: net(), tls: tls(), timers, ServerResponse: serverResponse() }),
    https: () => hostedHttps(hosted, tls(), { timers, ServerResponse: serverResponse() }),
    module: () =>
      hostedModule(nodeRequire('node:module'), (from) =>
        requireFrom(String(from).startsWith('file:') ? fileURLToPath(from) : String(from)),
      ),
    net: () => net().module,
    os: () => hostedSystem(hosted, process),
    perf_hooks: () =>
      replacedModule(perfHooks, {
        performance: hosted.globals?.performance,
        monitorEventLoopDelay: () =>
          Object.assign(perfHooks.createHistogram(), { enable: () => true, disable: () => true }),
      }),
    process: () => process,
    sqlite: () => refusedModule('sqlite', nodeRequire('node:sqlite')),
    timers: () => timers,
    'timers/promises': () => timers.promises,
    tls: () => tls().module,
    tty: () => refusedModule('tty', nodeRequire('node:tty'), [], { isatty: () => false }),
    v8: hostedV8,
    vm: hostedVm,
    zlib: () => hostedZlib(hosted),
  };
  let madeNet: ReturnType<typeof hostedNet> | null = null;
  const net = (): ReturnType<typeof hostedNet> => {
    const { lookup } = get('dns') as ReturnType<typeof hostedDns>;
    madeNet ??= hostedNet(hosted, timers, lookup, () => get('fs') as unknown as typeof fs);
    return madeNet;
  };
  let madeTls: HostedTls | null = null;
  const tls = (): HostedTls => {
    madeTls ??= hostedTls(hosted, { net: net(), timers, environment: process.env });
    return madeTls;
  };
  const serverResponse = (): unknown => (get('http') as ModuleExports)['ServerResponse'];
  const get = (name: string): unknown => {
    if (!made.has(name)) made.set(name, make[name]?.() ?? others(name));
    return made.get(name);
  };
  return get;
}

function others(name: string): unknown {
  if (!isBuiltin(name)) throw new NotSimulated(`node:${name}`);
  const module = nodeRequire(`node:${name}`) as object;
  return harmless.has(name) ? module : refusedModule(name, module, allowedFunctions[name]);
}

/** Creates `node:cluster` for a primary process that never has workers. Loggers such as log4js listen to it in any case. */
function hostedCluster(): object {
  const own = Object.assign(new EventEmitter(), { isPrimary: true, isMaster: true, isWorker: false, workers: {} });
  refuseOthers(own as unknown as ModuleExports, nodeRequire('node:cluster'), 'cluster', new Set());
  return own;
}

/** Creates `node:v8` with fixed heap statistics. */
function hostedV8(): ModuleExports {
  const zeros = (real: object) => Object.fromEntries(Object.keys(real).map((name) => [name, 0]));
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
  return refusedModule('v8', v8, allowed, {
    getHeapStatistics: () => ({ ...zeros(v8.getHeapStatistics()), ...heap }),
    getHeapCodeStatistics: () => zeros(v8.getHeapCodeStatistics()),
    getHeapSpaceStatistics: () => [],
  });
}

/** Creates `node:os` for a simulated program. It reports fixed CPU and memory values. */
function hostedSystem({ name, addresses }: HostedProcess, process: NodeJS.Process): ModuleExports {
  const address = addresses.ownAddress;
  const network = { address, netmask: '255.255.0.0', family: 'IPv4', mac: '02:00:00:00:00:01', internal: false };
  const processor = { model: 'simulated', speed: 1000, times: { user: 0, nice: 0, sys: 0, idle: 0, irq: 0 } };
  return replacedModule(os, {
    hostname: () => name,
    homedir: () => homeOf(process),
    tmpdir: () => process.env['TMPDIR'] ?? '/tmp',
    userInfo: () => ({ uid: 0, gid: 0, username: 'root', homedir: homeOf(process), shell: '/bin/sh' }),
    networkInterfaces: () => ({ eth0: [network] }),
    cpus: () => [processor, processor],
    availableParallelism: () => 2,
    loadavg: () => [0, 0, 0],
    totalmem: () => 4e9,
    freemem: () => 2e9,
    uptime: () => 1e5,
    release: () => '6.1.0',
    version: () => '#1 SMP',
    getPriority: () => 0,
    setPriority: () => undefined,
  });
}
