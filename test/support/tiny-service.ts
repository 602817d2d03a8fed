import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { withDirectory, writeFiles } from '../cli/command-line.ts';

/**
 * A program that responds with a counter and with what `extra()` returns. `prelude` defines that
 * function.
 */
export function serverOf(prelude: string): string {
  return `${prelude}
let n = 0;
require('node:http').createServer((_, response) => response.end(JSON.stringify(++n + ' ' + extra(n)))).listen(process.env.PORT);`;
}

/**
 * The module of a system whose program is `server.cjs`. `fields` override those of the definition.
 */
export function moduleOf(fields = '', prelude = ''): string {
  return `import { defineSystem, postgres, redis } from 'raft-chaos'; ${prelude}
export default defineSystem({ name: 'tiny', program: './server.cjs', port: 80, nodes: 1,
  clients: { 'unique-ids': (node) => ({ generate: () => node.get('/') }) }, ${fields} });`;
}

/**
 * Creates a project with `system.ts`, `server.cjs` and `files`. `args` are those of a run of it,
 * by default a short simulated one.
 */
export function withService<T>(
  files: Readonly<Record<string, string>>,
  use: (args: readonly string[], folder: string) => Promise<T>,
  flags = '--backend sim --time-limit 1',
): Promise<T> {
  return withDirectory((folder) => {
    writeFiles(folder, { 'system.ts': moduleOf(), 'server.cjs': serverOf('const extra = () => 0;'), ...files });
    symlinkSync(join(import.meta.dirname, '../../node_modules'), join(folder, 'node_modules'));
    const paths = ['--system', join(folder, 'system.ts'), '--runs-dir', join(folder, 'runs')];
    return use(['run', ...`${flags} --nemesis none --seed 1`.split(' '), ...paths], folder);
  });
}
