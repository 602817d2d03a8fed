// The `nightly` command and its subcommands. A failure is *accepted* if the user has listed it as
// known.

import { basename, dirname, resolve } from 'node:path';
import type { Command } from 'commander';
import { UsageError } from '../../base/errors.ts';
import { parseOptions, withDefaults } from '../../base/options.ts';
import { realClock } from '../../base/real/clock.ts';
import { Kubectl } from '../../cluster/kubernetes/kubectl.ts';
import { keyOf } from '../../runner/many/failures.ts';
import { readSummary } from '../../runner/nightly/folder.ts';
import { reportFailures } from '../../runner/nightly/issues.ts';
import { prepareNightlyJob } from '../../runner/nightly/kubernetes/prepare-job.ts';
import { collectJob } from '../../runner/nightly/kubernetes/run-job.ts';
import { runShard } from '../../runner/nightly/kubernetes/run-shard.ts';
import { restoreFailures } from '../../runner/nightly/ledger.ts';
import { mergeFolders } from '../../runner/nightly/merge.ts';
import {
  collectOptions,
  dryRunOption,
  type NightlyOptions,
  nightlyOptions,
  nightlyOutputOptions,
  wantsJob,
} from '../../runner/nightly/options.ts';
import { runNightly } from '../../runner/nightly/run-nightly.ts';
import { exitStatusOf } from '../../runner/status.ts';
import { callAndPrint } from '../call-api.ts';
import { helpText } from '../help.ts';
import { executeJob } from '../job.ts';
import { addOptions, type Exit, type WithJsonFlag } from '../options.ts';
import { jsonOfMany, printNightly } from '../print-results.ts';
import { Terminal } from '../terminal.ts';

const help = `
The options of a run apply to all tests, and the scenarios vary those that you omit. The defaults of --backend and --workload are
for a nightly run without --tests.

Exit status: 0 all runs were valid or accepted, 1 a failure is new, ongoing or regressed, 2 a test could not run or had no verdict, or the nightly run was stopped,
254 bad usage, 255 the harness failed.`;

export function configure(command: Command, exit: Exit): void {
  addOptions(command, { ...nightlyOptions, ...dryRunOption })
    .addHelpText('after', helpText(help))
    .action(async (flags: NightlyFlags) => exit(await executeNightly(command, flags)));
  addShardCommands(command, exit);
  addIssuesCommand(command, exit);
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
  return callAndPrint(json, (context) => runNightly(explicit, context, configured), printNightly, jsonOfMany);
}

/** Adds the subcommands for a nightly run that is spread over several machines. */
function addShardCommands(command: Command, exit: Exit): void {
  addOptions(command.command('merge'), nightlyOutputOptions)
    .description('merge the shards from several machines')
    .argument('<folders...>', 'the shard folders')
    .action(async (folders: readonly string[], { json, ...options }: WithJsonFlag<NightlyOptions>) => {
      const output = withDefaults(nightlyOutputOptions, parseOptions(nightlyOutputOptions, options));
      const merge = async () => mergeFolders(folders, output);
      exit(await callAndPrint(json, merge, printNightly, jsonOfMany));
    });

  addOptions(command.command('collect'), collectOptions)
    .summary('collect the results of a Kubernetes Job')
    .description('wait for a Kubernetes Job that was created from the manifest of --dry-run, and merge its shards')
    .argument('<job>', 'the name of the Job, which is not deleted')
    .action(async (name: string, { json, ...options }: WithJsonFlag<NightlyOptions>) => {
      const values = withDefaults(collectOptions, parseOptions(collectOptions, options));
      const kubectl = new Kubectl(values.kubernetes ?? '');
      exit(await callAndPrint(json, (context) => collectJob(kubectl, name, values, context), printNightly, jsonOfMany));
    });

  command
    .command('shard', { hidden: true })
    .description('execute one shard, in a pod of a Kubernetes Job')
    .action(async () =>
      exit(await callAndPrint(false, runShard, (_, { lines }) => process.stdout.write(`\n${lines.join('\n')}\n`))),
    );
}

function addIssuesCommand(command: Command, exit: Exit): void {
  addOptions(command.command('issues'), {})
    .summary('report failures as GitHub issues')
    .description('open, update and close the GitHub issues for the failures of a nightly run')
    .argument('<folder>', 'the folder of the nightly run')
    .addHelpText(
      'after',
      helpText(
        '\nGITHUB_REPOSITORY names the repository (owner/name), and GITHUB_TOKEN allows writing its issues.\nThe exit status is 1 if an open issue has a failure that is not accepted and was missing from the ledger.',
      ),
    )
    .action(async (folder: string, flags: WithJsonFlag<object>) => exit(await syncIssues(folder, flags)));
}

/**
 * Updates the GitHub issues from a nightly run's failures. Each issue holds a copy of its ledger
 * entries, so unfixed failures that the ledger has `lost` are restored from their issues. Resolves
 * to the exit status, which is 1 if a restored failure is not accepted.
 */
async function syncIssues(folder: string, { json }: WithJsonFlag<object>): Promise<number> {
  const terminal = new Terminal();
  const nightlyRecord = readSummary(folder);
  const name = requireEnv('GITHUB_REPOSITORY');
  const { GITHUB_API_URL: api = 'https://api.github.com', GITHUB_SERVER_URL: server, GITHUB_RUN_ID: run } = process.env;
  const runUrl = server === undefined || run === undefined ? null : `${server}/${name}/actions/runs/${run}`;
  const nightlyDir = dirname(resolve(folder));
  const repository = { api, name, token: requireEnv('GITHUB_TOKEN'), clock: realClock() };
  const origin = { ledger: basename(nightlyDir), runUrl };
  const { issues, lost, hasUnaccepted } = await reportFailures(nightlyRecord, repository, origin);
  if (lost.length > 0) {
    restoreFailures(nightlyDir, lost);
  }

  const lines = [
    ...issues.map(({ done, issue, signatures }) => `${done} ${issue}: ${signatures.join('; ')}`),
    ...lost.map((entry) => `restored to the ledger from its issue, for the next nightly run: ${keyOf(entry)}`),
  ];
  if (json) {
    terminal.printJson({ issues, restored: lost.map(keyOf) });
  } else {
    for (const line of lines.length > 0 ? lines : ['no failures to report']) {
      terminal.print(line);
    }
  }
  return exitStatusOf(!hasUnaccepted);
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
