// @module-tag slow

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { freeAddresses } from '../../examples/library/addresses.ts';
import { withDirectory } from '../cli/command-line.ts';
import { needsDocker, needsProgram } from '../support/needs.ts';
import { root } from '../support/pages.ts';
import { runStep, startScript } from './steps.ts';

it.runIf((await needsDocker()) && needsProgram('docker-registry', '--version'))(
  "a release pushes the agent's image, and a run pulls it as its base image",
  async () => {
    await withDirectory(async (directory) => {
      const [address = ''] = await freeAddresses(1);
      const storage = { filesystem: { rootdirectory: join(directory, 'storage') } };
      writeFileSync(
        join(directory, 'registry.yml'),
        JSON.stringify({ version: '0.1', storage, http: { addr: address } }),
      );
      const registry = spawn('docker-registry', ['serve', 'registry.yml'], { cwd: directory, stdio: 'ignore' });
      const image = `${address}/owner/name/agent:1.2.3`;
      onTestFinished(() => {
        registry.kill('SIGKILL');
        spawnSync('docker', ['rmi', image]);
      });
      await expect.poll(async () => (await fetch(`http://${address}/v2/`)).ok).toBe(true);

      symlinkSync(join(root, 'scripts'), join(directory, 'scripts'));
      const variables = { REGISTRY: address, GITHUB_REPOSITORY: 'Owner/Name', GITHUB_REF_NAME: 'v1.2.3' };
      const pushed = await runStep("Publish the agent's image", directory, variables);
      expect(pushed.status, pushed.output).toBe(0);

      execFileSync('docker', ['rmi', image]);
      const command = 'raft-chaos run --nodes 1 --time-limit 1 --nemesis none';
      const { status, output } = await startScript(command, directory, { RAFT_CHAOS_BASE_IMAGE: image }).finished;
      expect(status, output).toBe(0);
      expect(output).toContain(`pulling the image ${image}`);
    });
  },
);
