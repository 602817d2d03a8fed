// The API reads no configuration file. But a call without `system` tests the built-in nodes, and in
// a project that has a system of its own, such a test would pass without having touched it.

import { existsSync } from 'node:fs';
import { configFiles } from '../base/config-files.ts';
import { UsageError } from '../base/errors.ts';
import { type Fields, recordOf } from '../base/value-checks.ts';

/** Throws a UsageError if `options` name no system, although the project's settings do. */
export async function requireExplicitSystem(options: Fields): Promise<void> {
  const hasSystem = ({ system }: Fields): boolean => system !== undefined;
  const { tests } = options;
  if (hasSystem(options) || (Array.isArray(tests) && tests.map(recordOf).every(hasSystem))) {
    return;
  }
  const source = await findSource();
  if (source !== null) {
    throw new UsageError(
      'bad-option',
      `${source} names a system, but the API does not use it, and this call names none`,
      {
        remedy: "Pass `system`, such as './system.ts', or 'raft' to test the built-in nodes.",
      },
    );
  }
}

/** Returns the variable or the file that names another system than the built-in one, or null. */
async function findSource(): Promise<string | null> {
  const isOther = (system: unknown): boolean => [system].flat().some((each) => Boolean(each) && each !== 'raft');
  if (isOther(process.env['RAFT_CHAOS_SYSTEM'])) {
    return 'RAFT_CHAOS_SYSTEM';
  }
  const path = process.env['RAFT_CHAOS_CONFIG'] || configFiles.find((name) => existsSync(name));
  if (path === undefined || path === 'none') {
    return null;
  }
  const { loadModule } = await import('../controller/spec/load-module.ts');
  const config = recordOf(await loadModule('--config', path));
  const sections = [config, config['run'], config['nightly']].map(recordOf);
  const tests = sections.flatMap(({ tests }) => (Array.isArray(tests) ? tests.map(recordOf) : []));
  return [...sections, ...tests].some(({ system }) => isOther(system)) ? path : null;
}
