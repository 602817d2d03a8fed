import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { UsageError } from '../../base/errors.ts';
import { configFiles, envNameOf, formatOptions, optionNames, type ValuesOf } from '../../base/options.ts';
import { type Fields, isRecord } from '../../base/value-checks.ts';
import { fallbacks } from '../scenarios/table.ts';
import { commandOf, valuesOfSpec } from './command.ts';
import { builtInSystems, type Definitions, systemOf, workloadOf } from './definitions.ts';
import { resolveSpec } from './resolve.ts';
import { runOptions } from './run-options.ts';
import type { RunSpec } from './run-spec.ts';
import { redactSpec } from './secret-options.ts';

type Values = ValuesOf<typeof runOptions>;

/**
 * The command that repeats a run, without the options that equal their defaults. `configured` has
 * the options that the current folder's configuration file gives to `run`. If it is omitted, or if
 * those options might change the run, the command gets a flag to ignore that file.
 */
export function shortCommandOf(spec: RunSpec, definitions: Definitions, configured?: Fields): string {
  let values = valuesOfSpec(spec);
  // Defaults depend on other options, on the scenario and on the system. So to learn whether an
  // option can be omitted, build a `RunSpec` without it, and compare that with the original.
  const tryValues = (fewer: Values): void => {
    if (resolvesTo(spec, fewer, definitions)) {
      values = fewer;
    }
  };

  // Try omitting the nemeses first, because a scenario applies only if no nemeses are named. Its
  // defaults may then make further options unnecessary.
  for (const [key, { name }] of [['nemeses', runOptions.nemeses] as const, ...Object.entries(runOptions)]) {
    // A flag must stay if an environment variable would take its place.
    if (!process.env[envNameOf(name)]) {
      tryValues(omit(values, key));
    }
  }

  // These options consist of `name=value` pairs. Try omitting each pair separately.
  for (const key of ['systemOptions', 'latencyUs'] as const) {
    if (process.env[envNameOf(runOptions[key].name)]) {
      continue;
    }
    for (const name of Object.keys(values[key] ?? {})) {
      tryValues({ ...values, [key]: omit(values[key] ?? {}, name) });
    }
  }

  const hasConfig = Boolean(process.env[envNameOf('config')]) || configFiles.some((file) => existsSync(file));
  const ignoresConfig = hasConfig && (configured === undefined || changesRun(configured, spec, values));
  // Hide the values of system options that are secrets.
  const { options } = redactSpec(spec, systemOf(spec, definitions)).system;
  const shown = Object.keys(values.systemOptions ?? {}).map((name) => [name, options[name]]);
  const shownValues = shown.length === 0 ? values : { ...values, systemOptions: Object.fromEntries(shown) };
  return commandOf(spec, shownValues, { ignoresConfig });
}

function omit<Value extends object>(value: Value, key: string): Partial<Value> {
  return Object.fromEntries(Object.entries(value).filter(([name]) => name !== key)) as Partial<Value>;
}

/** Whether a command with only these options would have the same spec. */
function resolvesTo(spec: RunSpec, { system, workload, ...values }: Values, definitions: Definitions): boolean {
  // The default backend depends on the machine, and the default seed is random, so both must stay.
  if (values.backend === undefined || values.seed === undefined) {
    return false;
  }
  try {
    const request = {
      ...values,
      backend: spec.backend,
      system:
        system === undefined
          ? { module: null, definition: builtInSystems[0] }
          : { module: spec.system.module, definition: systemOf(spec, definitions) },
      workload: workload && { ...spec.workload, definition: workloadOf(spec, definitions) },
      userNemeses: definitions.userNemeses,
    };
    // The command may leave the choice of faults to the scenario only if that is the one named
    // `standard` (`fallbacks.single.name`). Otherwise it must list the nemeses. It must also list
    // them if this machine could not inject some of the scenario's faults, since another machine
    // would inject those too. Listing the nemeses gives a spec without these two fields.
    const { scenario, unavailableFaults, ...spelledOut } = spec;
    const isSpelledOut = scenario !== fallbacks.single.name || (unavailableFaults && spec.nemeses.length > 0);
    const resolved = resolveSpec(request, spec.seed, isSpelledOut ? [] : unavailableFaults);
    return isDeepStrictEqual(resolved, isSpelledOut ? spelledOut : spec);
  } catch (error) {
    if (error instanceof UsageError) {
      return false;
    }
    throw error;
  }
}

/** Whether the configuration file may make the command run something other than `spec`. */
function changesRun(configured: Fields, spec: RunSpec, values: Values): boolean {
  const given: Fields = formatOptions(runOptions, values);
  const resolved: Fields = formatOptions(runOptions, valuesOfSpec(spec));
  return Object.entries(configured).some(([name, value]) => {
    if (value === undefined) {
      return false;
    }
    // `seeds` asks for several runs. It is harmless only if it is 1 and the run is simulated.
    if (name === 'seeds') {
      return Number(value) !== 1 || spec.backend === 'docker';
    }
    // `keep` leaves the containers in place after a run, which a simulation cannot do.
    if (name === 'keep') {
      return value !== false && spec.backend === 'sim';
    }
    // `option` holds the system's options. They are merged with those of the command line, so each
    // one that the command does not set takes effect.
    if (name === 'option' && isRecord(value)) {
      return Object.keys(value).some((key) => !values.systemOptions?.[key]);
    }
    if (given[name] !== undefined || !optionNames(runOptions).includes(name)) {
      return false;
    }

    // Naming the nemeses turns the scenario off, even if they are the scenario's own.
    const dropsScenario = name === 'nemesis' && spec.scenario !== undefined;
    return dropsScenario || isRecord(value) || String(value) !== resolved[name];
  });
}
