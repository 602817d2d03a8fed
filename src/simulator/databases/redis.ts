import type { Dependency } from '../../system/definition.ts';
import { assertHooked } from '../../system/machine-hooks.ts';
import { traceFileSystem } from '../tracing/traced-files.ts';
import { RedisProcess } from './redis/process.ts';
import { traceSockets } from './traced-sockets.ts';

/**
 * Redis server settings, named as in `redis.conf`, such as
 * `{ appendonly: 'yes', appendfsync: 'always' }`.
 */
export type RedisSettings = Readonly<Record<string, string>>;

/**
 * A Redis server for use in a system's `dependencies`. This is the real Redis 7.0: Docker runs use
 * the Debian package, and simulations use a WebAssembly build. Unspecified settings keep Redis's
 * defaults, under which a killed server loses data. Faults kill the server only if `settings` make
 * it fully durable with `appendonly: 'yes'` and `appendfsync: 'always'`. Swarms also restart
 * it with SIGTERM, on which it saves its data, unless it has no persistence at all.
 */
export function redis(settings: RedisSettings = {}): Dependency & { readonly port: number } {
  const { port = '6379', ...otherSettings } = settings;
  const options = Object.entries({ port, dir: '/data', 'protected-mode': 'no', ...otherSettings });
  const command = ['redis-server', ...options.flatMap(([name, value]) => [`--${name}`, value])];
  const isDurable = settings['appendonly'] === 'yes' && settings['appendfsync'] === 'always';
  // Redis saves a snapshot on exit if `save` has a rule, such as the default `3600 1`.
  const savesOnExit = settings['appendonly'] === 'yes' || /\d/.test(settings['save'] ?? '3600 1');
  return {
    port: Number(port),
    image: { packages: ['redis-server'] },
    command: () => command,
    simulate: async (machine) => {
      assertHooked(machine);
      // Create the directory for the append-only files in advance, so that it survives a power
      // loss. Redis would create it without syncing the parent directory, relying on the file
      // system to persist it when the first file inside is synced.
      machine.files.provide(`/data/${settings['appenddirname'] ?? 'appendonlydir'}`, {
        kind: 'directory',
        list: () => [],
      });
      new RedisProcess(machine, traceSockets(machine), traceFileSystem(machine)).start(command);
    },
    survives: ['pause', ...(savesOnExit ? ['restart'] : []), ...(isDurable ? ['kill', 'power'] : [])],
  };
}
