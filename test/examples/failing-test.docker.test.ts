// @module-tag slow

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { withDirectory } from '../cli/command-line.ts';
import { needsDocker } from '../support/needs.ts';
import { userProject } from '../support/user-project.ts';

const vitest = join(import.meta.dirname, '../../node_modules/vitest/vitest.mjs');

interface Finished {
  readonly status: string | number | null | undefined;
  readonly output: string;
}

function runVitest(project: string): Promise<Finished> {
  // On GitHub vitest would print each error twice.
  const options = { cwd: project, env: { ...process.env, NO_COLOR: '1', GITHUB_ACTIONS: '' } };
  return new Promise((resolve) => {
    execFile(process.execPath, [vitest, 'run'], options, (error, stdout, stderr) =>
      resolve({ status: error === null ? 0 : error.code, output: stdout + stderr }),
    );
  });
}

it.runIf(await needsDocker())('a failing vitest test of Redis reports the lost writes', async () => {
  await withDirectory(async (folder) => {
    const project = userProject(folder, ['examples/vitest/redis.test.ts', 'systems/redis.ts']);
    const { status, output } = await runVitest(project);
    const lines = [
      String.raw`ChaosError: [\d,]+ of [\d,]+ acknowledged writes (was|were) lost\. Key "k\d+": Element \d+ (was acknowledged|had been read) .*`,
      String.raw`(Cause: .*\n)?Active faults: (isolate|cut off) .*n1.*(\n(Episode|Step \d+|Power cut): .*)*`,
      String.raw`Report: ${project}/runs/.*/report\.html`,
      'Reproduce: .*',
      String.raw` . examples/vitest/redis\.test\.ts:\d+:\d+`,
    ];
    expect(output).toMatch(new RegExp(lines.join('\n')));
    expect(output.match(/acknowledged writes (was|were) lost/g)).toHaveLength(1);
    expect(status).toBe(1);
  });
});
