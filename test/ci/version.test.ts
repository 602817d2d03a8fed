// @module-tag integration

import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { temporaryFolder } from './job.ts';
import { root, runStep, startScript } from './steps.ts';

const check = 'Check that package.json and the changelog have this version';

it('`npm version` makes the commit that the release workflow expects', async () => {
  const clone = temporaryFolder();
  const files = "package.json .npmrc scripts/version.mjs README.md 'docs/*.md'";
  execFileSync('sh', ['-c', `git ls-files -z ${files} | tar -c --null -T - | tar -xC "$0"`, clone], { cwd: root });
  const shell = (script: string) => startScript(script, clone, {}).finished;
  await shell(`
    printf '# Changelog\n\n## Unreleased\n\n- A change.\n' >CHANGELOG.md
    echo .runner >.gitignore
    git init && git config user.name test && git config user.email test@example.com
    git add . && git commit -m test`);
  expect(await runStep(check, clone, { GITHUB_REF_NAME: 'v9.8.7' })).toMatchObject({ status: 1 });

  expect(await shell('npm version 9.8.7')).toMatchObject({ status: 0 });
  expect(await runStep(check, clone, { GITHUB_REF_NAME: 'v9.8.7' })).toMatchObject({ status: 0 });
  const changelog = await shell('git show v9.8.7:CHANGELOG.md');
  expect(changelog.output).toMatch(/## Unreleased\n\n## 9\.8\.7 \(\d{4}-\d\d-\d\d\)\n\n- A change/);
  const outdated = await shell("git grep -E 'not on npm|unpublished|raft-chaos\\S*\\.tgz' v9.8.7 -- '*.md'");
  expect(outdated.output).toBe('');

  expect(await shell('npm version 9.8.8')).toMatchObject({ status: 1, output: expect.stringMatching(/has nothing/) });
});
