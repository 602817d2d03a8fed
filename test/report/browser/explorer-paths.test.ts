import { expect, it } from 'vitest';
import { linkToPath, pathIn } from '../../../src/report/browser/explorer/paths.ts';

it.each([
  [[], '#'],
  [['00f1'], '#/00f1'],
  [['00f1', 'a2b3'], '#/00f1/a2b3'],
])('the path %j has the link %s, which leads back to it', (path, link) => {
  expect(linkToPath(path)).toBe(link);
  expect(pathIn(link)).toEqual(path);
});

it('an address without a hash shows the initial state', () => {
  expect(pathIn('')).toEqual([]);
});
