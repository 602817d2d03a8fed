// Keeps stored files from choosing which code is executed. Such files may come from anyone, so a
// module or a Kubernetes context that they mention is used only if the user names it too, in a flag
// or in the configuration.
//
// To repeat a stored run, `loadStoredCode` loads only the modules that the user has named. Options
// from other files, such as a nightly run's ledger.json or manifest.json, must pass
// `requireNamedCode` before anything is loaded for them.

import { existsSync, realpathSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { UsageError } from '../base/errors.ts';
import { shellQuote } from '../base/escape.ts';
import { parseOptions, type ValuesOf } from '../base/options.ts';
import { redacted } from '../base/secrets/shapes.ts';
import { systemOf } from '../controller/spec/definitions.ts';
import { type RunOptions, runOptions } from '../controller/spec/run-options.ts';
import type { RunSpec } from '../controller/spec/run-spec.ts';
import { revealOptions, storedOptionsOf, variableOfOption } from '../controller/spec/secret-options.ts';
import { chooseServers } from '../controller/spec/servers.ts';
import { definitionsOf, loadCode } from '../controller/spec/user-module.ts';
import { validateSpec } from '../controller/spec/validate-spec.ts';
import type { TestRecord } from '../controller/store/run-folder.ts';
import { isModule } from '../nemesis/spec.ts';
import type { PoolCode } from '../search/pool.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { restoreEnvironment } from '../system/module-environment.ts';
import type { SystemOptions } from '../system/tuning.ts';
import type { storedCodeOptions } from './options.ts';
import { type Context, loggerOf } from './progress.ts';

/**
 * Resolves symbolic links, so that a path such as `runs/latest` keeps meaning the same run after a
 * new run has moved that link.
 */
export function resolveSymlinks(path: string): string {
  return existsSync(path) ? relative(process.cwd(), realpathSync(path)) || '.' : path;
}

const guardedOptions = ['system', 'workload', 'nemesis', 'kubernetes'] as const;

/** The options that can select code or a cluster. Each may be an array of alternatives. */
type GuardedOptions = { readonly [Name in (typeof guardedOptions)[number]]?: unknown };

/**
 * Throws a UsageError if stored options have a module or a Kubernetes context that is not in
 * `named`: the user's flags, configuration and tests. `source` says where they were stored.
 */
export function requireNamedCode(stored: GuardedOptions, named: readonly GuardedOptions[], source: string): void {
  for (const name of guardedOptions) {
    const normalize = (reference: string): string => (name === 'kubernetes' ? reference : resolve(reference));
    const allowed = named.flatMap((options) => referencesOf(options, name)).filter((each) => typeof each === 'string');

    for (const reference of referencesOf(stored, name)) {
      // An object is an inline definition. Stored JSON has no functions, but the definition could
      // still name a program or an image to execute.
      if (typeof reference !== 'string') {
        const remedy = 'Delete that entry. It was not written by raft-chaos.';
        throw new UsageError('bad-option', `${source} has an inline definition of a ${name}`, { remedy });
      }
      if (!allowed.map(normalize).includes(normalize(reference))) {
        const flag = `--${name} ${shellQuote(reference)}`;
        throw new UsageError('bad-option', `${source} requires ${flag}, which you did not pass`, {
          remedy: `If you trust it, pass ${flag}.`,
        });
      }
    }
  }
}

/** Lists the modules, inline definitions or contexts in an option, parsed as a run parses them. */
function referencesOf(options: GuardedOptions, name: keyof GuardedOptions): readonly (string | object)[] {
  return [options[name] ?? []].flat().flatMap((input) => {
    const { system, workload, nemeses = [], kubernetes } = parseOptions(runOptions, { [name]: input } as RunOptions);
    const code = [system, workload?.workload, ...nemeses.map((nemesis) => nemesis.definition ?? nemesis.name)];
    const userDefined = code.filter((each) => typeof each !== 'string' || isModule(each));
    return [...userDefined, kubernetes].filter((each) => each !== undefined);
  });
}

/**
 * Loads the code that repeats a stored run, in that run's environment. Throws a UsageError if it is
 * missing or does not support the stored spec.
 */
export async function loadStoredCode(
  { options: stored, environment: recorded = {} }: TestRecord,
  values: ValuesOf<typeof storedCodeOptions>,
  context: Context,
): Promise<{ readonly spec: RunSpec; readonly code: PoolCode }> {
  // For each environment variable, a run records either its value, or just `true` to say that it
  // was set. Only simulations record values. So a value in a Docker run's record must be forged,
  // and is dropped before it can reach the tools that build images.
  const environment = Object.fromEntries(
    Object.entries(recorded).filter(([, value]) => stored.backend === 'sim' || value === true),
  );
  restoreEnvironment(environment).forEach(loggerOf(context));
  const hasOnlyBuiltInNemeses = values.nemeses?.every(
    ({ name, definition }) => definition === undefined && !isModule(name),
  );
  if (hasOnlyBuiltInNemeses) {
    const remedy = 'Omit it. The run is repeated with its own faults.';
    throw new UsageError('bad-option', "--nemesis takes only the modules of the run's user-defined nemeses", {
      remedy,
    });
  }

  const code = { ...(await loadCode(values)), environment };
  const system = systemOf(stored, definitionsOf(code));
  const options = restoreSystemOptions(stored, system, context);
  // A simulation can run some dependencies, such as PostgreSQL, on several kinds of server. Choose
  // the same kinds as the stored run did.
  const servers = stored.backend === 'sim' && chooseServers(system, stored.nemeses, stored.system.servers);
  const spec = { ...stored, system: { ...stored.system, options, ...servers } };
  validateSpec(spec, definitionsOf(code));
  return { spec, code };
}

/**
 * Returns the stored options of the system, with its secrets from the environment. Defaults fill
 * the gaps: options that the system has gained since, and secrets that the environment lacks.
 */
function restoreSystemOptions(stored: RunSpec, system: SystemDefinition, context: Context): SystemOptions {
  const options = Object.fromEntries(
    Object.entries(system.options ?? {}).map(([name, option]) => [name, option.default]),
  );
  for (const [name, value] of Object.entries(storedOptionsOf(stored))) {
    const variable = variableOfOption(name);
    if (value === redacted && !process.env[variable]) {
      loggerOf(
        context,
        'warning',
      )(`the option ${name} is secret, and was not stored. Its default is used unless you set ${variable}`);
    } else {
      options[name] = value;
    }
  }
  return revealOptions(options);
}
