import type Docker from 'dockerode';

/**
 * Runs once before all Docker tests. On a new engine, preparing the base image takes longer than a
 * single test may.
 */
export default async function setup(): Promise<void> {
  // Vitest loads all setup files before it runs the first one, which builds these modules.
  const { connectEngine } = await import('../../src/cluster/docker/engine.ts');
  const { baseImage } = await import('../../src/cluster/docker/images/base-image.ts');
  const { needsDocker } = await import('./needs.ts');

  if (!(await needsDocker())) {
    return;
  }
  const { docker } = await connectEngine();
  await removeLeftovers(docker);
  await baseImage(docker, process.env, (line) => process.stdout.write(`${line}\n`));
}

const project = 'com.docker.compose.project';
/** Older containers cannot belong to a running test. */
const maxAgeSeconds = 30 * 60;

/** Removes the docker-compose projects of tests that were killed. */
async function removeLeftovers(docker: Docker): Promise<void> {
  const isOld = (created: number): boolean => created < Date.now() / 1000 - maxAgeSeconds;
  const isTestResource = (labels: Readonly<Record<string, string>> | undefined): boolean =>
    /^test-[0-9a-f]{8}$/.test(labels?.[project] ?? '');
  for (const { Id, Created, Labels } of await docker.listContainers({ all: true })) {
    if (isTestResource(Labels) && isOld(Created)) {
      await docker.getContainer(Id).remove({ force: true, v: true });
    }
  }
  for (const { Id, Created, Labels } of await docker.listNetworks()) {
    if (isTestResource(Labels) && isOld(Date.parse(Created) / 1000)) {
      await docker.getNetwork(Id).remove();
    }
  }
}
