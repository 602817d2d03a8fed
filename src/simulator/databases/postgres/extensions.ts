import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import type { ModuleFiles } from './module.ts';

/** The block size of a tar archive. */
const blockBytes = 512;

/** The names of the extensions that the SQL creates. */
export function createdExtensions(sql: string): readonly string[] {
  return [...sql.matchAll(/\bcreate\s+extension\s+(?:if\s+not\s+exists\s+)?"?([\w-]+)/gi)].map(([, name = '']) => name);
}

/**
 * Installs an extension bundled with PGlite in the location where `create extension` looks for it. Returns the paths to the extension's libraries.
 * For an unknown extension, returns an empty list and leaves PostgreSQL to report the error.
 */
export function installExtension(FS: ModuleFiles, name: string): readonly string[] {
  const pglite = dirname(createRequire(import.meta.url).resolve('@electric-sql/pglite'));
  const archive = join(pglite, `${name}.tar.gz`);
  if (!existsSync(archive)) return [];
  const bytes = gunzipSync(readFileSync(archive));
  const libraries: string[] = [];
  for (let offset = 0; offset < bytes.length && bytes[offset] !== 0; ) {
    const readField = (from: number, to: number): string =>
      bytes.toString('latin1', offset + from, offset + to).replace(/\0[\s\S]*$/, '');
    const path = `/pglite/${readField(0, 100)}`;
    const size = Number.parseInt(readField(124, 136), 8);
    const start = offset + blockBytes;
    if (!path.endsWith('/')) {
      FS.mkdirTree(dirname(path));
      FS.writeFile(path, bytes.subarray(start, start + size));
    }
    if (path.endsWith('.so')) libraries.push(path);
    offset = start + Math.ceil(size / blockBytes) * blockBytes;
  }
  return libraries;
}
