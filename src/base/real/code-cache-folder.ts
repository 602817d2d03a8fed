import { lstatSync, mkdirSync } from 'node:fs';
import { enableCompileCache } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Returns the directory for compiled code, or null if it is unusable. The cached files are
 * executed, so the directory must not be writable by other users.
 */
export function codeCacheFolder(): string | null {
  const user = process.getuid?.();
  if (user === undefined) {
    return null;
  }
  const folder = join(tmpdir(), `raft-chaos-translations-${user}`);
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const stats = lstatSync(folder);
    return stats.isDirectory() && stats.uid === user && (stats.mode & 0o077) === 0 ? folder : null;
  } catch {
    return null;
  }
}

/** Lets V8 reuse what earlier processes compiled, for the modules that this one has yet to load. */
export function cacheCompiledModules(): void {
  const folder = codeCacheFolder();
  if (folder !== null) {
    enableCompileCache(join(folder, 'v8'));
  }
}
