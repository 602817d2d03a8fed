// @module-tag slow

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { withDirectory } from '../cli/command-line.ts';
import { needsDocker } from '../support/needs.ts';
import { userProject } from '../support/user-project.ts';

const canRun = await needsDocker();

it.runIf(canRun)("runs a Maelstrom node from a user's folder, and shows its messages around a partition", async () => {
  await withDirectory(async (folder) => {
    const project = userProject(folder, [
      'test/verdicts/accuracy/maelstrom/ok-gossip.mjs',
      'test/verdicts/accuracy/maelstrom/node.mjs',
    ]);
    const command = `node_modules/raft-chaos/dist/cli/main.js run --system maelstrom
      --option program=test/verdicts/accuracy/maelstrom/ok-gossip.mjs --workload broadcast
      --nodes 2 --rate 20 --nemesis partition:nodes=n1:at=1:for=3 --time-limit 6 --seed 1 --json`;
    const { stdout, stderr } = spawnSync(process.execPath, command.split(/\s+/), { cwd: project, encoding: 'utf8' });
    expect(JSON.parse(stdout).checkers?.['set-full'], stderr).toMatchObject({ valid: true });

    const page = readFileSync(join(project, 'runs/latest/report.html'), 'utf8');
    const [, packed = ''] = /id="diagram-data">.*?"packed":"([^"]+)"/.exec(page) ?? [];
    const rows = gunzipSync(Buffer.from(packed, 'base64')).toString();
    expect(rows).toMatch(/n1 sends n2 gossip \{[^}]+\}: message lost.*n1 sends n2 gossip \{[^}]+\}"/);
  });
});
