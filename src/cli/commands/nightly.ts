import { execFileSync } from 'node:child_process';
import { availableParallelism, totalmem } from 'node:os';
import type { Command } from 'commander';
import { parseDurationMs } from '../../base/duration.ts';
import { UsageError } from '../../base/errors.ts';
import type { Interrupt } from '../../base/interrupt.ts';
import { shellWord, wordsOfCommand } from '../../base/shown-text.ts';
import { counted } from '../../checker/verdict.ts';
import { backendOf, resolveBackend } from '../../controller/backend.ts';
import type { Matrix } from '../../controller/config.ts';
import { expectedMs, makeRuns } from '../../controller/night/make-runs.ts';
import { checkMemory, nameOfTest, readLedger } from '../../controller/night/memory.ts';
import {
  appendBatch,
  createNight,
  finishNight,
  holdNight,
  lastOfEach,
  readNight,
  type StoredNight,
  type StoredPlan,
  timeUsedMs,
  unfinishedNight,
  writeBatches,
} from '../../controller/night/night-folder.ts';
import type { BatchRecord } from '../../controller/night/outcome.ts';
import { NightPlan, type PlannedTest, type Shard } from '../../controller/night/plan.ts';
import type { KnownFailure } from '../../controller/night/record.ts';
import { ownSystem } from '../../controller/own-system.ts';
import { versions } from '../../controller/versions.ts';
import { concludeNight } from '../night-result.ts';
import { plannedTest, testsOf } from '../nightly-tests.ts';
import { integerOption } from '../option-values.ts';
import { addRunOptions, askedSystem, firstSeed, type RunArguments } from '../run-options.ts';
import { exitStatusOf, interruptibly, Terminal } from '../terminal.ts';

interface NightlyArguments extends RunArguments {
  readonly budget: string;
  readonly tests?: string | readonly Matrix[];
  readonly seeds?: string;
  readonly parallel?: string;
  readonly shard: string;
  readonly resume?: boolean;
  readonly ledger: string;
  readonly nightsDir: string;
  readonly json?: boolean;
}

const nightlyHelp = `
Without tests in the project's configuration, a night runs every workload that the system offers under the default faults, and each
fault by itself. A system that can be simulated also runs in swarms. Exit status: 0 all runs kept their promises, 1 a run was invalid, 2 a test could not
be judged or the night was stopped, 254 bad usage, 255 the harness itself failed.`;

export function configure(command: Command, exit: (status: number) => void): void {
  addRunOptions(command)
    .option('--budget <duration>', 'how long the night may take', '30m')
    .option('--tests <json>', 'the combinations to test, as in raft-chaos.config.ts: \'[{"nodes":[3,5]}]\'')
    .option('--seeds <count>', 'how many runs each test gets (default: as many as there is time for)')
    .option('--parallel <count>', 'how many clusters run at the same time (default: as many as the machine carries)')
    .option('--shard <number/count>', 'make only this part of the runs: 2/8; `raft-chaos merge` joins the parts', '1/1')
    .option('--resume', 'go on with the last night if it did not come to its end')
    .option(
      '--ledger <file>',
      'the failures that are not mended yet, which a night tries first',
      'raft-chaos.failures.json',
    )
    .option('--nights-dir <directory>', 'the directory for the folders of nights', 'nights')
    .option('--json', 'print night.json instead of text')
    .addHelpText('after', nightlyHelp)
    .action(async (given: NightlyArguments, command: Command) => exit(await nightlyCommand(given, command)));
}

async function nightlyCommand(given: NightlyArguments, command: Command): Promise<number> {
  const terminal = new Terminal();
  const say = (line: string): void => terminal.say(line);
  const known = readLedger(given.ledger);
  const left = given.resume ? unfinishedNight(given.nightsDir) : null;
  if (left !== null) checkIsMeant(left, command);
  const plan = left?.plan ?? (await planOf(given, command, known, say));
  checkMemory(given.nightsDir, given.ledger);
  const { folder } = left ?? createNight(given.nightsDir, plan);
  const letGo = await holdNight({ folder, plan });
  try {
    // Read the night's folder again now that this process holds it exclusively. Another process may have added results since it was first read.
    const night = readNight(folder);
    writeBatches(night);
    if (left !== null)
      say(`going on with a night that has made ${counted(night.batches.length, 'batch', 'batches')} of runs`);
    else if (given.resume) say('no night was left unfinished, so this is a new one');
    const { batches, interrupted } = await interruptibly(terminal, 'ending the runs under way', (interrupt) =>
      runsOf(terminal, night, given, interrupt),
    );
    const isWhole = !interrupted && night.plan.shard.count === 1;
    const result = concludeNight(terminal, { ...night, batches }, { isWhole, wasStopped: interrupted }, given);
    if (!interrupted) finishNight(night);
    return exitStatusOf(result.valid);
  } finally {
    letGo();
  }
}

/** The options that may differ when an unfinished night is resumed, because they do not affect what the night tests. */
const changeable = ['resume', 'parallel', 'ledger', 'nightsDir', 'json'];

/** Throws a UsageError if the command-line options differ from those of the night being resumed. */
function checkIsMeant({ folder, plan }: StoredNight, command: Command): void {
  for (const option of command.options) {
    const name = option.attributeName();
    if (changeable.includes(name) || command.getOptionValueSource(name) !== 'cli') continue;
    if (JSON.stringify(command.getOptionValue(name)) === JSON.stringify(plan.options[name])) continue;
    throw new UsageError(
      'bad-option',
      `${folder} was begun with another ${option.long}, and goes on as it was planned`,
      {
        remedy: `Leave out ${option.long}, or leave out --resume to begin a new night.`,
      },
    );
  }
}

