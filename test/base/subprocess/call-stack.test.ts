import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { builtFolder } from '../../../src/base/real/package-folder.ts';
import { isHarnessFrame, isUserCode, parseStack } from '../../../src/base/subprocess/call-stack.ts';

it.each(['/srv/shop', '/Users/New User', '/shop (1)', '/Zoë/100%/#1'])('finds the paths of frames in %s', (folder) => {
  const path = `${folder}/server.js`;
  const frames = [path, pathToFileURL(path).href].flatMap((file) => [
    `    at ${file}:12:3`,
    `    at async ${file}:12:3`,
    `    at Server.handle (${file}:12:3)`,
    `    at eval (eval at load (${file}:12:3), <anonymous>:1:1)`,
  ]);
  expect(parseStack(frames.join('\n'))).toEqual(frames.map(() => `${path}:12:3`));
});

it('keeps a malformed URL', () => {
  expect(parseStack('    at file:///100%/a.js:1:2')).toEqual(['file:///100%/a.js:1:2']);
});

it('tells the harness from a folder whose name begins like its own', () => {
  expect(isHarnessFrame(`    at ${pathToFileURL(builtFolder)}/index.js:1:2`)).toBe(true);
  expect(isUserCode(`${builtFolder}ributed/index.js:1:2`)).toBe(true);
});
