import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { type Context, loggerOf } from '../../api/progress.ts';
import { exitStatus } from '../../api/status.ts';
import { UsageError } from '../../base/errors.ts';
import { parseOptions, withDefaults } from '../../base/options.ts';
import { Kubectl } from '../../cluster/kubernetes/kubectl.ts';
import { optionsOfSpec } from '../../controller/spec/command.ts';
import { revealOptions, storedOptionsOf } from '../../controller/spec/secret-options.ts';
import { readOriginal } from '../../controller/store/replay.ts';
import { executeBatch } from '../../nightly/batch-process.ts';
import { type BisectResult, bisect } from '../../nightly/bisect.ts';
import { mergeShards, type NightlyResult } from '../../nightly/finalize.ts';
import { readNightly, readNightlyRecord } from '../../nightly/folder.ts';
import { prepareNightlyJob } from '../../nightly/kubernetes/prepare-job.ts';
import { collectJob } from '../../nightly/kubernetes/run-job.ts';
import { runShard } from '../../nightly/kubernetes/run-shard.ts';
import {
  collectOptions,
  dryRunOption,
  type NightlyOptions,
  nightlyOptions,
  nightlyOutputOptions,
  wantsJob,
} from '../../nightly/options.ts';
import { reportFailures } from '../../nightly/report/issues.ts';
import { runNightly } from '../../nightly/run-nightly.ts';
import { callAndPrint } from '../call-api.ts';
import { helpText } from '../help.ts';
import { executeJob } from '../job.ts';
import { parseIntegerOption } from '../option-values.ts';
import { addOptions, type Exit, type WithJsonFlag } from '../options.ts';
import { printNightly } from '../print-results.ts';
import { Terminal } from '../terminal.ts';

const help = `
Without tests in the configuration, this goes through the system's workloads and scenarios, on each backend that can run it.
--json prints nightly.json.

Exit status: 0 all runs were valid, 1 a run was invalid, 2 a test could not run or had no verdict, or the nightly run was stopped,
254 bad usage, 255 the harness failed.`;

const toJson = ({ record }: NightlyResult) => record;

export function configure(command: Command, exit: Exit): void {
  addOptions(command, { ...nightlyOptions, ...dryRunOption })
    .addHelpText('after', helpText(help))
    .action(async (flags: NightlyFlags) => exit(await executeNightly(command, flags)));
  addShardCommands(command, exit);
  addFailureCommands(command, exit);
}

type NightlyFlags = WithJsonFlag<NightlyOptions> & { readonly dryRun?: boolean };

/** Runs the tests on this machine or as a Kubernetes Job. Resolves to the exit status. */
function executeNightly(command: Command, { json, dryRun, ...options }: NightlyFlags): Promise<number> {
  const entries = Object.entries(options);
  const isConfigured = (name: string): boolean => command.getOptionValueSource(name) === 'config';
  const explicit: NightlyOptions = Object.fromEntries(entries.filter(([name]) => !isConfigured(name)));
  const configured: NightlyOptions = Object.fromEntries(entries.filter(([name]) => isConfigured(name)));

  if (wantsJob({ ...options, dryRun })) {
    return executeJob({ json, dryRun }, (context) => prepareNightlyJob(explicit, context, configured));
  }
  return callAndPrint(json, (context) => runNightly(explicit, context, configured), printNightly, toJson);
}

/** Adds the subcommands for a nightly run that is spread over several machines. */
function addShardCommands(command: Command, exit: Exit): void {
  addOptions(command.command('merge'), nightlyOutputOptions)
    .description('merge the shards of a nightly run from several machines')
    .argument('<folders...>', 'the shard folders')
    .action(async (folders: readonly string[], { json, ...options }: WithJsonFlag<NightlyOptions>) => {
      const output = withDefaults(nightlyOutputOptions, parseOptions(nightlyOutputOptions, options));
      const merge = async (context: Context) => mergeShards(folders.map(readNightly), output, context);
      exit(await callAndPrint(json, merge, printNightly, toJson));
    });

  addOptions(command.command('collect'), collectOptions)
    .description('wait for a Kubernetes Job that was made from --dry-run, and merge its shards')
    .argument('<job>', 'the name of the Job, which is not deleted')
    .action(async (name: string, { json, ...options }: WithJsonFlag<NightlyOptions>) => {
      const values = withDefaults(collectOptions, parseOptions(collectOptions, options));
      const kubectl = new Kubectl(values.kubernetes ?? '');
      exit(await callAndPrint(json, (context) => collectJob(kubectl, name, values, context), printNightly, toJson));
    });

  command
    .command('shard', { hidden: true })
    .description('execute one shard, in a pod of a Kubernetes Job')
    .action(async () =>
      exit(await callAndPrint(false, runShard, (_, { lines }) => process.stdout.write(`\n${lines.join('\n')}\n`))),
    );
}

