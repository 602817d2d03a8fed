// Builds a runner image as a release and then a user would, pushes it to RAFT_CHAOS_REGISTRY, and
// prints its name. Usage: node test/kubernetes/runner-image.mjs PROJECT_FOLDER
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { packageVersion } from '../../dist/base/real/package-folder.js';

const registry = process.env.RAFT_CHAOS_REGISTRY;
if (!registry) {
  throw new Error('RAFT_CHAOS_REGISTRY is not set. Start a cluster with test/kubernetes/cluster.sh');
}
const options = { cwd: join(import.meta.dirname, '../..'), encoding: 'utf8', stdio: 'pipe' };
const run = (command, ...args) => execFileSync(command, args, options).trim();
const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
const base = `${registry}/runner:${packageVersion()}`;
// The tag is new, because nodes cache images by tag.
const image = `${registry}/project:${Date.now()}`;
try {
  const tarball = run('npm', 'pack', '--silent', '--pack-destination', directory);
  run('node', 'scripts/build-image.mjs', 'runner', base, join(directory, tarball));
  const args = ['--file=examples/kubernetes/runner.Dockerfile', `--build-arg=BASE_IMAGE=${base}`];
  run('docker', 'build', ...args, '--tag', image, process.argv[2]);
  run('docker', 'push', image);
  run('docker', 'rmi', image, base);
  process.stdout.write(image);
} finally {
  rmSync(directory, { recursive: true });
}
