import { basename, resolve } from 'node:path';
import { parse } from 'yaml';
import { UsageError } from '../base/errors.ts';
import { type Fields, isRecord, isTexts } from '../base/value-checks.ts';

/** The standard Compose file names, in docker-compose's lookup order. */
export const composeFiles = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'] as const;

/**
 * Generates the source of a system definition from a Compose file, with one node per service replica. The definition includes the project name, the
 * client port and the HTTP health check. It also marks the services that clients do not talk to, such as a database, as dependencies. Services with a
 * profile and one-shot services are skipped.
 */
export function systemOfCompose(path: string, text: string, environment: NodeJS.ProcessEnv): string {
  const { name, services } = composeProject(path, text, environment);
  const isNeeded = ({ name, isStore }: ComposeService): boolean =>
    isStore || services.some((other) => other.name !== name && other.needs.includes(name));
  // Assume that clients talk to the services that no other service depends on, such as an API but not its database. If every service is a dependency
  // of another, assume that clients talk to all that are not databases.
  const candidates = [services.filter((one) => !isNeeded(one)), services.filter(({ isStore }) => !isStore)];
  const serving = candidates.find((some) => some.length > 0) ?? services;
  const dependencies = services.filter((service) => !serving.includes(service));
  const port = serving.find((service) => service.port !== null)?.port ?? null;
  const health = serving.find(({ healthPath }) => healthPath !== null)?.healthPath ?? null;
  return `import { defineSystem } from 'raft-chaos';

/** The services of ${basename(path)}. Start them first: docker-compose up -d */
export default defineSystem({
  name: ${quoted(name.replace(/[^a-z\d]+/g, '-').replace(/^-|-$/g, '') || 'services')},
  image: { compose: ${quoted(name)}, services: ${listOf(services.flatMap(({ nodes }) => nodes))} },
${dependenciesField(dependencies)}
  // The port inside the containers${port === null ? '. The file does not name it, so correct it if it is another' : ''}.
  port: ${port ?? 8080},
${health === null ? '' : `  ready: { node: (node) => node.get(${quoted(health)}) },\n`}
  clients: {
    // Change these two to requests of your service: one that must take effect exactly once, and one that shows which have. A key is a text that
    // nobody has used before. Throw \`new Refused(reason)\` only if a request certainly had no effect. Other workloads: docs/workloads.md.
    // Headers come last: node.post('/orders', { item: 'tea' }, { 'idempotency-key': key }).
    requests: (node) => ({
      request: (key) => node.post('/orders', { key }),
      effects: async () => (await node.get<{ key: string }[]>('/orders')).map(({ key }) => key),
    }),
  },
});
`;
}

/** The source of the `dependencies` field, or an empty string if there are none. */
function dependenciesField(services: readonly ComposeService[]): string {
  if (services.length === 0) return '';
  const entries = services.flatMap(({ nodes, isDurable }) =>
    nodes.map((node) => `    ${quoted(node)}: ${isDurable ? "{ survives: ['kill'] }" : '{}'},\n`),
  );
  return `  // No client talks to these; remove those that your clients do talk to. Faults cut them off from the services that need them.
  // Faults kill only those with \`survives: ['kill']\`, which must then keep all that they acknowledged.
  dependencies: {\n${entries.join('')}  },\n`;
}

interface ComposeService {
  readonly name: string;
  /** The node names for this service's containers. */
  readonly nodes: readonly string[];
  /** The services in its `depends_on`, and the hosts in the URLs of its environment. */
  readonly needs: readonly string[];
  /** Whether its name or its image is that of a database or a queue. Many files have no `depends_on`. */
  readonly isStore: boolean;
  /** Whether it is an SQL database with its default settings and with its data on a disk. Such a database keeps its commits when it is killed. */
  readonly isDurable: boolean;
  readonly port: number | null;
  readonly healthPath: string | null;
}

function composeProject(path: string, text: string, environment: NodeJS.ProcessEnv) {
  const wrong = (problem: string): UsageError =>
    new UsageError('bad-compose-file', `${path}: ${problem}`, {
      remedy: '`docker-compose config` explains what is wrong. Nothing was written.',
    });
  let file: unknown;
  try {
    file = parse(text, { merge: true });
  } catch (error) {
    throw wrong((error as Error).message);
  }
  if (!isRecord(file) || !isRecord(file['services'])) throw wrong('it has no services');
  const all = Object.entries(file['services']).flatMap(([name, service]): [string, Fields][] =>
    isRecord(service) ? [[name, service]] : [],
  );
  const finished = all.flatMap(([, { depends_on: needs }]) =>
    isRecord(needs)
      ? Object.entries(needs).flatMap(([name, how]) =>
          isRecord(how) && how['condition'] === 'service_completed_successfully' ? [name] : [],
        )
      : [],
  );
  const running = all.filter(([name, { profiles }]) => !isTexts(profiles) && !finished.includes(name));
  if (running.length === 0) throw wrong('it has no services that run all the time without a profile');
  const folder = basename(resolve(path, '..'))
    .toLowerCase()
    .replace(/[^a-z\d_-]/g, '');
  const name = environment['COMPOSE_PROJECT_NAME'] || (typeof file['name'] === 'string' ? file['name'] : folder);
  return { name, services: running.map(([service, fields]) => serviceOf(service, fields)) };
}

/** Matches the usual names of databases and queues, also as images such as `bitnami/redis:7`. */
const storeName =
  /(^|\/)(db|database|cache|postgres(ql)?|mysql|mariadb|mongo(db)?|redis|valkey|memcached|rabbitmq|kafka|nats)([:@]|$)/;

const sqlImage = /(^|\/)(postgres(ql)?|mysql|mariadb)([:@]|$)/;

function serviceOf(name: string, fields: Fields): ComposeService {
  const { image, environment = {}, deploy, scale, depends_on, ports, expose, healthcheck } = fields;
  const hosts = [...JSON.stringify(environment).matchAll(/:\/\/(?:[^@/"]*@)?([\w.-]+)/g)].map(([, host = '']) => host);
  const count = Number((isRecord(deploy) ? deploy['replicas'] : scale) ?? 1);
  const health = /https?:\/\/(?:localhost|127\.0\.0\.1)(?::(\d+))?(\/[^\s"',\]|]*)?/.exec(
    isRecord(healthcheck) ? JSON.stringify(healthcheck['test'] ?? '') : '',
  );
  const [port = null] = [...listed(ports).map(portOf), health?.[1], ...listed(expose).map(portOf)]
    .map(Number)
    .filter((number) => number > 0);
  return {
    name,
    nodes: count > 1 ? Array.from({ length: count }, (_, place) => `${name}-${place + 1}`) : [name],
    needs: [...(isRecord(depends_on) ? Object.keys(depends_on) : listed(depends_on).map(String)), ...hosts],
    isStore: storeName.test(name) || storeName.test(String(image)),
    isDurable: sqlImage.test(String(image)) && !('command' in fields) && !JSON.stringify(fields).includes('tmpfs'),
    port,
    healthPath: health === null ? null : (health[2] ?? '/'),
  };
}

/** Returns the container port. For example, `8080:80`, `127.0.0.1:8080:80/tcp`, `{ target: 80 }` and `80` all yield 80. */
function portOf(port: unknown): unknown {
  return isRecord(port) ? port['target'] : /(\d+)(?:\/\w+)?$/.exec(String(port))?.[1];
}

function listed(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

function listOf(names: readonly string[]): string {
  return `[${names.map(quoted).join(', ')}]`;
}

function quoted(text: string): string {
  return `'${text.replace(/[\\']/g, '\\$&')}'`;
}
