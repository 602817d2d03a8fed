// Builds one of the two images that a release publishes. Needs `npm run build`.
//
//   node scripts/build-image.mjs agent TAG            the agent, exactly as a run builds it
//   node scripts/build-image.mjs runner TAG TARBALL   the base of users' runner images
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { connectEngine } from '#dist/cluster/docker/engine.js';
import { baseImage } from '#dist/cluster/docker/images/base-image.js';
import { podImages } from '#dist/cluster/docker/images/images.js';
import { raft } from '#dist/node/raft.js';

const [kind, tag, tarball] = process.argv.slice(2);
const { docker } = await connectEngine();
const log = (line) => process.stdout.write(`${line}\n`);
const run = (command, ...args) => execFileSync(command, args, { stdio: 'inherit' });

if (kind === 'agent' && tag !== undefined) {
  const { agent } = await podImages(docker, { system: raft, environment: process.env, log });
  run('docker', 'tag', agent.id, tag);
} else if (kind === 'runner' && tarball !== undefined) {
  const base = await baseImage(docker, process.env, log);
  const dockerfile = join(import.meta.dirname, 'runner-base.Dockerfile');
  const context = mkdtempSync(join(tmpdir(), 'raft-chaos-runner-'));
  try {
    run('npm', 'install', '--prefix', context, '--ignore-scripts', '--no-audit', '--prefer-offline', resolve(tarball));
    run('docker', 'build', '--file', dockerfile, `--build-arg=BASE_IMAGE=${base.reference}`, '--tag', tag, context);
  } finally {
    rmSync(context, { recursive: true });
  }
} else {
  throw new Error('usage: build-image.mjs agent TAG | runner TAG TARBALL');
}
