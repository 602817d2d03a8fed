import { findDockerEngine, readDockerConfig } from './docker-address.ts';

/**
 * Imports testcontainers, which is slow, and configures it through its environment variables.
 * Rejects with `no-engine` if the Docker context cannot be used.
 */
export async function loadTestcontainers(): Promise<typeof import('testcontainers')> {
  // testcontainers ignores `docker context`.
  Object.assign(process.env, findDockerEngine());
  // Without this, it may run another image to find the host's address.
  process.env['TESTCONTAINERS_HOST_OVERRIDE'] ??= 'localhost';
  // It parses config.json on import. An empty or invalid file would cause an unhandled rejection.
  if (Object.keys(readDockerConfig()).length === 0) {
    process.env['DOCKER_AUTH_CONFIG'] ||= '{"auths":{}}';
  }
  return import('testcontainers');
}
