// The modules in systems/, which `--system` knows by name. This table repeats a little of them,
// because a module cannot be loaded to ask it what it needs if its driver is missing.
// test/system/shipped.test.ts compares the two.

import { join, resolve } from 'node:path';
import { ChaosError } from '../base/errors.ts';
import { formatList } from '../base/format.ts';
import { type HostProgram, hostPrograms, isOnPath } from '../base/real/host-programs.ts';
import { packageFolder } from '../base/real/package-folder.ts';
import type { ClusterInfo } from './cluster-info.ts';
import type { SystemDefinition } from './definition.ts';
import { type ImageSource, imageOf, upgradeImageOf } from './image.ts';

/** The npm package that a module's clients use. It is not installed with raft-chaos. */
interface Driver {
  readonly name: string;
  /** The versions that the module was written for, as `npm install` takes them. */
  readonly version: string;
  /** The import specifiers that the module uses. The default is `[name]`. */
  readonly specifiers?: readonly string[];
  /** The packages that the driver loads only in some runs, and does not install itself. */
  readonly peers?: readonly string[];
}

export interface ShippedSystem {
  /** The module's file name, without `.ts`. */
  readonly name: string;
  readonly summary: string;
  readonly driver?: Driver | undefined;
  /** The programs that its image needs, whatever the options are. */
  readonly programs?: readonly HostProgram[];
}

const ioredis = { name: 'ioredis', version: '6' };
const pg = { name: 'pg', version: '8' };
const mysql2 = { name: 'mysql2', version: '3', specifiers: ['mysql2/promise'] };

export const shippedSystems: readonly ShippedSystem[] = [
  { name: 'consul', summary: "Consul's key-value store", programs: ['micromamba'] },
  { name: 'dqlite', summary: 'SQLite, replicated with Raft' },
  { name: 'elasticsearch', summary: 'a replicated index', programs: ['mvn', 'micromamba'] },
  { name: 'etcd', summary: "etcd's keys, transactions and watches" },
  { name: 'etcd-locks', summary: "etcd's lock service" },
  { name: 'hazelcast', summary: 'ids from an atomic long', programs: ['mvn', 'micromamba'] },
  {
    name: 'kafka',
    summary: 'replicated topics',
    driver: {
      name: '@platformatic/kafka',
      version: '2.20.0',
      specifiers: ['@platformatic/kafka', '@platformatic/kafka/apis'],
    },
    programs: ['mvn'],
  },
  { name: 'maelstrom', summary: "your Maelstrom node, with Maelstrom's workloads, such as lin-kv" },
  { name: 'mariadb', summary: 'transactions on one server', driver: mysql2 },
  {
    name: 'mongodb',
    summary: 'a replica set',
    driver: { name: 'mongodb', version: '6', peers: ['socks'] },
    programs: ['micromamba'],
  },
  { name: 'mysql', summary: 'transactions on one server', driver: mysql2, programs: ['micromamba'] },
  { name: 'nats', summary: 'a replicated JetStream stream', programs: ['go'] },
  { name: 'patroni', summary: 'PostgreSQL with failover, coordinated by etcd', driver: pg },
  { name: 'postgres', summary: 'transactions on one server', driver: pg },
  { name: 'rabbitmq', summary: 'a replicated queue', driver: { name: 'amqplib', version: '2' } },
  { name: 'redis', summary: 'Redis with Sentinel', driver: ioredis },
  { name: 'valkey-cluster', summary: 'three shards, with resharding', driver: ioredis, programs: ['micromamba'] },
  { name: 'vault', summary: 'Vault on its Raft storage', programs: ['micromamba'] },
  { name: 'zookeeper', summary: 'a ZooKeeper ensemble', programs: ['mvn'] },
];

export function shippedFileOf({ name }: ShippedSystem): string {
  return join(packageFolder, 'systems', `${name}.ts`);
}

/** Finds a shipped module by its name or its path. */
export function findShippedSystem(module: string): ShippedSystem | undefined {
  return shippedSystems.find((system) => system.name === module || shippedFileOf(system) === resolve(module));
}

/** Names a driver and programs, as in `Maven and the npm package pg`. */
export function describeNeeds({ driver, programs = [] }: Pick<ShippedSystem, 'driver' | 'programs'>): string {
  const names = programs.map((program) => hostPrograms[program].name);
  return formatList(driver === undefined ? names : [...names, `the npm package ${driver.name}`]);
}

/**
 * Throws if a system's module is a shipped one, and its images need a program that is not
 * installed. Otherwise a run would find that out only after it has built other images.
 */
export function requirePrograms(
  { module, options }: { readonly module: string | null; readonly options: ClusterInfo['options'] },
  definition: SystemDefinition,
): void {
  const system = module === null ? undefined : findShippedSystem(module);
  if (system === undefined) {
    return;
  }
  // A module that lists its programs may call them for its image, so it must not be asked for that.
  const programs =
    system.programs ?? [imageOf(definition, options), upgradeImageOf(definition, options)].flatMap(installersOf);
  if (!programs.every(isOnPath)) {
    throw notInstalledError({ name: system.name, programs });
  }
}

function installersOf(image: ImageSource | undefined): readonly HostProgram[] {
  if (typeof image !== 'object') {
    return [];
  }
  if ('conda' in image) {
    return ['micromamba'];
  }
  return 'go' in image ? ['go'] : [];
}

/** The error for a system that lacks the given driver, or some of the given programs. */
export function notInstalledError({ name, driver, programs = [] }: Omit<ShippedSystem, 'summary'>): ChaosError {
  const missing = [...new Set(programs)].filter((program) => !isOnPath(program));
  const steps = missing.map((program) => `Install ${hostPrograms[program].name} from ${hostPrograms[program].url}.`);
  if (driver !== undefined) {
    const packages = [`${driver.name}@${driver.version}`, ...(driver.peers ?? [])];
    steps.push(`Run \`npm install --save-dev ${packages.join(' ')}\` in your project.`);
  }
  const needs = describeNeeds({ driver, programs: missing });
  const message = `the system ${name} needs ${needs}, which ${steps.length === 1 ? 'is' : 'are'} not installed`;
  return new ChaosError('not-installed', message, { remedy: steps.join(' ') });
}
