// Generates an initial system.ts for a Compose project, for `raft-chaos init`. A Compose file does
// not say which services clients use, so much of this is a guess. Comments in the generated file
// ask the user to review it.

import { UsageError } from '../base/errors.ts';
import type { SystemKind } from '../system/kind.ts';
import type { ComposeConfig, ServiceConfig } from './compose-config.ts';

/**
 * Generates the source of a system definition from a Compose project, with one node per service
 * replica. The definition includes the project name, the client port and the HTTP health check. It
 * also marks the services that clients do not talk to, such as a database, as dependencies.
 * One-shot services are skipped. `path` is the project's main file.
 */
export function generateSystemSource(path: string, config: ComposeConfig, kind: SystemKind): string {
  const { name } = config;
  const services = longRunningServices(path, config);
  const frontends = guessFrontends(services);
  const dependencies = services.filter((service) => !frontends.includes(service));
  // Compose sorts the services by name, so a tool such as `adminer` may come first.
  const withPorts = frontends.filter((service) => service.port !== null);
  const main = withPorts.find(({ healthPath }) => healthPath !== null) ?? withPorts.find(({ isBuilt }) => isBuilt);
  const { port = null, healthPath: health = null } = main ?? withPorts[0] ?? {};
  const systemName = name.replace(/[^a-z\d]+/g, '-').replace(/^-|-$/g, '') || 'services';

  const nodeList = arrayLiteral(services.flatMap(({ nodes }) => nodes));
  const portCaveat = port === null ? '. This is a guess: the Compose file names no port' : '';
  const readyField = health === null ? '' : `  ready: { node: (node) => node.get(${quote(health)}) },\n`;
  return `import { defineSystem } from 'raft-chaos';

/** The services of ${path}. Start them first: docker compose up -d */
export default defineSystem({
  name: ${quote(systemName)},
  kind: ${quote(kind)},
  // Faults may destroy the data of these services, including their volumes and host folders. Runs
  // are refused until you set \`disposable: true\`.
  image: { compose: ${quote(name)}, services: ${nodeList}, disposable: false },
${dependenciesField(dependencies)}
  // The port inside the containers${portCaveat}.
  port: ${port ?? 8080},
${readyField}
  clients: {
    // Replace these with calls to your service: a request that must take effect exactly once, and a
    // read of the keys that took effect. Each key is a unique string. Throw \`new Refused(reason)\`
    // only if a request certainly had no effect. Other workloads: docs/reference/workloads.md.
    // Headers come last: node.post('/orders', { item: 'tea' }, { 'idempotency-key': key }).
    requests: (node) => ({
      request: (key) => node.post('/orders', { key }),
      effects: async () => (await node.get<{ key: string }[]>('/orders')).map(({ key }) => key),
    }),
  },
});
`;
}

/** Guesses which services clients talk to. */
function guessFrontends(services: readonly ComposeService[]): readonly ComposeService[] {
  const isDependency = ({ name, isDataStore }: ComposeService): boolean =>
    isDataStore || services.some((other) => other.name !== name && other.dependsOn.includes(name));

  // Assume that clients talk to the services that no other service depends on, such as an API but
  // not its database. If every service is a dependency of another, assume that clients talk to all
  // that are not databases.
  const candidates = [
    services.filter((service) => !isDependency(service)),
    services.filter(({ isDataStore }) => !isDataStore),
  ];
  return candidates.find((group) => group.length > 0) ?? services;
}

/** The source of the `dependencies` field, or an empty string if there are none. */
function dependenciesField(services: readonly ComposeService[]): string {
  if (services.length === 0) {
    return '';
  }
  const entries = services.flatMap(({ nodes, isDurable }) =>
    nodes.map((node) => `    ${quote(node)}: ${isDurable ? "{ survives: ['kill'] }" : '{}'},\n`),
  );
  return `  // Clients do not connect to these; remove any that yours do.
  // Faults partition them from the services that depend on them. Faults kill only those with
  // \`survives: ['kill']\`, which must then keep every acknowledged write.
  dependencies: {\n${entries.join('')}  },\n`;
}

