import { readFileSync } from 'node:fs';

const read = new Map<string, string>();

/** Returns the contents of a script or style sheet built from `src/browser`. */
export function pageFile(name: string): string {
  const known = read.get(name);
  if (known !== undefined) return known;
  const text = readFileSync(new URL(`../../browser/${name}`, import.meta.url), 'utf8').trim();
  read.set(name, text);
  return text;
}
