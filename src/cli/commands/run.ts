import type { Command } from 'commander';
import { type ChaosOptions, runsDirOption } from '../../api/options.ts';
import { executeRuns } from '../../api/run.ts';
import { runOptions } from '../../controller/spec/run-options.ts';
import { dryRunOption, swarmJobOptions, wantsJob } from '../../nightly/options.ts';
import { callAndPrint } from '../call-api.ts';
import { folderOptions } from '../config.ts';
import { helpText } from '../help.ts';
import { parseIntegerOption } from '../option-values.ts';
import { addOptions, type Exit, type WithJsonFlag } from '../options.ts';
import { printRuns } from '../print-results.ts';

const help = `
With --backend sim and --seeds above 1, the runs are a swarm. They use all cores, and each seed randomizes the options that you
omit: nodes, workload, nemeses, rate, timeouts, latencies. Only runs that are not valid are stored.`;

/**
 * A *crash point* is the moment just before a *disk call*: a write, sync, rename or removal of a
 * file. After client writes are acknowledged, the harness counts the disk calls of the first node
 * in the fault's list. The first power cut comes before call 1, the second before call 2, and so
 * on.
 */
const crashPointsHelp = `
A disk call is a write, sync, rename or removal of a file. Once all nodes have acknowledged a client's write, they lose
power just before the next disk call of the first node in the fault's list, and restart. The second power cut comes
before that node's second disk call, and so on. No acknowledged write may be lost. The workloads set, append and
broadcast detect that best, and --nodes 1 keeps replicas from masking a loss.`;

/**
 * The default time limit per crash point, in seconds. It can be generous, because the run ends as
 * soon as the last crash point is tested.
 */
const secondsPerPoint = 30;

export function configure(command: Command, exit: Exit): void {
  addOptions(command, { ...swarmJobOptions, ...dryRunOption })
    .addHelpText('after', helpText(help))
    .action(async ({ dryRun, ...options }: WithJsonFlag<ChaosOptions> & { dryRun?: boolean }) => {
      // Options such as `--shards` ask for the swarm to run as a Kubernetes Job.
      if (wantsJob({ ...options, dryRun })) {
        const { json, ...swarm } = options;
        const { prepareSwarmJob } = await import('../../nightly/kubernetes/prepare-job.ts');
        const { executeJob } = await import('../job.ts');
        return exit(await executeJob({ json, dryRun }, (context) => prepareSwarmJob(swarm, context)));
      }

      // From the configuration or the environment, `shrink` applies only to swarms, and `parallel`
      // only to series.
      const applies = (name: string, otherBackend: string): boolean =>
        command.getOptionValueSource(name) === 'cli' ||
        (Number(options.seeds ?? 1) > 1 && options.backend !== otherBackend);
      const shrink = applies('shrink', 'docker') ? options.shrink : undefined;
      const parallel = applies('parallel', 'sim') ? options.parallel : undefined;
      exit(await runAndPrint(command, { ...options, shrink, parallel }));
    });
  addCrashPointsCommand(command, exit);
}

/** Adds `run crash-points`, a run whose only faults are power cuts, one at each crash point. */
function addCrashPointsCommand(command: Command, exit: Exit): void {
  const { nemeses: _nemeses, episodes: _episodes, timeLimitMs, ...commonOptions } = runOptions;
  const timeLimit = {
    ...timeLimitMs,
    description: 'how long clients and power cuts may run',
    defaultDescription: `${secondsPerPoint} s for each crash point`,
  };

  const crashPoints = command.command('crash-points');
  addOptions(crashPoints, { ...commonOptions, timeLimit, ...runsDirOption })
    .description('cut the power before each write and sync in turn, and check that no acknowledged write is lost')
    .option('--points <count>', 'number of crash points to test, one per disk call', '30')
    .addHelpText('after', helpText(crashPointsHelp))
    .action(async ({ points, ...options }: WithJsonFlag<ChaosOptions> & { points: string }) => {
      const times = parseIntegerOption('--points', points, 1, 10_000);
      const nemesis = { nemesis: 'power', target: 'all', call: 1, every: 'write', for: '10ms', times };

      // A time limit from the configuration or the environment does not apply to crash points.
      const hasLimit = crashPoints.getOptionValueSource('timeLimit') === 'cli';
      const limit = hasLimit ? options.timeLimit : times * secondsPerPoint;
      exit(await runAndPrint(crashPoints, { ...options, nemesis, timeLimit: limit }));
    });
}

/** Resolves to the exit status. */
function runAndPrint(
  command: Command,
  { json, backend = 'auto', ...options }: WithJsonFlag<ChaosOptions>,
): Promise<number> {
  // These options came from the configuration file in the current folder. They are needed to
  // print a command that repeats the run in this folder.
  const configured = folderOptions.get(command);
  return callAndPrint(json, (context) => executeRuns({ backend, ...options }, context, { configured }), printRuns);
}
