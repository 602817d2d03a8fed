// @module-tag slow

import { execFileSync, spawnSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { withDirectory } from '../cli/command-line.ts';
import { needsDocker, needsProgram } from '../support/needs.ts';
import { root } from '../support/pages.ts';
import { startRegistry } from '../support/registry.ts';
import { runStep, startScript } from './steps.ts';

it.runIf((await needsDocker()) && needsProgram('docker', '--version'))(
  "a release pushes the agent's image, and a run pulls it as its base image",
  async () => {
    await withDirectory(async (directory) => {
      const { address, stop } = await startRegistry();
      const image = `${address}/owner/name/agent:1.2.3`;
      onTestFinished(async () => {
        await stop();
        spawnSync('docker', ['rmi', image]);
      });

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