/** Adds the subcommands that follow up on the failures of a nightly run. */
function addFailureCommands(command: Command, exit: Exit): void {
  addOptions(command.command('issues'), {})
    .description('open or update a GitHub issue for each failure of a nightly run')
    .argument('<folder>', 'the folder of the nightly run')
    .addHelpText(
      'after',
      helpText('\nGITHUB_REPOSITORY names the repository (owner/name), and GITHUB_TOKEN allows writing its issues.'),
    )
    .action(openIssues);

  addOptions(command.command('bisect'), {})
    .description('find the commit of the tested system that introduced the failure of a stored run')
    .argument('<folder>', 'the folder of the failed run')
    .requiredOption('--good <commit>', 'a commit without the failure; the nightly report names one')
    .option('--bad <commit>', 'a commit with the failure', 'HEAD')
    .option(
      '--build <command>',
      'command that builds a commit (default: npm install and npm run build, if it has a package.json)',
    )
    .option(
      '--times <count>',
      'number of valid runs required to mark a commit good (default: enough to rule out chance)',
    )
    .action(async (folder: string, options: WithJsonFlag<BisectOptions>) =>
      exit(await callAndPrint(options.json, (context: Context) => bisectRun(folder, options, context), printCommits)),
    );
}

async function openIssues(folder: string, { json }: WithJsonFlag<object>): Promise<void> {
  const terminal = new Terminal();
  const findings = readNightlyRecord(folder);
  const name = requireEnv('GITHUB_REPOSITORY');
  const { GITHUB_API_URL: api = 'https://api.github.com', GITHUB_SERVER_URL: server, GITHUB_RUN_ID: run } = process.env;
  const runUrl = server === undefined || run === undefined ? null : `${server}/${name}/actions/runs/${run}`;
  const issues = await reportFailures(findings, { api, name, token: requireEnv('GITHUB_TOKEN') }, runUrl);

  if (json) {
    return terminal.printJson({ issues });
  }
  for (const { done, issue, fingerprint } of issues) {
    terminal.print(`${done} ${issue}: ${fingerprint}`);
  }
  if (issues.length === 0) {
    terminal.print('no failures to report');
  }
}

function requireEnv(name: string): string {
  const value = process.env[name];
  if (value) {
    return value;
  }
  throw new UsageError('no-repository', `${name} is not set`, {
    remedy: 'Set GITHUB_REPOSITORY to owner/name, and GITHUB_TOKEN to a token that may write its issues.',
  });
}

interface BisectOptions {
  readonly good: string;
  readonly bad: string;
  readonly build?: string;
  readonly times?: string;
}

const defaultBuild = 'npm install --no-audit --no-fund && npm run build --if-present';

async function bisectRun(folder: string, { good, bad, build, times }: BisectOptions, context: Context) {
  const { test, results } = readOriginal(folder);
  if (results.valid !== false) {
    throw new UsageError('not-invalid', `the run in ${folder} has no anomaly`, {
      remedy: 'Pass the folder of an INVALID run.',
    });
  }
  if (test.options.kubernetes !== undefined) {
    throw new UsageError(
      'bad-option',
      `the run in ${folder} was on Kubernetes, where bisect cannot deploy each commit`,
      {
        remedy: 'Reproduce the failure in Docker or in the simulator first.',
      },
    );
  }

  const { interrupt } = context;
  const result = await bisect({
    // Pass all of the system's options explicitly, because a swarm would randomize any that are
    // omitted.
    options: { ...optionsOfSpec(test.options), option: revealOptions(storedOptionsOf(test.options)) },
    kinds: [...new Set(results.anomalies.map(({ kind }) => kind))],
    good,
    bad,
    build: build ?? (existsSync('package.json') ? defaultBuild : ''),
    times: times === undefined ? null : parseIntegerOption('--times', times, 1, 10_000),
    interrupt,
    execute: (options, location) => executeBatch(options, { ...location, interrupt }),
    log: loggerOf(context),
  });
  return { status: exitStatus.valid, ...result };
}

function printCommits(terminal: Terminal, { commits, subject }: BisectResult): void {
  if (commits.length <= 1) {
    terminal.print(`first bad commit: ${commits[0]} ${subject}`);
  } else {
    terminal.print(`the first bad commit is one of these, some of which could not be tested: ${commits.join(' ')}`);
  }
}
