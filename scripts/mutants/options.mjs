import { readdirSync } from 'node:fs';
import { Command, InvalidArgumentError, Option } from 'commander';

const subjects = readdirSync(new URL('./subjects', import.meta.url))
  .filter((file) => file.endsWith('.mjs'))
  .map((file) => file.slice(0, -'.mjs'.length));

/**
 * Returns the options, and the `names` of the mutants to measure. Exits if they are invalid.
 *
 * @returns {{ names: string[], sample: number, size: number, groups: number, subject: string | undefined,
 *   set?: string, firstSeeds: number[] | undefined, cpuS: number | undefined, keepGoing?: boolean,
 *   singleRuns?: boolean, docker?: number, jobs?: number, runsDir?: string }}
 */
export function parseCommandLine() {
  const integers = (text) => text.split(',').map(positiveInteger);
  const command = new Command('npm run mutants --')
    .argument('[names...]', 'only these mistakes, or mutants of the sample')
    .addOption(
      new Option('--subject <name>', 'measure this system instead of the library; the mistake `none` is its control')
        .choices(subjects)
        .conflicts(['set', 'sample', 'size', 'groups', 'keepGoing', 'singleRuns']),
    )
    .addOption(new Option('--set <set>', 'only this set').choices(['hand-written', 'mechanical']))
    .option(
      '--first-seeds <list>',
      'one swarm, or run in Docker, starts at each (default: 1,100001,200001; for a subject 1, or 1,2 in Docker)',
      integers,
    )
    .option(
      '--cpu-s <n>',
      'CPU seconds per mutant and swarm (default: 60; the hand-written set gets 14 million events instead)',
      positiveInteger,
    )
    .option('--sample <seed>', 'selects the mechanical mutants', positiveInteger, 1)
    .option('--size <n>', 'the size of the sample', positiveInteger, 100)
    .option('--groups <n>', 'shared runs per seed: fewer cost less, and mask more', positiveInteger, 3)
    .option('--keep-going', 'continue after a find, and print finds per CPU second')
    .option('--single-runs', 'give each mechanical mutant that is found one simulated `run --nemesis partition`')
    .option('--docker <n>', 'repeat this many of the single runs in Docker', positiveInteger)
    .option(
      '--jobs <n>',
      "how many of a subject's mistakes, or single runs, are measured at a time (default: 1)",
      positiveInteger,
    )
    .option('--runs-dir <folder>', "keep a subject's runs, or the single runs, in a new subfolder of this one")
    .parse();

  const { subject, set, singleRuns, docker, jobs, runsDir } = command.opts();
  if (singleRuns && set !== 'mechanical') {
    command.error('error: --single-runs requires --set mechanical');
  }
  if (docker && !singleRuns) {
    command.error('error: --docker requires --single-runs');
  }
  if ((jobs || runsDir) && !subject && !singleRuns) {
    command.error('error: --jobs and --runs-dir require --subject or --single-runs');
  }
  return { ...command.opts(), names: command.args };
}

function positiveInteger(text) {
  if (!/^[1-9]\d{0,8}$/.test(text)) {
    throw new InvalidArgumentError('Expected an integer from 1 to 999999999.');
  }
  return Number(text);
}