async function planOf(
  given: NightlyArguments,
  command: Command,
  known: readonly KnownFailure[],
  say: (line: string) => void,
): Promise<StoredPlan> {
  const startedAt = new Date();
  const possible = backendOf((await askedSystem(given.system))?.definition ?? ownSystem);
  // Start the night even if the system needs a Docker engine and none is reachable. The night's page will report the problem.
  const isDocker =
    possible === 'docker' || (given.backend !== 'sim' && (await resolveBackend(possible, say)) === 'docker');
  const shard = shardOf(given.shard);
  const tests = [...(await knownTests(known, isDocker, say)), ...(await testsOf(command, given.tests, isDocker))];
  const budgetMs = parseDurationMs(String(given.budget), '--budget');
  const shortestMs = Math.min(...tests.map(expectedMs));
  if (budgetMs < shortestMs) {
    throw new UsageError('bad-option', `--budget ${given.budget}: not one run fits into this time`, {
      remedy: `The shortest test needs ${Math.ceil(shortestMs / 1000)} s. Give the night more time, or its tests a shorter --time-limit.`,
    });
  }
  return {
    id: startedAt.toISOString().replaceAll(/[-:]/g, ''),
    startedAt: startedAt.toISOString(),
    commit: commitHere(),
    versions: versions(),
    machines: [`${availableParallelism()} cores, ${Math.round(totalmem() / 2 ** 30)} GB`],
    command: ['raft-chaos', ...process.argv.slice(2).map(shellWord)].join(' '),
    // The default seed is today's date, so machines that share one night's runs get the same seed without coordinating.
    seed:
      given.seed === undefined
        ? Number(startedAt.toISOString().slice(0, 10).replaceAll('-', ''))
        : firstSeed(given.seed),
    runsOfTest: given.seeds === undefined ? null : integerOption('--seeds', given.seeds, 1, 1_000_000),
    missingParts: [],
    shard,
    budgetMs,
    tests,
    options: command.opts(),
  };
}

/** Returns a test for each known failure. Each test repeats a failed run from an earlier night once. */
async function knownTests(
  known: readonly KnownFailure[],
  isDocker: boolean,
  say: (line: string) => void,
): Promise<readonly PlannedTest[]> {
  const tests: PlannedTest[] = [];
  for (const failure of known) {
    const { fingerprint, command } = failure;
    try {
      const test = await plannedTest(wordsOfCommand(command).slice(2), isDocker);
      tests.push({ ...test, name: nameOfTest(failure) });
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      say(`warning: the known failure "${fingerprint}" cannot be tried again: ${error.message}`);
    }
  }
  return tests;
}

interface MadeRuns {
  readonly batches: readonly BatchRecord[];
  readonly interrupted: boolean;
}

/** Executes the remaining runs. If a run cannot be stored, waits for the runs in progress and then rejects. */
async function runsOf(
  terminal: Terminal,
  night: StoredNight,
  { parallel }: NightlyArguments,
  interrupt: Interrupt,
): Promise<MadeRuns> {
  const { tests, seed, runsOfTest, shard, budgetMs } = night.plan;
  const plan = new NightPlan(tests, seed, runsOfTest ?? Number.POSITIVE_INFINITY, shard);
  const batches = [...night.batches];
  for (const batch of batches) if (!batch.wasCutShort) plan.ended(batch);
  const deadlineMs = Date.now() + budgetMs - timeUsedMs(batches);
  let failure: unknown = null;
  terminal.say(`${counted(tests.length, 'test')} until ${new Date(deadlineMs).toLocaleTimeString()}: ${night.folder}`);
  await makeRuns({
    plan,
    nightFolder: night.folder,
    deadlineMs,
    parallel: parallel === undefined ? null : integerOption('--parallel', parallel, 1, 1000),
    interrupt,
    ended: (batch) => {
      terminal.say(inWords(batch));
      batches.push(batch);
      try {
        appendBatch(night.folder, batch);
      } catch (thrown) {
        failure ??= thrown;
        interrupt.request();
      }
    },
  });
  if (failure !== null) throw failure;
  return { batches: lastOfEach(batches), interrupted: interrupt.requested };
}

function inWords({ test, valid, invalid, runs, disturbances }: BatchRecord): string {
  const [disturbance] = disturbances;
  const first = runs.find((run) => run.valid === false);
  const counts = `${test}: ${valid} valid, ${invalid} invalid`;
  if (first !== undefined) return `${counts}: ${first.summary}`;
  return disturbance === undefined ? counts : `${counts}; not judged: ${disturbance.sentence}`;
}

function shardOf(text: string): Shard {
  const [, number = 0, count = 0] = /^(\d{1,4})\/(\d{1,4})$/.exec(text)?.map(Number) ?? [];
  if (number >= 1 && number <= count) return { number, count };
  throw new UsageError('bad-option', `--shard ${JSON.stringify(text)} names no part`, {
    remedy: 'Write --shard 1/8 to --shard 8/8, one on each of eight machines.',
  });
}

function commitHere(): string | null {
  try {
    return execFileSync('git', ['rev-parse', 'HEAD'], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim();
  } catch {
    return null;
  }
}
