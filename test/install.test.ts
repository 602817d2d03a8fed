// @module-tag slow

// What the `prepare` script does for those who install from the sources.
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { withDirectory, writeFiles } from './cli/command-line.ts';
import { root } from './support/pages.ts';

function copySources(folder: string): void {
  execFileSync('sh', ['-c', 'mkdir -p "$0" && git ls-files -z | tar -c --null -T - | tar -xC "$0"', folder], {
    cwd: root,
  });
}

it('a git URL installs the command', async () => {
  await withDirectory(async (project) => {
    writeFiles(project, { 'package.json': '{}' });
    copySources(join(project, 'origin'));
    const script = `
      (cd origin && git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm test)
      npm install --no-audit "git+file://$PWD/origin"
      node_modules/.bin/raft-chaos run --backend sim --nemesis partition --nodes 3 --seed 1`;
    expect(execFileSync('sh', ['-ec', script], { cwd: project, encoding: 'utf8' })).toMatch(
      /^VALID.*npx --no-install raft-chaos run/ms,
    );
  });
});

it('a clone without its compiler is not packed', async () => {
  await withDirectory(async (clone) => {
    copySources(clone);
    const { status, stderr } = spawnSync('npm', ['pack'], { cwd: clone, encoding: 'utf8' });
    expect([status, stderr]).toEqual([1, expect.stringContaining('npm install --include=dev')]);
  });
});
