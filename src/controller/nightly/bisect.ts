import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { promisify } from 'node:util';
import { asChaosError, ChaosError, UsageError } from '../../base/errors.ts';
import type { Interrupt } from '../../base/interrupt.ts';
import { stopped } from '../harness-failure.ts';
import type { RunOptions } from '../spec/run-options.ts';
import { rateInterval } from '../store/replay.ts';
import { type BatchOptions, type BatchResult, testOutcome } from './outcome.ts';
import { cleanRunsNeeded } from './triage.ts';

export interface BisectRequest {
  /** The options of the run that failed. */
  readonly options: RunOptions;
  readonly kinds: readonly string[];
  /** A commit without the failure. */
  readonly good: string;
  /** A commit with the failure. */
  readonly bad: string;
  readonly build: string;
  /** The number of valid runs required to mark a commit as good. Null to derive it from the failure rate. */
  readonly times: number | null;
  readonly interrupt: Interrupt;
  /** Executes runs in another process. `program` is the folder of another build of raft-chaos to use. */
  readonly execute: (options: BatchOptions, where: { cwd: string; program?: string }) => Promise<BatchResult>;
  readonly say: (line: string) => void;
}

export interface BisectResult {
  /** The first commit with the failure. If commits just before it could not be tested, this lists every candidate. */
  readonly commits: readonly string[];
  /** The subject line of the first of these commits. */
  readonly subject: string;
}

const runsForRate = 20;
const mostRuns = 500;

/**
 * Uses `git bisect` in a separate worktree to find the commit that introduced a failure. Each commit gets enough runs that even a rare failure is
 * unlikely to be missed. Commits that cannot be built or run are skipped.
 */
export async function bisect(request: BisectRequest): Promise<BisectResult> {
  const root = await git(process.cwd(), 'rev-parse', '--show-toplevel');
  const tree = realpathSync(mkdtempSync(join(tmpdir(), 'raft-chaos-bisect-')));
  // Resolve commit names in the user's worktree, because `HEAD` refers to a different commit in the temporary one.
  const commit = (name: string): Promise<string> => git(root, 'rev-parse', '--verify', `${name}^{commit}`);
  const [good, bad] = [await commit(request.good), await commit(request.bad)];
  await git(root, 'worktree', 'add', '--detach', '--force', tree, bad);
  try {
    return await new Bisection({ ...request, good, bad }, root, tree).find();
  } finally {
    await git(root, 'worktree', 'remove', '--force', tree).catch(() => rmSync(tree, { recursive: true, force: true }));
    await git(root, 'worktree', 'prune');
  }
}

interface Tried {
  readonly failed: number;
  readonly judged: number;
  /** Why the commit could not be tested, or null if it was tested. */
  readonly problem: string | null;
}

class Bisection {
  readonly #request: BisectRequest;
  readonly #root: string;
  readonly #tree: string;

  constructor(request: BisectRequest, root: string, tree: string) {
    this.#request = request;
    this.#root = root;
    this.#tree = tree;
  }

