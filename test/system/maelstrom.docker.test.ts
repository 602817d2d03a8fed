// @module-tag integration

import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { withDirectory } from '../cli/command-line.ts';
import { needsDocker } from '../support/needs.ts';
import { userProject } from '../support/user-project.ts';

const canRun = await needsDocker();

it.runIf(canRun)("runs a Maelstrom node from a user's folder, and its links come back after a partition", async () => {
  await withDirectory(async (folder) => {
    const project = userProject(folder, [
      'test/verdicts/accuracy/maelstrom/ok-gossip.mjs',
      'test/verdicts/accuracy/maelstrom/node.mjs',
    ]);
    const command = `node_modules/raft-chaos/dist/cli/main.js run --system node_modules/raft-chaos/systems/maelstrom.ts
      --option program=test/verdicts/accuracy/maelstrom/ok-gossip.mjs --workload broadcast
      --nodes 2 --rate 20 --nemesis partition:nodes=n1:at=1:for=3 --time-limit 6 --seed 1 --json`;
    const { stdout, stderr } = spawnSync(process.execPath, command.split(/\s+/), { cwd: project, encoding: 'utf8' });
    expect(JSON.parse(stdout).checkers?.['set-full'], stderr).toMatchObject({ valid: true });
  });
});
