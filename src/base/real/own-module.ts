import { extname } from 'node:path';

/**
 * Returns the URL of one of this package's modules, for a thread or a subprocess to load. `path` is
 * relative to the URL `importer`. The compiler rewrites only imports, so this gives the module its
 * importer's extension: `.ts` in `src/`, and `.js` in `dist/`. The bundler replaces each call with
 * the URL of a chunk, so write it on one line, with a literal path.
 */
export function ownModule(path: `${string}.ts`, importer: string): URL {
  return new URL(path.replace(/\.ts$/, extname(importer)), importer);
}