  async find(): Promise<BisectResult> {
    const { good, bad, times } = this.#request;
    const atBad = await this.#try(bad, times ?? runsForRate, true);
    if (atBad.failed === 0) {
      const found = atBad.problem ?? `${atBad.judged} runs were clean`;
      throw new ChaosError('not-reproduced', `${bad} does not have the failure: ${found}`, {
        remedy: 'Name a commit that shows it with --bad, or make more runs with --times.',
      });
    }
    const runs = times ?? Math.min(mostRuns, cleanRunsNeeded(rateInterval(atBad.failed, atBad.judged)));
    const atGood = await this.#try(good, runs, false);
    if (atGood.failed > 0 || atGood.problem !== null) {
      throw new UsageError('not-good', `${good} cannot serve as a good commit: ${atGood.problem ?? 'it fails too'}`, {
        remedy: 'Name an older commit with --good.',
      });
    }
    let said = await git(this.#tree, 'bisect', 'start', bad, good);
    for (;;) {
      const [found] = /^[0-9a-f]{40}(?= is the first bad commit)/m.exec(said) ?? [];
      if (found !== undefined) return this.#result([found]);
      const possible = said.match(/^[0-9a-f]{40}$/gm);
      if (said.includes('only') && possible !== null) return this.#result(possible);
      const commit = await git(this.#tree, 'rev-parse', 'HEAD');
      const { failed, problem } = await this.#try(commit, runs, false);
      said = await git(this.#tree, 'bisect', failed > 0 ? 'bad' : problem === null ? 'good' : 'skip');
    }
  }

  /** Builds a commit and runs the test up to `count` times. Stops at the first failure unless `isRateWanted` is set. */
  async #try(commit: string, count: number, isRateWanted: boolean): Promise<Tried> {
    const { interrupt, say } = this.#request;
    await git(this.#tree, 'checkout', '--quiet', '--force', '--detach', commit);
    const about = await git(this.#tree, 'log', '-1', '--format=%h %s');
    const problem = await this.#build();
    const tried = problem === null ? await this.#runs(count, isRateWanted) : { failed: 0, judged: 0, problem };
    if (interrupt.requested) throw stopped('before the commit was found');
    const { failed, judged } = tried;
    say(`${about}: ${tried.problem === null || failed > 0 ? `${failed} of ${judged} runs failed` : tried.problem}`);
    return tried;
  }

  async #build(): Promise<string | null> {
    if (this.#request.build === '') return null;
    try {
      await promisify(execFile)('sh', ['-c', this.#request.build], { cwd: this.#tree, maxBuffer: 1 << 28 });
      return null;
    } catch (thrown) {
      return `skipped, because it cannot be built: ${asChaosError(thrown, 'sh').message.trim().split('\n').at(-1)}`;
    }
  }

  async #runs(count: number, isRateWanted: boolean): Promise<Tried> {
    const options = this.#runOptions();
    // The number of runs per process. Simulated runs all share one process. Docker runs execute one at a time, so that testing can stop at the first
    // failure.
    const atOnce = options.backend === 'sim' ? count : 1;
    let [failed, judged] = [0, 0];
    for (let done = 0; done < count && !this.#request.interrupt.requested; done += atOnce) {
      const document = await this.#request.execute(
        { ...options, seed: Number(options.seed) + done, seeds: atOnce, runsDir: `${this.#tree}/.runs` },
        { cwd: join(this.#tree, relative(this.#root, process.cwd())), ...this.#program() },
      );
      const outcome = testOutcome(document, { name: '', workload: null }, this.#tree);
      const isSame = outcome.runs.filter(({ anomalies }) =>
        anomalies.some(({ kind }) => this.#request.kinds.includes(kind)),
      );
      failed += isSame.length;
      judged += outcome.valid + outcome.invalid;
      const [disturbance] = outcome.disturbances;
      if (failed === 0 && outcome.valid === 0 && disturbance !== undefined) {
        return { failed, judged, problem: `skipped: ${disturbance.sentence}` };
      }
      if (failed > 0 && !isRateWanted) break;
    }
    return { failed, judged, problem: null };
  }

  /** Returns the original options, with paths inside the repository rewritten to point into the temporary worktree. */
  #runOptions(): RunOptions {
    const entries = Object.entries(this.#request.options).map(([name, value]) => {
      const isInside = typeof value === 'string' && value.startsWith(`${this.#root}/`);
      return [name, isInside ? join(this.#tree, relative(this.#root, value)) : value];
    });
    return Object.fromEntries(entries);
  }

  /**
   * Picks the build of raft-chaos that tests a commit. This is normally the one that is running now. If the repository being bisected is raft-chaos
   * itself, it is the commit's own build.
   */
  #program(): { readonly program?: string } {
    const path = join(this.#tree, 'package.json');
    const own = existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as { name?: string }).name : undefined;
    return own === 'raft-chaos' ? { program: join(this.#tree, 'dist') } : {};
  }

  async #result(commits: readonly string[]): Promise<BisectResult> {
    return { commits, subject: await git(this.#tree, 'log', '-1', '--format=%s', commits[0] ?? 'HEAD') };
  }
}

/** Runs git and returns its output. `git bisect` may exit with a non-zero status even when it has found the commit. */
async function git(directory: string, ...words: readonly string[]): Promise<string> {
  try {
    return (await promisify(execFile)('git', words, { cwd: directory })).stdout.trim();
  } catch (thrown) {
    const { stdout = '', stderr = '' } = thrown as { stdout?: string; stderr?: string };
    if (words[0] === 'bisect' && stdout.includes('first bad commit')) return stdout.trim();
    const message = stderr.trim().split('\n').at(-1) ?? '';
    throw new UsageError(
      'git-failed',
      `git ${words.join(' ')}: ${message === '' ? asChaosError(thrown, 'git').message : message}`,
      {
        remedy: 'Run the command in the repository of the tested system, with commits that it has.',
      },
    );
  }
}
