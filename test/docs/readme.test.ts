import { spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { shellQuote } from '../../src/base/escape.ts';
import { withDirectory, writeFiles } from '../cli/command-line.ts';
import { captured, pageAt, root } from '../support/pages.ts';
import { preparation, readme, runInClone, runStep, stepsOf } from './readme-commands.ts';

const [main, tests, bug, nightly, install] = readme;

describe('the README', () => {
  it('has only commands that are tested', () => {
    expect(readme).toHaveLength(5);
    expect(pageAt('.ci/run').split('\n')).toContain(`.ci/as-user '${tests.script}'`);
    expect(pageAt('.github/workflows/ci.yml')).toContain(`run: ${main.script}\n`);
    expect(main.script.startsWith(preparation)).toBe(true);
  });

  it('lists only systems with new bugs', () => {
    const newBugs =
      pageAt('docs/found.md')
        .split('\n## ')
        .find((section) => section.startsWith('New bugs')) ?? '';
    const systems = captured(newBugs, /^- \[(.+?)\]/gm);
    const listed = captured(pageAt('README.md'), /^- \*\*(.+?)\*\*:/gm);
    expect(listed).not.toEqual([]);
    expect(systems).toEqual(expect.arrayContaining(listed));
  });
});

describe('the commands of the README', { tags: 'slow' }, () => {
  it('simulate the main run without Docker, and say so', async () => {
    const { status, stdout, stderr } = await runInClone(main, { DOCKER_HOST: 'unix:///nowhere' });
    expect([status, stdout]).toEqual([0, expect.stringMatching(/^VALID.*report\.html/s)]);
    expect(stderr).toContain('this leaves out containers');
  });

  it('end the tests with what was skipped, and how to get it', () => {
    const env = { ...process.env, CI: undefined, RAFT_CHAOS_SKIPPED: undefined, DOCKER_HOST: 'unix:///nowhere' };
    const { status, stdout } = spawnSync('npm', ['test', 'test/cli/commands/run.docker.test.ts'], {
      cwd: root,
      env,
      encoding: 'utf8',
    });
    expect([status, stdout]).toEqual([0, expect.stringMatching(/missing here:\n {2}Docker: .+\n$/)]);
  });

  it('find the planted bug', async () => {
    expect((await runInClone(bug)).status).toBe(1);
  });

  it('make a nightly run', async () => {
    const { status, stdout, stderr } = await runInClone(nightly);
    expect(status, stdout + stderr).toBe(0);
  });

  it('install the package, with which docs/tutorials/find-the-cause.md works', async () => {
    await withDirectory(async (project) => {
      writeFiles(project, { 'package.json': '{}' });
      const script = `npm pack ${shellQuote(root)}\n${install.script.replace('/path/to', '.')}`;
      const installed = await runStep({ ...install, script }, project);
      expect(installed.status, installed.stderr).toBe(0);
      const verdicts = [];
      for (const step of stepsOf('docs/tutorials/find-the-cause.md')) {
        verdicts.push(/^(IN)?VALID/m.exec((await runStep(step, project)).stdout)?.[0]);
      }
      expect(verdicts).toEqual(['INVALID', 'INVALID', 'INVALID', 'VALID']);
    });
  });
});
