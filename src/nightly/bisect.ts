// Finds the commit that introduced a failure, with `git bisect` in a temporary worktree.
//
// A failure may occur in only some runs, so one valid run does not clear a commit. The failure's
// rate is first measured at the bad commit. Every other commit then needs so many valid runs that a
// failure at that rate is unlikely to be missed. Commits that cannot be built or run are skipped.

import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { promisify } from 'node:util';
import { asChaosError, ChaosError, UsageError } from '../base/errors.ts';
import type { Interrupt } from '../base/interrupt.ts';
import { interruptedError } from '../controller/harness-failure.ts';
import type { RunOptions } from '../controller/spec/run-options.ts';
import { wilsonInterval } from '../controller/store/replay.ts';
import { type BatchOptions, type BatchResult, summarizeBatch } from './batch-record.ts';
import { cleanRunsNeeded } from './failure-groups.ts';

export interface BisectRequest {
  /** The options of the run that failed. */
  readonly options: RunOptions;
  /** The kinds of anomalies that count as the failure. */
  readonly kinds: readonly string[];
  /** A commit without the failure. */
  readonly good: string;
  /** A commit with the failure. */
  readonly bad: string;
  /** The shell command that builds a commit. Empty if there is nothing to build. */
  readonly build: string;
  /**
   * The number of valid runs required to mark a commit as good. Null to derive it from the failure
   * rate.
   */
  readonly times: number | null;
  readonly interrupt: Interrupt;
  /**
   * Executes runs in another process. `distFolder` is the folder of another build of raft-chaos to
   * use.
   */
  readonly execute: (options: BatchOptions, location: { cwd: string; distFolder?: string }) => Promise<BatchResult>;
  readonly log: (line: string) => void;
}

export interface BisectResult {
  /**
   * The first commit with the failure. If commits just before it could not be tested, this lists
   * every candidate.
   */
  readonly commits: readonly string[];
  /** The subject line of the first of these commits. */
  readonly subject: string;
}

/** The number of runs that measure the failure's rate at the bad commit. */
const rateSampleSize = 20;
const maxRunsPerCommit = 500;

/** Rejects with a ChaosError if the bad commit does not fail, or the good one does. */
export async function bisect(request: BisectRequest): Promise<BisectResult> {
  const root = await git(process.cwd(), 'rev-parse', '--show-toplevel');
  const worktree = realpathSync(mkdtempSync(join(tmpdir(), 'raft-chaos-bisect-')));

  // Resolve commit names in the user's worktree, because `HEAD` refers to a different commit in the
  // temporary one.
  const resolveCommit = (name: string): Promise<string> => git(root, 'rev-parse', '--verify', `${name}^{commit}`);
  const good = await resolveCommit(request.good);
  const bad = await resolveCommit(request.bad);

  await git(root, 'worktree', 'add', '--detach', '--force', worktree, bad);
  try {
    return await new Bisection({ ...request, good, bad }, root, worktree).find();
  } finally {
    await git(root, 'worktree', 'remove', '--force', worktree).catch(() =>
      rmSync(worktree, { recursive: true, force: true }),
    );
    await git(root, 'worktree', 'prune');
  }
}

/** How often a commit is tested. */
interface Sampling {
  readonly runs: number;
  readonly stopsAtFailure: boolean;
}

interface CommitResult {
  readonly failed: number;
  readonly checked: number;
  /** Why the commit could not be tested, or null if it was tested. */
  readonly skipReason: string | null;
}

class Bisection {
  readonly #request: BisectRequest;
  readonly #root: string;
  readonly #worktree: string;

  constructor(request: BisectRequest, root: string, worktree: string) {
    this.#request = request;
    this.#root = root;
    this.#worktree = worktree;
  }

