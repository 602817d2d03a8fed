import { checkOptions } from '../api/check/options.ts';
import { replayOptions, shrinkOptions } from '../api/options.ts';
import { optionNames } from '../base/options.ts';
import { nightlyOptions, nightlyOutputOptions } from '../runner/nightly/options.ts';
import { runCommandOptions } from '../runner/options.ts';

/** The option names allowed at the top level of the configuration file. */
export const configNames = optionNames({ ...runCommandOptions, ...nightlyOutputOptions });

/** The option names allowed under the name of each command. */
export const configSections: Readonly<Record<string, readonly string[]>> = {
  run: optionNames(runCommandOptions),
  nightly: optionNames(nightlyOptions),
  check: optionNames(checkOptions),
  replay: optionNames(replayOptions),
  shrink: optionNames(shrinkOptions),
};
