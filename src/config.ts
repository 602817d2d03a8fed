import type { CheckOptions } from './api/check/options.ts';
import type { ReplayOptions, ShrinkOptions } from './api/options.ts';
import type { NightlyOptions } from './runner/nightly/options.ts';
import type { ChaosOptions } from './runner/options.ts';

/**
 * A project's default options. Those at the top apply to every command that has the option, and
 * those under a command's name only to that command. The command line and environment variables
 * such as `RAFT_CHAOS_TIME_LIMIT` override both.
 */
export interface Config extends Omit<ChaosOptions, 'shrink'>, Pick<NightlyOptions, 'accept' | 'nightlyDir'> {
  readonly run?: ChaosOptions;
  readonly nightly?: NightlyOptions;
  readonly check?: CheckOptions;
  readonly replay?: ReplayOptions;
  /**
   * Either the options of `raft-chaos shrink`, or the value of the `--shrink` option of
   * `raft-chaos run`.
   */
  readonly shrink?: ShrinkOptions | ChaosOptions['shrink'];
}

/** Defines the options in `raft-chaos.config.ts`: `export default defineConfig({ ... })`. */
export function defineConfig(config: Config): Config {
  return config;
}