interface ComposeService {
  readonly name: string;
  /** The node names for this service's containers. */
  readonly nodes: readonly string[];
  /**
   * The services that this service depends on: those in `depends_on`, plus the hosts of URLs in its
   * environment variables.
   */
  readonly dependsOn: readonly string[];
  /**
   * Whether the service's name or image suggests a database or a queue. This is needed because many
   * Compose files omit `depends_on`.
   */
  readonly isDataStore: boolean;
  /**
   * Whether the service is an SQL database with default settings and its data on disk, and so keeps
   * its commits when it is killed.
   */
  readonly isDurable: boolean;
  /** Whether the project builds the service's image, which is then probably its own program. */
  readonly isBuilt: boolean;
  readonly port: number | null;
  readonly healthPath: string | null;
}

function longRunningServices(path: string, { services = {} }: ComposeConfig): ComposeService[] {
  const oneShotServices = Object.values(services).flatMap(awaitedToComplete);
  const running = Object.entries(services)
    .filter(([name]) => !oneShotServices.includes(name))
    .map(([name, service]) => describeService(name, service))
    .filter(({ nodes }) => nodes.length > 0);
  if (running.length === 0) {
    throw new UsageError('bad-compose-file', `${path}: no long-running service is defined outside a profile`, {
      remedy: 'Add one, or select a profile with COMPOSE_PROFILES. No files were written.',
    });
  }
  return running;
}

/** The services that must have exited before this one starts, such as a migration. */
function awaitedToComplete({ depends_on: dependsOn = {} }: ServiceConfig): string[] {
  return Object.keys(dependsOn).filter((name) => dependsOn[name]?.condition === 'service_completed_successfully');
}

/** Captures the host of each URL, such as `db` in `postgres://user:secret@db:5432/shop`. */
const urlHostPattern = /:\/\/(?:[^@/"]*@)?([\w.-]+)/g;

/** Captures the port and the path of a URL such as `http://localhost:3000/health`. */
const localUrlPattern = /https?:\/\/(?:localhost|127\.0\.0\.1)(?::(\d+))?(\/[^\s"',\]|]*)?/;

const sqlDatabases = ['postgres', 'postgresql', 'mysql', 'mariadb'];
const otherDataStores = ['mongo', 'mongodb', 'redis', 'valkey', 'memcached', 'rabbitmq', 'kafka', 'nats'];
const sqlImagePattern = namePattern(sqlDatabases);
const dataStorePattern = namePattern(['db', 'database', 'cache', ...sqlDatabases, ...otherDataStores]);

/** Matches any of the names, alone or as an image such as `bitnami/redis:7`. */
function namePattern(names: readonly string[]): RegExp {
  return new RegExp(`(^|/)(${names.join('|')})([:@]|$)`);
}

function describeService(name: string, service: ServiceConfig): ComposeService {
  const { image = '', environment = {}, depends_on: dependsOn = {}, ports = [], expose = [] } = service;
  const hosts = [...JSON.stringify(environment).matchAll(urlHostPattern)].map(([, host = '']) => host);
  const count = service.scale ?? service.deploy?.replicas ?? 1;

  const healthCommand = service.healthcheck?.test?.join(' ') ?? '';
  const [healthUrl, healthPort = '', healthPath = '/'] = localUrlPattern.exec(healthCommand) ?? [];
  const otherPorts = [healthPort, ...expose].map((text) => Number.parseInt(text, 10));
  const port = [...ports.map(({ target }) => target), ...otherPorts].find((candidate) => candidate > 0) ?? null;

  const isDefaultSql = sqlImagePattern.test(image) && !service.command;
  return {
    name,
    nodes: count === 1 ? [name] : Array.from({ length: count }, (_, index) => `${name}-${index + 1}`),
    dependsOn: [...Object.keys(dependsOn), ...hosts],
    isDataStore: dataStorePattern.test(name) || dataStorePattern.test(image),
    isDurable: isDefaultSql && !JSON.stringify(service).includes('tmpfs'),
    isBuilt: service.build !== undefined,
    port,
    healthPath: healthUrl === undefined ? null : healthPath,
  };
}

function arrayLiteral(names: readonly string[]): string {
  return `[${names.map(quote).join(', ')}]`;
}

function quote(source: string): string {
  return `'${source.replace(/[\\']/g, '\\$&')}'`;
}
