import { spawn } from 'node:child_process';
import { chmodSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';

export const root = join(import.meta.dirname, '../..');

export interface Step {
  readonly id?: string;
  readonly if?: string;
  readonly 'continue-on-error'?: boolean;
  readonly name?: string;
  readonly run?: string;
  readonly uses?: string;
  readonly with?: Readonly<Record<string, unknown>>;
  readonly env?: Readonly<Record<string, string>>;
}

interface Job {
  readonly 'runs-on'?: string;
  readonly 'timeout-minutes'?: number;
  readonly strategy?: object;
  readonly steps?: readonly Step[];
}

export interface Workflow {
  readonly on: { readonly schedule?: readonly { readonly cron: string }[] };
  readonly jobs: Readonly<Record<string, Job>>;
}

interface Action {
  readonly inputs: Readonly<Record<string, { readonly default?: string }>>;
  readonly outputs: { readonly folder: { readonly value: string } };
  readonly runs: { readonly steps: readonly Step[] };
}

export const workflows = readdirSync(join(root, '.github/workflows')).map((name) => `.github/workflows/${name}`);
export const action = parse(readRepoFile('action.yml')) as Action;

/** The YAML recipes in docs/guides/nightly.md. */
export const [gitHubRecipe = '', gitLabRecipe = '', shardedJobs = ''] = [
  ...readRepoFile('docs/guides/nightly.md').matchAll(/^```yaml\n(.*?)^```$/gms),
].map(([, recipe]) => recipe);

/** All steps of the action and of the workflows. */
export const steps: readonly Step[] = [
  ...action.runs.steps,
  ...workflows
    .flatMap((file) => Object.values((parse(readRepoFile(file)) as Workflow).jobs))
    .flatMap((job) => job.steps ?? []),
];

export function readRepoFile(file: string): string {
  return readFileSync(join(root, file), 'utf8');
}

export interface FinishedStep {
  readonly status: number | null;
  readonly output: string;
  /** The outputs that it has written for later steps. */
  readonly outputs: Readonly<Record<string, string>>;
  readonly summary: string;
}

export interface RunningStep {
  readonly pid: number;
  readonly finished: Promise<FinishedStep>;
}

export interface User {
  readonly uid: number;
  readonly gid: number;
}

/**
 * Starts a script in `directory` like a step on GitHub, with the built `raft-chaos` on the PATH.
 * Inherited `GITHUB_*` and `RAFT_CHAOS_*` variables are replaced by `environment`.
 */
export function startScript(
  script: string,
  directory: string,
  environment: Readonly<Record<string, string>>,
  user?: User,
): RunningStep {
  const files = join(directory, '.runner');
  mkdirSync(files, { recursive: true });
  const program = `#!/bin/sh\nexec '${process.execPath}' '${root}/dist/cli/main.js' "$@"\n`;
  writeFileSync(join(files, 'raft-chaos'), program, { mode: 0o755 });
  for (const name of ['outputs', 'summary']) {
    writeFileSync(join(files, name), '');
    chmodSync(join(files, name), 0o666);
  }
  const inherited = Object.entries(process.env).filter(([name]) => !/^(GITHUB|RAFT_CHAOS)_/.test(name));
  const child = spawn('bash', ['--noprofile', '--norc', '-eo', 'pipefail', '-c', script], {
    ...user,
    cwd: directory,
    env: {
      ...Object.fromEntries(inherited),
      PATH: `${files}:${process.env['PATH']}`,
      GITHUB_OUTPUT: join(files, 'outputs'),
      GITHUB_STEP_SUMMARY: join(files, 'summary'),
      ...environment,
    },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const output: string[] = [];
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => output.push(chunk.toString()));
  }
  const closed = new Promise<number | null>((resolve) => child.on('close', resolve));
  const finished = closed.then((status) => ({ status, output: output.join(''), ...readStepFiles(files) }));
  return { pid: child.pid!, finished };
}

function readStepFiles(files: string): Pick<FinishedStep, 'outputs' | 'summary'> {
  const lines = readFileSync(join(files, 'outputs'), 'utf8').split('\n').filter(Boolean);
  return {
    outputs: Object.fromEntries(lines.map((line) => line.split(/=(.*)/s).slice(0, 2))),
    summary: readFileSync(join(files, 'summary'), 'utf8'),
  };
}

/** Runs the script of the step with this name. */
export function runStep(
  name: string,
  directory: string,
  environment: Readonly<Record<string, string>>,
): Promise<FinishedStep> {
  const { run } = steps.find((step) => step.name === name) ?? {};
  if (run === undefined) {
    throw new Error(`no step with a script is named ${name}`);
  }
  return startScript(run, directory, environment).finished;
}
