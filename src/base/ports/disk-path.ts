import { ChaosError, failure, type Outcome, success } from '../errors.ts';

/**
 * Splits a `Disk` path into its components, outermost first. The root (`.`, `/` or the empty
 * string) has no components. Fails with `bad-path` if the path escapes the root or is not a valid
 * file path.
 */
export function splitDiskPath(path: string): Outcome<readonly string[]> {
  if (path === '.' || path === '' || path === '/') {
    return success([]);
  }
  const names = path.replace(/^\//, '').split('/');
  const bad = names.some((name) => name === '' || name === '.' || name === '..' || name.includes('\0'));
  if (bad) {
    const rule = 'no component may be empty, be "." or "..", or contain a NUL character';
    return failure(new ChaosError('bad-path', `invalid path ${JSON.stringify(path)}: ${rule}`));
  }
  return success(names);
}
