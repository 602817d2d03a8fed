// Generates an initial system.ts for a Compose project, for `raft-chaos init`. A Compose file does
// not say which services clients use, so much of this is a guess. Comments in the generated file
// ask the user to review it.

import { basename, resolve } from 'node:path';
import { parse } from 'yaml';
import { UsageError } from '../base/errors.ts';
import { type Fields, isRecord, isTexts } from '../base/value-checks.ts';
import type { SystemKind } from '../system/kind.ts';

/** The standard Compose file names, in docker-compose's lookup order. */
export const composeFiles = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'] as const;

/**
 * Generates the source of a system definition from a Compose file, with one node per service
 * replica. The definition includes the project name, the client port and the HTTP health check. It
 * also marks the services that clients do not talk to, such as a database, as dependencies.
 * Services with a profile and one-shot services are skipped.
 */
export function generateSystemSource(
  path: string,
  source: string,
  environment: NodeJS.ProcessEnv,
  kind: SystemKind,
): string {
  const { name, services } = parseCompose(path, source, environment);
  const frontends = guessFrontends(services);
  const dependencies = services.filter((service) => !frontends.includes(service));
  const port = frontends.find((service) => service.port !== null)?.port ?? null;
  const health = frontends.find(({ healthPath }) => healthPath !== null)?.healthPath ?? null;
  const systemName = name.replace(/[^a-z\d]+/g, '-').replace(/^-|-$/g, '') || 'services';

  const nodeList = arrayLiteral(services.flatMap(({ nodes }) => nodes));
  const portCaveat = port === null ? '. This is a guess: the Compose file names no port' : '';
  const readyField = health === null ? '' : `  ready: { node: (node) => node.get(${quote(health)}) },\n`;
  return `import { defineSystem } from 'raft-chaos';

/** The services of ${basename(path)}. Start them first: docker-compose up -d */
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
  readonly port: number | null;
  readonly healthPath: string | null;
}

function parseCompose(path: string, source: string, environment: NodeJS.ProcessEnv) {
  const invalid = (problem: string): UsageError =>
    new UsageError('bad-compose-file', `${path}: ${problem}`, {
      remedy: 'Validate it with `docker-compose config`. No files were written.',
    });
  let file: unknown;
  try {
    file = parse(source, { merge: true });
  } catch (error) {
    throw invalid((error as Error).message);
  }
  if (!isRecord(file) || !isRecord(file['services'])) {
    throw invalid('no services are defined');
  }

  const services = Object.entries(file['services']).flatMap(([name, service]): [string, Fields][] =>
    isRecord(service) ? [[name, service]] : [],
  );
  const oneShotServices = services.flatMap(([, service]) => awaitedToComplete(service));
  const running = services.filter(([name, { profiles }]) => !isTexts(profiles) && !oneShotServices.includes(name));
  if (running.length === 0) {
    throw invalid('no long-running service is defined outside a profile');
  }

  // Compose names a project after its folder, unless the environment or the file names it.
  const folder = basename(resolve(path, '..'))
    .toLowerCase()
    .replace(/[^a-z\d_-]/g, '');
  const name = environment['COMPOSE_PROJECT_NAME'] || (typeof file['name'] === 'string' ? file['name'] : folder);
  return { name, services: running.map(([service, fields]) => parseService(service, fields)) };
}

/** The services that must have exited before this one starts, such as a migration. */
function awaitedToComplete({ depends_on: dependsOn }: Fields): string[] {
  if (!isRecord(dependsOn)) {
    return [];
  }
  return Object.entries(dependsOn)
    .filter(([, dependency]) => isRecord(dependency) && dependency['condition'] === 'service_completed_successfully')
    .map(([name]) => name);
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

function parseService(name: string, fields: Fields): ComposeService {
  const { image, environment = {}, deploy, scale, depends_on, ports, expose, healthcheck } = fields;
  const hosts = [...JSON.stringify(environment).matchAll(urlHostPattern)].map(([, host = '']) => host);
  const count = Number((isRecord(deploy) ? deploy['replicas'] : scale) ?? 1);
  const declaredDependencies = isRecord(depends_on) ? Object.keys(depends_on) : asArray(depends_on).map(String);

  const healthCommand = isRecord(healthcheck) ? JSON.stringify(healthcheck['test'] ?? '') : '';
  const [healthUrl, healthPort, healthPath = '/'] = localUrlPattern.exec(healthCommand) ?? [];
  const portCandidates = [...asArray(ports).map(containerPort), healthPort, ...asArray(expose).map(containerPort)];
  const port = portCandidates.map(Number).find((candidate) => candidate > 0) ?? null;

  const isDefaultSql = sqlImagePattern.test(String(image)) && !('command' in fields);
  return {
    name,
    nodes: count > 1 ? Array.from({ length: count }, (_, index) => `${name}-${index + 1}`) : [name],
    dependsOn: [...declaredDependencies, ...hosts],
    isDataStore: dataStorePattern.test(name) || dataStorePattern.test(String(image)),
    isDurable: isDefaultSql && !JSON.stringify(fields).includes('tmpfs'),
    port,
    healthPath: healthUrl === undefined ? null : healthPath,
  };
}

/**
 * Returns the container port. For example, `8080:80`, `127.0.0.1:8080:80/tcp`, `{ target: 80 }` and
 * `80` all yield 80.
 */
function containerPort(port: unknown): unknown {
  return isRecord(port) ? port['target'] : /(\d+)(?:\/\w+)?$/.exec(String(port))?.[1];
}

function asArray(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

function arrayLiteral(names: readonly string[]): string {
  return `[${names.map(quote).join(', ')}]`;
}

function quote(source: string): string {
  return `'${source.replace(/[\\']/g, '\\$&')}'`;
}
