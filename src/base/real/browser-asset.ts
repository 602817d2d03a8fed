import { readFileSync } from 'node:fs';

const cache = new Map<string, string>();

/** Returns the contents of a script or style sheet built from `report/browser`. */
export function readBrowserAsset(name: string): string {
  return cache.getOrInsertComputed(name, () =>
    readFileSync(new URL(`../../browser/${name}`, import.meta.url), 'utf8').trim(),
  );
}
