// This subject is an application on the Raft library, with the usual mistakes of applications.
import { cp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

export { mistakes } from './library-app/mistakes.mjs';

const root = join(import.meta.dirname, '../../..');

/** Copies the application, and installs the built library in it. Returns its system's module. */
export async function plant(outFolder) {
  const copy = (from, to) => cp(from, join(outFolder, to), { recursive: true });
  const writeManifest = (folder, fields) =>
    writeFile(join(outFolder, folder, 'package.json'), JSON.stringify({ type: 'module', ...fields }));

  await copy(join(import.meta.dirname, 'library-app'), '.');
  await writeManifest('.', {});

  await copy(join(root, 'dist/base'), 'node_modules/raft-chaos/base');
  await copy(join(root, 'dist/raft'), 'node_modules/raft-chaos/raft');
  await copy(join(root, 'node_modules/pure-rand'), 'node_modules/pure-rand');
  await writeManifest('node_modules/raft-chaos', { exports: { './raft': './raft/index.js' } });
  return join(outFolder, 'system.mjs');
}
