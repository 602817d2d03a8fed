import { readFileSync } from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';

const source = resolve(import.meta.dirname, '../../src');

/** The text of a source file without comments. */
export function sourceOf(file: string): string {
  return readFileSync(join(source, file), 'utf8').replaceAll(/\/\*[\s\S]*?\*\/|\/\/.*$/gm, '');
}

/** The modules that a source file imports, as written in the file, including type imports. */
export function importsOf(file: string): string[] {
  const text = readFileSync(join(source, file), 'utf8');
  return [...text.matchAll(/^\s*(?:import|export)\b[^;]*?from '([^']+)'|import\('([^']+)'\)/gm)].map(
    (match) => match[1] ?? match[2] ?? '',
  );
}

/** The source files that a file imports, relative to `src`. */
export function importedFiles(file: string): string[] {
  return importsOf(file)
    .filter((name) => name.startsWith('.'))
    .map((name) =>
      relative(source, resolve(source, dirname(file), name))
        .split(sep)
        .join('/'),
    );
}

/**
 * The given files and everything that they import, directly or indirectly. Files in `excluded` are
 * left out, together with their own imports.
 */
export function reachableFrom(files: readonly string[], excluded: readonly string[] = []): string[] {
  const reached = new Set<string>();
  const visit = (file: string): void => {
    if (reached.has(file) || excluded.includes(file)) {
      return;
    }
    reached.add(file);
    for (const imported of importedFiles(file)) {
      visit(imported);
    }
  };
  for (const file of files) {
    visit(file);
  }
  return [...reached];
}

/** The names of the fields of an interface in a source file. */
export function fieldsOf(file: string, name: string): string[] {
  const [, body = ''] = new RegExp(`^export interface ${name}\\b[^{]*\\{\\n(.*?)^\\}`, 'ms').exec(sourceOf(file)) ?? [];
  return [...body.matchAll(/^ {2}(?:readonly )?'?([\w-]+)'?\??[:(]/gm)].map(([, field = '']) => field);
}
