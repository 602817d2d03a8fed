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
  readonly kinds: readonly string[];
  /** A commit without the failure. */
  readonly good: string;
  /** A commit with the failure. */
  readonly bad: string;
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

const rateSampleSize = 20;
const maxRuns = 500;

/**
 * Uses `git bisect` in a separate worktree to find the commit that introduced a failure. Each
 * commit gets enough runs that even a rare failure is unlikely to be missed. Commits that cannot be
 * built or run are skipped.
 */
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
    const { good, bad, times } = this.#request;
    const badResult = await this.#testCommit(bad, times ?? rateSampleSize, true);
    if (badResult.failed === 0) {
      const match = badResult.skipReason ?? `${badResult.checked} runs passed`;
      throw new ChaosError('not-reproduced', `the failure does not reproduce at ${bad}: ${match}`, {
        remedy: 'Pass a failing commit to --bad, or increase --times.',
      });
    }
    const runs = times ?? Math.min(maxRuns, cleanRunsNeeded(wilsonInterval(badResult.failed, badResult.checked)));
    const goodResult = await this.#testCommit(good, runs, false);
    if (goodResult.failed > 0 || goodResult.skipReason !== null) {
      throw new UsageError('bad-option', `${good} is not a good commit: ${goodResult.skipReason ?? 'it also fails'}`, {
        remedy: 'Pass an older commit to --good.',
      });
    }
    let output = await git(this.#worktree, 'bisect', 'start', bad, good);
    for (;;) {
      const [match] = /^[0-9a-f]{40}(?= is the first bad commit)/m.exec(output) ?? [];
      if (match !== undefined) {
        return this.#result([match]);
      }
      const candidates = output.match(/^[0-9a-f]{40}$/gm);
      if (output.includes('only') && candidates !== null) {
        return this.#result(candidates);
      }
      const commit = await git(this.#worktree, 'rev-parse', 'HEAD');
      const { failed, skipReason } = await this.#testCommit(commit, runs, false);
      output = await git(this.#worktree, 'bisect', failed > 0 ? 'bad' : skipReason === null ? 'good' : 'skip');
    }
  }

  /**
   * Builds a commit and runs the test up to `count` times. Stops at the first failure unless
   * `measureRate` is set.
   */
  async #testCommit(commit: string, count: number, measureRate: boolean): Promise<CommitResult> {
    const { interrupt, log } = this.#request;
    await git(this.#worktree, 'checkout', '--quiet', '--force', '--detach', commit);
    const title = await git(this.#worktree, 'log', '-1', '--format=%h %s');
    const skipReason = await this.#build();
    const result =
      skipReason === null ? await this.#runTests(count, measureRate) : { failed: 0, checked: 0, skipReason };
    if (interrupt.requested) {
      throw interruptedError('before the commit was found');
    }
    const { failed, checked } = result;
    log(
      `${title}: ${result.skipReason === null || failed > 0 ? `${failed} of ${checked} runs failed` : result.skipReason}`,
    );
    return result;
  }

  async #build(): Promise<string | null> {
    if (this.#request.build === '') {
      return null;
    }
    try {
      await promisify(execFile)('sh', ['-c', this.#request.build], { cwd: this.#worktree, maxBuffer: 1 << 28 });
      return null;
    } catch (thrown) {
      return `skipped, the build failed: ${asChaosError(thrown, 'sh').message.trim().split('\n').at(-1)}`;
    }
  }

  async #runTests(count: number, measureRate: boolean): Promise<CommitResult> {
    const options = this.#runOptions();
    // The number of runs per process. Simulated runs all share one process. Docker runs execute one
    // at a time, so that testing can stop at the first failure.
    const batchSize = options.backend === 'sim' ? count : 1;
    let failed = 0;
    let checked = 0;
    for (let done = 0; done < count && !this.#request.interrupt.requested; done += batchSize) {
      const batchResult = await this.#request.execute(
        { ...options, seed: Number(options.seed) + done, seeds: batchSize, runsDir: `${this.#worktree}/.runs` },
        { cwd: join(this.#worktree, relative(this.#root, process.cwd())), ...this.#distFolder() },
      );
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
      if (failed > 0 && !measureRate) {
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

  async #result(commits: readonly string[]): Promise<BisectResult> {
    return { commits, subject: await git(this.#worktree, 'log', '-1', '--format=%s', commits[0] ?? 'HEAD') };
  }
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
