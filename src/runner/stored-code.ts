// Keeps stored files from choosing which code is executed. Such files may come from anyone, so a
// module or a Kubernetes context that they mention is used only if the user names it too, in a flag
// or in the configuration.
//
// To repeat a stored run, `loadStoredCode` loads only the modules that the user has named. Options
// from other files, such as a nightly run's ledger.json or manifest.json, must pass
// `requireNamedCode` before anything is loaded for them. stored-values.ts guards what the modules
// receive.

import { existsSync, realpathSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { UsageError, unknownNameError } from '../base/errors.ts';
import { shellQuote } from '../base/escape.ts';
import { nodeNames } from '../base/node-names.ts';
import { argsOf, type OptionTable, parseOptions, type ValuesOf } from '../base/options.ts';
import { redacted } from '../base/secrets/shapes.ts';
import { hasInlineCode } from '../controller/spec/command.ts';
import { requireSystem, workloadOf } from '../controller/spec/definitions.ts';
import { maxNodes, type RunOptions, runOptions } from '../controller/spec/run-options.ts';
import type { RunSpec } from '../controller/spec/run-spec.ts';
import { redactSpec, revealOptions, storedOptionsOf, variableOfOption } from '../controller/spec/secret-options.ts';
import { chooseServers } from '../controller/spec/servers.ts';
import { definitionsOf, type LoadedCode, loadCode } from '../controller/spec/user-module.ts';
import { validateSpec } from '../controller/spec/validate-spec.ts';
import { type TestRecord, withSafeCommand } from '../controller/store/run-folder.ts';
import { optionsOfTarget } from '../nemesis/define-nemesis.ts';
import { isModule } from '../nemesis/spec.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { dependenciesOf } from '../system/dependencies.ts';
import { existingNodesOf } from '../system/image.ts';
import { restoreEnvironment, unconfirmedVariables } from '../system/module-environment.ts';
import { findShippedSystem } from '../system/shipped.ts';
import type { SystemOptions } from '../system/tuning.ts';
import { workloads } from '../workload/workloads.ts';
import type { storedCodeOptions } from './options.ts';
import { type Context, loggerOf } from './progress.ts';
import type { PoolCode } from './simulation-pool.ts';
import { unconfirmedValues } from './stored-values.ts';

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
    const normalize = (reference: string): string =>
      name !== 'kubernetes' && isModule(reference) ? resolve(reference) : reference;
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
    // A system's module may translate any other name of a workload into a module.
    const isAlias = workload !== undefined && !workloads.some((builtIn) => builtIn.name === workload.workload);
    // Shipped modules count too: they download and execute what their options say.
    const isShipped = typeof system === 'string' && findShippedSystem(system) !== undefined;
    const userDefined = code.filter((each) => typeof each !== 'string' || isModule(each) || isAlias || isShipped);
    return [...userDefined, kubernetes].filter((each) => each !== undefined);
  });
}

type StoredCodeValues = ValuesOf<typeof storedCodeOptions>;

/**
 * Loads the modules that the user has named to repeat a stored run, in that run's environment.
 * Throws a UsageError if one is missing, or if the user's options ask for another run.
 */
export async function loadStoredCode(
  { options: stored, shrunkFrom, environment: recorded = {} }: TestRecord,
  values: StoredCodeValues,
  context: Context,
): Promise<PoolCode> {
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

  for (const [name, value] of Object.entries(values.systemOptions ?? {})) {
    const storedValues = [stored.system.options[name], shrunkFrom?.options.system.options[name]];
    if (!storedValues.includes(value) && !storedValues.includes(redacted)) {
      const remedy = 'Omit it. The run is repeated with its own options.';
      throw new UsageError('bad-option', `--option ${name}: the run did not have this value`, { remedy });
    }
  }
  return { ...(await loadCode(values)), environment };
}

/**
 * Replaces the modules in the record of the run at `path` with those that the user has named.
 * Otherwise a forged module would appear in the commands of new runs and reports, and a run that
 * claimed to have none would be stored with its secrets. Nemeses are looked up by their modules, so
 * theirs cannot differ.
 */
export function withNamedModules(test: TestRecord, code: LoadedCode, path: string): TestRecord {
  const replace = (spec: RunSpec): RunSpec => ({
    ...spec,
    ...(definitionsOf(code).system?.name === spec.system.name && {
      system: { ...spec.system, module: code.system.module },
    }),
    ...(code.workload?.definition.name === spec.workload.name && {
      workload: { ...spec.workload, module: code.workload.module },
    }),
  });
  const shrunkFrom = test.shrunkFrom && { ...test.shrunkFrom, options: replace(test.shrunkFrom.options) };
  return withSafeCommand({ ...test, options: replace(test.options), ...(shrunkFrom && { shrunkFrom }) }, path);
}

/** Returns a function that gives the words of the user's command, with some options replaced. */
export function commandWith(name: string, path: string, table: OptionTable, values: object) {
  const chosen = Object.fromEntries(Object.entries(values).filter(([key, value]) => value !== table[key]?.default));
  return (changes: StoredCodeValues) => ['raft-chaos', name, path, ...argsOf(table, { ...chosen, ...changes })];
}