  async find(): Promise<BisectResult> {
    const { good, bad } = this.#request;
    const sampling = { runs: await this.#measureRunsNeeded(), stopsAtFailure: true };
    await this.#verifyGoodCommit(sampling);

    // Git checks out the next commit to test, until its output names the culprit.
    let culprits = parseCulprits(await git(this.#worktree, 'bisect', 'start', bad, good));
    while (culprits === null) {
      const commit = await git(this.#worktree, 'rev-parse', 'HEAD');
      const result = await this.#testCommit(commit, sampling);
      culprits = parseCulprits(await git(this.#worktree, 'bisect', bisectTerm(result)));
    }

    const subject = await git(this.#worktree, 'log', '-1', '--format=%s', culprits[0]!);
    return { commits: culprits, subject };
  }

  /** Tests the bad commit, and returns the number of valid runs that clear another one. */
  async #measureRunsNeeded(): Promise<number> {
    const { bad, times } = this.#request;
    const sampling = { runs: times ?? rateSampleSize, stopsAtFailure: false };
    const { failed, checked, skipReason } = await this.#testCommit(bad, sampling);
    if (failed === 0) {
      const reason = skipReason ?? `${checked} runs passed`;
      throw new ChaosError('not-reproduced', `the failure does not reproduce at ${bad}: ${reason}`, {
        remedy: 'Pass a failing commit to --bad, or increase --times.',
      });
    }
    return times ?? Math.min(maxRunsPerCommit, cleanRunsNeeded(wilsonInterval(failed, checked)));
  }

  async #verifyGoodCommit(sampling: Sampling): Promise<void> {
    const { good } = this.#request;
    const result = await this.#testCommit(good, sampling);
    if (bisectTerm(result) !== 'good') {
      throw new UsageError('bad-option', `${good} is not a good commit: ${result.skipReason ?? 'it also fails'}`, {
        remedy: 'Pass an older commit to --good.',
      });
    }
  }

  /** Checks out a commit, builds it, and runs the test. */
  async #testCommit(commit: string, sampling: Sampling): Promise<CommitResult> {
    const { interrupt, log } = this.#request;
    await git(this.#worktree, 'checkout', '--quiet', '--force', '--detach', commit);
    const title = await git(this.#worktree, 'log', '-1', '--format=%h %s');

    const skipReason = await this.#build();
    const result = skipReason === null ? await this.#runTests(sampling) : { failed: 0, checked: 0, skipReason };
    if (interrupt.requested) {
      throw interruptedError('before the commit was found');
    }

    const outcome = result.skipReason ?? `${result.failed} of ${result.checked} runs failed`;
    log(`${title}: ${outcome}`);
    return result;
  }

  /**
   * Resolves to null if the build succeeds, and otherwise to the reason for skipping the commit.
   */
  async #build(): Promise<string | null> {
    if (this.#request.build === '') {
      return null;
    }
    try {
      await promisify(execFile)('sh', ['-c', this.#request.build], { cwd: this.#worktree, maxBuffer: 1 << 28 });
      return null;
    } catch (thrown) {
      const lastLine = asChaosError(thrown, 'sh').message.trim().split('\n').at(-1);
      return `skipped, the build failed: ${lastLine}`;
    }
  }

  async #runTests({ runs: count, stopsAtFailure }: Sampling): Promise<CommitResult> {
    const options = this.#runOptions();
    // The number of runs per process. Simulated runs all share one process. Docker runs execute one
    // at a time, so that testing can stop at the first failure.
    const batchSize = options.backend === 'sim' ? count : 1;
    const runsDir = `${this.#worktree}/.runs`;
    const cwd = join(this.#worktree, relative(this.#root, process.cwd()));

    let failed = 0;
    let checked = 0;
    for (let done = 0; done < count && !this.#request.interrupt.requested; done += batchSize) {
      const batchOptions = { ...options, seed: Number(options.seed) + done, seeds: batchSize, runsDir };
      const batchResult = await this.#request.execute(batchOptions, { cwd, ...this.#distFolder() });
      // Only the counts and the anomalies are used, so the test needs no name.
      const outcome = summarizeBatch(batchResult, { name: '', workload: null }, this.#worktree);
      const matching = outcome.runs.filter(({ anomalies }) =>
        anomalies.some(({ kind }) => this.#request.kinds.includes(kind)),
      );
      failed += matching.length;
      checked += outcome.valid + outcome.invalid;

      const [reason] = outcome.inconclusive;
      if (failed === 0 && outcome.valid === 0 && reason !== undefined) {
        return { failed, checked, skipReason: `skipped: ${reason.sentence}` };
      }
      if (failed > 0 && stopsAtFailure) {
        break;
      }
    }
    return { failed, checked, skipReason: null };
  }

  /**
   * Returns the original options, with paths inside the repository rewritten to point into the
   * temporary worktree.
   */
  #runOptions(): RunOptions {
    const entries = Object.entries(this.#request.options).map(([name, value]) => {
      const isInside = typeof value === 'string' && value.startsWith(`${this.#root}/`);
      return [name, isInside ? join(this.#worktree, relative(this.#root, value)) : value];
    });
    return Object.fromEntries(entries);
  }

  /**
   * Picks the build of raft-chaos that tests a commit. This is normally the one that is running
   * now. If the repository being bisected is raft-chaos itself, it is the commit's own build.
   */
  #distFolder(): { readonly distFolder?: string } {
    const path = join(this.#worktree, 'package.json');
    const packageName = existsSync(path)
      ? (JSON.parse(readFileSync(path, 'utf8')) as { name?: string }).name
      : undefined;
    return packageName === 'raft-chaos' ? { distFolder: join(this.#worktree, 'dist') } : {};
  }
}

function bisectTerm({ failed, skipReason }: CommitResult): 'bad' | 'good' | 'skip' {
  if (failed > 0) {
    return 'bad';
  }
  return skipReason === null ? 'good' : 'skip';
}

/** Returns the commits that the output of `git bisect` blames, or null if the search continues. */
function parseCulprits(output: string): readonly string[] | null {
  const [firstBad] = /^[0-9a-f]{40}(?= is the first bad commit)/m.exec(output) ?? [];
  if (firstBad !== undefined) {
    return [firstBad];
  }
  // "There are only 'skip'ped commits left to test" is followed by one candidate on each line.
  return output.includes('only') ? output.match(/^[0-9a-f]{40}$/gm) : null;
}

/**
 * Runs git and returns its output. `git bisect` may exit with a non-zero status even when it has
 * found the commit.
 */
async function git(directory: string, ...args: readonly string[]): Promise<string> {
  try {
    return (await promisify(execFile)('git', args, { cwd: directory })).stdout.trim();
  } catch (thrown) {
    const { stdout = '', stderr = '' } = thrown as { stdout?: string; stderr?: string };
    if (args[0] === 'bisect' && stdout.includes('first bad commit')) {
      return stdout.trim();
    }
    const message = stderr.trim().split('\n').at(-1) || asChaosError(thrown, 'git').message;
    throw new UsageError('git-failed', `git ${args.join(' ')}: ${message}`, {
      remedy: 'Run the command in the repository of the system under test, and check that the commits exist.',
    });
  }
}
