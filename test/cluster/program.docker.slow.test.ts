import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { DockerCluster } from '../../src/cluster/docker/docker-cluster.ts';
import { run } from '../cli/command-line.ts';
import { needsDocker } from '../support/needs.ts';
import { moduleOf, withService } from '../support/tiny-service.ts';
import { log, newRunId } from './docker-support.ts';
import { setUp, system } from './program-docker.fixtures.ts';

describe.skipIf(!(await needsDocker()))('an unmodified Node.js program in Docker', () => {
  setUp();

  it('on the wrong port is reported after the startup timeout', async () => {
    const wrong = { ...system, environment: () => ({ PORT: '4000' }), ready: { nodeTimeoutMs: 3000 } };
    const other = new DockerCluster({ runId: newRunId(), nodes: ['n1'], seed: 1 }, { log, system: wrong });
    await expect(other.start()).rejects.toThrow(/after 3 s.* port 8080, only on 4000: .*correct `port`/);
    await other.stop();
  });
});

it.runIf(await needsDocker())('calls an image function once, and lets it block as a compiler does', () => {
  const fields = `program: undefined, command: () => ['node', '/server.cjs'], environment: () => ({ PORT: '80' }),
    image: () => (execSync('sleep 25; echo built >> builds', { cwd: import.meta.dirname }), { files: { '/server.cjs': './server.cjs' } })`;
  const files = { 'system.ts': moduleOf(fields, "import { execSync } from 'node:child_process';") };
  return withService(files, async (args, folder) => {
    const inDocker = args.with(args.indexOf('sim'), 'docker');
    const { status, stdout, stderr } = await run(inDocker, { RAFT_CHAOS_YIELD_TIMEOUT: '1' });
    expect(status, stdout + stderr).toBe(0);
    expect(readFileSync(join(folder, 'builds'), 'utf8')).toBe('built\n');
  });
});
