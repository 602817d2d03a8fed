import { existsSync } from 'node:fs';
import { findDockerEngine, readDockerConfig } from './docker-address.ts';

/**
 * Imports testcontainers, which is slow, and configures it through its environment variables.
 * Rejects with `no-engine` if the Docker context cannot be used.
 */
export async function loadTestcontainers(): Promise<typeof import('testcontainers')> {
  // testcontainers ignores `docker context`.
  const { DOCKER_HOST = '' } = Object.assign(process.env, findDockerEngine());
  const host = process.env['TESTCONTAINERS_HOST_OVERRIDE'] ?? (await hostOverrideFor(DOCKER_HOST));
  if (host !== null) {
    process.env['TESTCONTAINERS_HOST_OVERRIDE'] = host;
  }
  // It parses config.json on import. An empty or invalid file would cause an unhandled rejection.
  if (Object.keys(readDockerConfig()).length === 0) {
    process.env['DOCKER_AUTH_CONFIG'] ||= '{"auths":{}}';
  }
  return import('testcontainers');
}

/**
 * Returns the host of the engine's published ports, if testcontainers would fail or pull an image
 * to find it, and otherwise null. The harness does not need that host. But it must be the right
 * one, because a process has one client of testcontainers, which also starts the user's containers.
 */
async function hostOverrideFor(engineAddress: string): Promise<string | null> {
  if (engineAddress.startsWith('ssh://')) {
    return new URL(engineAddress).hostname;
  }
  if (!engineAddress.startsWith('unix://') || !existsSync('/.dockerenv')) {
    return null;
  }

  // Inside a container, the host is the gateway of the default network. An engine does not list
  // that gateway until its first restart, but gives it the subnet's first address.
  const { default: Dockerode } = await import('dockerode');
  const bridge = await new Dockerode()
    .getNetwork('bridge')
    .inspect()
    .catch(() => null);
  const { Gateway, Subnet } = bridge?.IPAM?.Config?.[0] ?? {};
  if (Gateway !== undefined) {
    return null;
  }
  return Subnet?.replace(/(\d+)\/\d+$/, (_, lastByte) => String(Number(lastByte) + 1)) ?? 'localhost';
}