/** A user's request to repeat a stored run. */
interface Repetition {
  readonly commandOf: ReturnType<typeof commandWith>;
  readonly values: StoredCodeValues;
  readonly code: PoolCode;
}

/**
 * Returns the spec with which to repeat a stored run. Throws a UsageError if the code does not
 * support it, or if it has free text that is not confirmed. No module sees such text.
 */
export function restoreSpec(recorded: RunSpec, repetition: Repetition, context: Context): RunSpec {
  const { code, values } = repetition;
  const system = requireSystem(recorded, definitionsOf(code));
  const options = restoreSystemOptions(recorded, system, values.systemOptions ?? {}, context);
  const stored = { ...recorded, system: { ...recorded.system, options } };
  requireConfirmation(stored, repetition);
  requireKnownNames(stored, code);

  // A simulation can run some dependencies, such as PostgreSQL, on several kinds of server. Choose
  // the same kinds as the stored run did.
  const servers = stored.backend === 'sim' && chooseServers(system, stored.nemeses, stored.system.servers);
  const spec = { ...stored, system: { ...stored.system, ...servers } };
  validateSpec(spec, definitionsOf(code));
  return spec;
}

function requireConfirmation(spec: RunSpec, { commandOf, values, code }: Repetition): void {
  const faults = spec.plannedEpisodes?.flatMap(({ steps }) => steps.filter((step) => step.kind === 'fault')) ?? [];
  const planned = faults.map(({ nemesis, target }) => ({
    name: nemesis,
    options: optionsOfTarget(target),
  }));
  const stored = { seed: spec.seed, systemOptions: spec.system.options, nemeses: [...spec.nemeses, ...planned] };
  const lacking = unconfirmedValues(stored, [{ ...values, nemeses: code.nemeses ?? [] }], code);
  // The modules have been loaded, and may have set variables themselves, as dotenv does.
  const variables = unconfirmedVariables(code.environment ?? {});
  const settings = [...variables, ...argsOf(runOptions, lacking)].map(shellQuote).join(' ');
  if (settings === '') {
    return;
  }

  const shown = redactSpec(spec, code.system.definition).system.options;
  const given = Object.entries(values.systemOptions ?? {}).filter(([name]) => shown[name] !== redacted);
  const command = commandOf({
    systemOptions: { ...Object.fromEntries(given), ...lacking.systemOptions },
    ...(lacking.nemeses && { nemeses: [...(values.nemeses ?? []), ...lacking.nemeses] }),
  });
  const setup = variables.length > 0 ? `run \`export ${variables.map(shellQuote).join(' ')}\`, and then ` : '';
  const action = hasInlineCode(spec)
    ? 'give the same to this call.'
    : `${setup}run \`${command.map(shellQuote).join(' ')}\`.`;
  throw new UsageError('bad-option', `the run would pass text to your modules that you did not give: ${settings}`, {
    remedy: `If you trust it, ${action}`,
  });
}

/** Throws a UsageError for a name that no flag sets, unless the modules have it too. */
function requireKnownNames(spec: RunSpec, code: LoadedCode): void {
  const { definition } = code.system;
  const { guarantees = [], optionalGuarantees = [] } = workloadOf(spec, definitionsOf(code));
  const existing = spec.backend === 'sim' ? null : existingNodesOf(definition);
  const lists = [
    ['node', spec.nodes, existing?.names ?? nodeNames(spec.nodes.length)],
    ['node', spec.plannedOperations?.map(({ node }) => node) ?? [], nodeNames(maxNodes)],
    ['dependency', spec.system.dependencies, [...dependenciesOf(definition).keys()]],
    ['guarantee', [spec.system.guarantee ?? []].flat(), guarantees],
    ['guarantee', spec.system.optionalGuarantees ?? [], optionalGuarantees],
  ] as const;
  for (const [noun, stored, known] of lists) {
    const unknown = stored.find((name) => !known.includes(name));
    if (unknown !== undefined) {
      throw unknownNameError('bad-run', `${noun} of the stored run`, unknown, known);
    }
  }
}

/**
 * Returns the stored options of the system, with its secrets from `given` or the environment.
 * Defaults fill the gaps: options that the system has gained since, and secrets that the
 * environment lacks.
 */
function restoreSystemOptions(
  stored: RunSpec,
  system: SystemDefinition,
  given: SystemOptions,
  context: Context,
): SystemOptions {
  const options = Object.fromEntries(
    Object.entries(system.options ?? {}).map(([name, option]) => [name, option.default]),
  );
  const secrets = Object.entries(given).filter(([name]) => stored.system.options[name] === redacted);
  for (const [name, value] of Object.entries({ ...storedOptionsOf(stored), ...Object.fromEntries(secrets) })) {
    // The system may have lost an option since. That matters only if the run had set it.
    if (!Object.hasOwn(options, name) && !stored.system.overridden.includes(name)) {
      continue;
    }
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
