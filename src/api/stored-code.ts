import { existsSync, realpathSync } from 'node:fs';
import { relative } from 'node:path';
import { UsageError } from '../base/errors.ts';
import type { ValuesOf } from '../base/options.ts';
import { systemOf } from '../controller/spec/definitions.ts';
import type { RunSpec } from '../controller/spec/run-spec.ts';
import { chooseServers } from '../controller/spec/servers.ts';
import { definitionsOf, loadCode } from '../controller/spec/user-module.ts';
import { validateSpec } from '../controller/spec/validate-spec.ts';
import type { TestRecord } from '../controller/store/run-folder.ts';
import { isModule } from '../nemesis/spec.ts';
import type { PoolCode } from '../search/pool.ts';
import { redacted } from '../simulator/tracing/redact.ts';
import { restoreEnvironment } from '../system/module-environment.ts';
import type { storedCodeOptions } from './options.ts';
import { type Context, loggerOf } from './progress.ts';

/** Resolves symbolic links, because the next run changes `runs/latest`. */
export function resolveSymlinks(path: string): string {
  return existsSync(path) ? relative(process.cwd(), realpathSync(path)) || '.' : path;
}

/**
 * Loads the code that repeats a stored run, in that run's environment. Throws a UsageError if it is
 * missing or does not support the stored spec.
 */
export async function loadStoredCode(
  { options: stored, environment = {} }: TestRecord,
  values: ValuesOf<typeof storedCodeOptions>,
  context: Context,
): Promise<{ readonly spec: RunSpec; readonly code: PoolCode }> {
  restoreEnvironment(environment).forEach(loggerOf(context));
  if (values.nemeses?.every(({ name, definition }) => definition === undefined && !isModule(name))) {
    const remedy = 'Omit it. The run is repeated with its own faults.';
    throw new UsageError('bad-option', "--nemesis takes only the modules of the run's user-defined nemeses", {
      remedy,
    });
  }
  const code = { ...(await loadCode(values)), environment };
  const system = systemOf(stored, definitionsOf(code));
  // The system's module may define new options that did not exist when the run was stored.
  const known = Object.entries(system.options ?? {});
  const options = {
    ...Object.fromEntries(known.map(([name, option]) => [name, option.default])),
    ...Object.fromEntries(Object.entries(stored.system.options).filter(([, value]) => value !== redacted)),
  };
  for (const name of stored.system.overridden.filter((each) => stored.system.options[each] === redacted)) {
    loggerOf(context, 'warning')(`the report lacks the option ${name}, which may be a secret. Its default is used`);
  }
  const servers = stored.backend === 'sim' && chooseServers(system, stored.nemeses, stored.system.servers);
  const spec = { ...stored, system: { ...stored.system, options, ...servers } };
  validateSpec(spec, definitionsOf(code));
  return { spec, code };
}
