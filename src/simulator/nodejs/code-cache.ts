import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { codeCacheFolder } from '../../base/real/code-cache-folder.ts';
import { replaceFile } from '../../base/real/folder-files.ts';

/**
 * Returns the result of `compile` from a cache that all of the user's processes share, because
 * compiling can take seconds, and every worker of every swarm needs the same output. `key` is JSON
 * with everything that the output depends on, except for what `isFresh` checks.
 */
export function cachedCode(key: unknown, compile: () => string, isFresh = (_cached: string) => true): string {
  const folder = codeCacheFolder();
  if (folder === null) {
    return compile();
  }
  const path = join(folder, `${createHash('sha256').update(JSON.stringify(key)).digest('hex')}.js`);
  try {
    const cached = readFileSync(path, 'utf8');
    if (isFresh(cached)) {
      return cached;
    }
  } catch {
    // A cache miss.
  }
  const code = compile();
  try {
    replaceFile(path, [code]);
  } catch {
    // Ignore a failure to cache the result, for example on a full disk. The file is simply compiled
    // again next time.
  }
  return code;
}
