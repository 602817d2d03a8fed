import { existsSync } from 'node:fs';
import { UsageError } from '../base/errors.ts';
import { loadModule } from './load-module.ts';

/** An option's value. A list is equivalent to repeating the option. */
export type Setting = string | number | boolean | readonly string[];

/** Options, keyed by their long names in camel case: `timeLimit` for `--time-limit`. */
export type Settings = Readonly<Record<string, Setting>>;

/** A matrix of options for a night's tests. Each list holds alternative values, and each combination of values is one test. */
export type Matrix = Readonly<Record<string, Setting | readonly (string | number)[]>>;

export interface NightlySettings {
  /** The night's total time budget. */
  readonly budget?: string | number;
  /** The number of runs per test, each with a different seed. Defaults to as many as time allows. */
  readonly seeds?: number;
  readonly tests?: readonly Matrix[];
  readonly [option: string]: Setting | readonly Matrix[] | undefined;
}

/**
 * A project's default options. Top-level settings apply to every command that has the option. Settings nested under a command name apply only to that
 * command. Both are overridden by the command line and by environment variables such as `RAFT_CHAOS_TIME_LIMIT`.
 */
export interface Config {
  readonly nightly?: NightlySettings;
  readonly [optionOrCommand: string]: Setting | Settings | NightlySettings | undefined;
}

/** Defines the settings in `raft-chaos.config.ts`: `export default defineConfig({ ... })`. */
export function defineConfig(config: Config): Config {
  return config;
}

export const usualConfigFiles = ['ts', 'mts', 'js', 'mjs', 'json'].map((ending) => `raft-chaos.config.${ending}`);

/** Loads the given configuration file, or the default one in the current directory. Returns an empty configuration if there is no file. */
export async function loadConfig(path: string | undefined): Promise<Config> {
  const file = path ?? usualConfigFiles.find((name) => existsSync(name));
  if (file === undefined || file === 'none') return {};
  const config = await loadModule('--config', file);
  if (typeof config === 'object' && config !== null && !Array.isArray(config)) return config as Config;
  throw new UsageError('bad-config', `${file} does not export an object`, {
    remedy: 'End it with `export default defineConfig({ ... })`.',
  });
}
