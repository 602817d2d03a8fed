import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { ChaosError } from '../errors.ts';

/**
 * Returns the URL of the compiled version of one of this package's modules, for threads to load.
 * Throws `not-built` if it is missing.
 */
export function builtModule(url: string): string {
  const built = url.replace(/^(.*)\/src\/([^?]*)\.ts(\?.*)?$/, '$1/dist/$2.js');
  if (existsSync(fileURLToPath(built))) {
    return built;
  }
  throw new ChaosError('not-built', `${built} does not exist`, { remedy: 'Run `npm run build` first.' });
}
