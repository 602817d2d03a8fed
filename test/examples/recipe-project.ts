import { cpSync, mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../..');
const pages = ['docs/raft/library.md', 'docs/raft/recipes.md'].map((page) => readFileSync(join(root, page), 'utf8'));
const programs = pages.join('').matchAll(/^```js (\S+\.mjs)\n(.*?)^```$/gms);

/** The programs of the guide and the recipes, by file name. They get the library from this build. */
export const sources = new Map(
  [...programs].map(([, name = '', text = '']) => [name, text.replace("'@raft-chaos/raft'", "'raft-chaos/raft'")]),
);

/** Returns a temporary folder with the programs and their packages. */
export function createProject(): string {
  const folder = mkdtempSync(join(tmpdir(), 'recipes-'));
  for (const [name, text] of sources) {
    writeFileSync(join(folder, name), text);
  }
  writeFileSync(join(folder, 'package.json'), '{}');
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(root, join(folder, 'node_modules/raft-chaos'));
  symlinkSync(join(root, 'node_modules/classic-level'), join(folder, 'node_modules/classic-level'));
  const sqlite = 'node_modules/node-sqlite3-wasm';
  cpSync(join(root, sqlite), join(folder, sqlite), { recursive: true });
  return folder;
}
