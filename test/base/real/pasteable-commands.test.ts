import { execSync } from 'node:child_process';
import { mkdirSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { withPasteableCommands } from '../../../src/base/real/pasteable-commands.ts';
import { run, withDirectory } from '../../cli/command-line.ts';
import { root } from '../../support/pages.ts';

/** The command that the program suggests for a mistyped one. */
async function suggestion(cwd: string, PATH = ''): Promise<string> {
  const { stderr } = await run(['explore'], { PATH }, cwd);
  return /`(.*)`/.exec(stderr)?.[1] ?? stderr;
}

describe('a printed command', { tags: 'integration' }, () => {
  it('names the built file in a clone', async () => {
    expect(await suggestion(root)).toBe('node dist/cli/main.js model explore');
  });

  it('works in any other folder', async () => {
    await withDirectory(async (cwd) => {
      expect(execSync(`${await suggestion(cwd)} --help`, { cwd, encoding: 'utf8' })).toContain('Usage:');
    });
  });

  it.each([
    ['a global installation', 'bin/raft-chaos', 'dist/cli/main.js', 'raft-chaos'],
    ['a dependency of the project', 'node_modules/raft-chaos', '.', 'npx'],
    ['another program of that name', 'bin/raft-chaos', 'package.json', 'node'],
    ['a copy that only npx has on PATH', 'cache/node_modules/.bin/raft-chaos', 'dist/cli/main.js', 'node'],
  ])('allows for %s', async (_, path, target, firstWord) => {
    await withDirectory(async (project) => {
      const link = join(project, path);
      mkdirSync(dirname(link), { recursive: true });
      symlinkSync(join(root, target), link);
      expect((await suggestion(project, dirname(link))).split(' ')[0]).toBe(firstWord);
    });
  });
});

it('leaves prose alone', () => {
  const message = 'warning: raft-chaos crashed or was killed';
  expect(withPasteableCommands(message)).toBe(message);
});
