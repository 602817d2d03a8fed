import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { programContext } from '../../../../src/cluster/docker/images/program-context.ts';
import { withDirectory, writeFiles } from '../../../cli/command-line.ts';

function manifest(...dependencies: string[]): string {
  return JSON.stringify({ dependencies: Object.fromEntries(dependencies.map((name) => [name, '*'])) });
}

/** The build context without the TypeScript loader, which is the same for all programs. */
async function contextFor(files: Readonly<Record<string, string>>, links: Readonly<Record<string, string>> = {}) {
  return withDirectory(async (directory) => {
    writeFiles(directory, files);
    for (const [index, target] of Object.entries(links)) {
      mkdirSync(join(directory, index, '..'), { recursive: true });
      symlinkSync(target, join(directory, index));
    }
    const context = await programContext(join(directory, 'packages/shop/src/server.ts'));
    return new Map([...context].filter(([path]) => !path.startsWith('packages/raft-chaos/')));
  });
}

it('includes the dependencies of a program in a monorepo, and omits the other packages', async () => {
  const context = await contextFor(
    {
      'package.json': manifest('for-all'),
      'node_modules/for-all/package.json': manifest(),
      'node_modules/hoisted/package.json': manifest('deep', 'not-installed'),
      'node_modules/deep/package.json': manifest(),
      'node_modules/of-others/package.json': manifest(),
      'packages/words/package.json': manifest('deep'),
      'packages/words/words.ts': '',
      'packages/others/package.json': manifest('of-others'),
      'packages/shop/package.json': manifest('hoisted', 'words', 'own'),
      'packages/shop/src/server.ts': '',
      'packages/shop/node_modules/own/dist/index.js': '',
      'packages/shop/node_modules/.cache/changes': '',
      'packages/shop/.dockerignore': 'node_modules\n**/dist\n.env',
      'packages/shop/.env': '',
      'packages/shop/dist/server.js': '',
      'packages/shop/.git/HEAD': '',
      'packages/shop/runs/shop/report.html': '',
    },
    { 'node_modules/words': '../packages/words' },
  );
  expect([...context.keys()].sort()).toEqual([
    'Dockerfile',
    'packages/app/node_modules/deep/package.json',
    'packages/app/node_modules/for-all/package.json',
    'packages/app/node_modules/hoisted/package.json',
    'packages/app/node_modules/words',
    'packages/app/packages/shop/node_modules/own/dist/index.js',
    'program/app/packages/shop/.dockerignore',
    'program/app/packages/shop/package.json',
    'program/app/packages/shop/src/server.ts',
    'program/app/packages/words/package.json',
    'program/app/packages/words/words.ts',
  ]);
  expect(context.get('packages/app/node_modules/words')).toEqual({ link: '../packages/words' });
});

it('rejects a program that .dockerignore excludes', async () => {
  const files = { 'packages/shop/package.json': '{}', 'packages/shop/src/server.ts': '' };
  await expect(contextFor({ ...files, 'packages/shop/.dockerignore': 'src' })).rejects.toThrow(
    /shop\/\.dockerignore excludes the program .*server\.ts/,
  );
});
