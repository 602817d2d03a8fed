import { readFileSync } from 'node:fs';
import { getOrCreate } from '../multimap.ts';

const cache = new Map<string, string>();

/** Returns the contents of a script or style sheet built from `report/browser`. */
export function readBrowserAsset(name: string): string {
  return getOrCreate(cache, name, () => readFileSync(new URL(`../../browser/${name}`, import.meta.url), 'utf8').trim());
}
