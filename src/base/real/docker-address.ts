// Finds the container engine as the Docker CLI does, without needing the CLI. Docker Desktop,
// Colima, Rancher Desktop and rootless Docker each announce their socket in a *context*.

import { createHash } from 'node:crypto';
import { accessSync, constants, existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { ChaosError } from '../errors.ts';
import { recordOf, tryParseJson } from '../value-checks.ts';

/** The environment variables that lead any Docker client to an engine. */
interface EngineVariables {
  /** Absent if no engine was found, so that a client tries its own default. */
  readonly DOCKER_HOST?: string;
  readonly DOCKER_CERT_PATH?: string;
  readonly DOCKER_TLS_VERIFY?: '1' | '';
}

/**
 * Takes the first of: DOCKER_HOST, the context that DOCKER_CONTEXT or `docker context use` names,
 * and the usual sockets of Docker and Podman. Throws `no-engine` if that context cannot be used.
 */
export function findDockerEngine(environment: NodeJS.ProcessEnv = process.env): EngineVariables {
  const { DOCKER_HOST, DOCKER_CONTEXT, XDG_RUNTIME_DIR } = environment;
  if (DOCKER_HOST) {
    return { DOCKER_HOST };
  }

  const context = DOCKER_CONTEXT || readDockerConfig(environment)['currentContext'] || 'default';
  if (context !== 'default') {
    return readContext(join(configFolderOf(environment), 'contexts'), String(context));
  }

  const inRuntimeFolder = (path: string) => (XDG_RUNTIME_DIR ? [join(XDG_RUNTIME_DIR, path)] : []);
  const sockets = [
    '/var/run/docker.sock',
    ...inRuntimeFolder('docker.sock'),
    join(homedir(), '.docker/run/docker.sock'),
    ...inRuntimeFolder('podman/podman.sock'),
    '/run/podman/podman.sock',
  ];
  // Fall back to a socket that this user may not access, because "permission denied" is a more
  // helpful error than "not found".
  const socket = sockets.find(isWritable) ?? sockets.find((path) => existsSync(path));
  return socket === undefined ? {} : { DOCKER_HOST: `unix://${socket}` };
}

/** Returns the build arguments that `docker build` adds for the `proxies` of its configuration. */
export function dockerProxies(environment: NodeJS.ProcessEnv = process.env): Readonly<Record<string, string>> {
  const byEngine = recordOf(readDockerConfig(environment)['proxies']);
  const proxies = recordOf(byEngine[environment['DOCKER_HOST'] ?? ''] ?? byEngine['default']);
  const entries = ['http', 'https', 'ftp', 'no', 'all'].flatMap((kind) => {
    const value = proxies[`${kind}Proxy`];
    return value ? [`${kind}_proxy`, `${kind.toUpperCase()}_PROXY`].map((name) => [name, value]) : [];
  });
  return Object.fromEntries(entries);
}

/** The fields of Docker's `config.json`. There are none if the file is missing or invalid. */
export function readDockerConfig(environment: NodeJS.ProcessEnv = process.env): Readonly<Record<string, unknown>> {
  return readJson(join(configFolderOf(environment), 'config.json'));
}

function configFolderOf({ DOCKER_CONFIG }: NodeJS.ProcessEnv): string {
  return DOCKER_CONFIG || join(homedir(), '.docker');
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

function readContext(store: string, name: string): EngineVariables {
  const id = createHash('sha256').update(name).digest('hex');
  const { Endpoints } = readJson(join(store, 'meta', id, 'meta.json'));
  const { Host, SkipTLSVerify } = recordOf(recordOf(Endpoints)['docker']);
  const remedy = 'choose one of `docker context ls` with `docker context use`, or set DOCKER_HOST';
  if (typeof Host !== 'string') {
    throw new ChaosError('no-engine', `the Docker context ${name} is not in ${store}`, { remedy });
  }
  if (SkipTLSVerify === true && Host.startsWith('tcp:')) {
    throw new ChaosError('no-engine', `the Docker context ${name} skips TLS verification, which is not supported`, {
      remedy,
    });
  }

  const certificates = join(store, 'tls', id, 'docker');
  return existsSync(certificates)
    ? { DOCKER_HOST: Host, DOCKER_CERT_PATH: certificates, DOCKER_TLS_VERIFY: '1' }
    : { DOCKER_HOST: Host, DOCKER_CERT_PATH: '', DOCKER_TLS_VERIFY: '' };
}

/** Like the CLI, treats a file that it cannot read as empty. */
function readJson(path: string) {
  try {
    return recordOf(tryParseJson(readFileSync(path, 'utf8')));
  } catch {
    return {};
  }
}
