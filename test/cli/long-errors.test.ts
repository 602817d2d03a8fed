// @module-tag slow

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { serverOf, withService } from '../support/tiny-service.ts';
import { run } from './command-line.ts';

const system = (failsAt: string) => `let calls = 0;
export default { name: 'tiny', program: './server.cjs', port: 80, nodes: 1, survives: [],
  clients: { 'unique-ids': (node) => ({ generate() {
    if (${failsAt}) throw new Error('y'.repeat(30_000));
    return node.get('/');
  } }) } };`;

it.each([
  ['one call', '++calls === 20'],
  ['every call', 'true'],
])('stores a bounded text if %s fails with a huge error', (_, failsAt) => {
  const files = { 'system.ts': system(failsAt), 'server.cjs': serverOf('const extra = () => 0;') };
  const flags = '--backend sim --time-limit 1 --rate 30 --recovery-timeout 1 --scenario standard --seeds 2 --shrink 0';
  return withService(
    files,
    async (args, folder) => {
      await run([...args]);
      const texts = globSync('**/*.{json,jsonl,html,xml,md}', { cwd: folder, exclude: ['node_modules/**'] }).map(
        (path) => readFileSync(join(folder, path), 'utf8'),
      );
      const lengths = texts.flatMap((text) => text.match(/y{100,}/g) ?? []).map(({ length }) => length);
      expect(lengths).not.toEqual([]);
      expect(lengths.filter((length) => length > 10_000)).toEqual([]);
    },
    flags,
  );
});
