import { spawn } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';

const root = join(import.meta.dirname, '../..');

interface Step {
  readonly name?: string;
  readonly run?: string;
  readonly uses?: string;
  readonly with?: Readonly<Record<string, unknown>>;
  readonly env?: Readonly<Record<string, string>>;
}

export interface Workflow {
  readonly jobs: Readonly<
    Record<string, { readonly steps?: readonly Step[]; readonly uses?: string; readonly needs?: string }>
  >;
}

interface Action {
  readonly inputs: Readonly<Record<string, { readonly default?: string }>>;
  readonly runs: { readonly steps: readonly Step[] };
}

export const workflows = readdirSync(join(root, '.github/workflows')).map((name) => `.github/workflows/${name}`);
export const action = parse(readRepoFile('action.yml')) as Action;

/** The YAML recipes in docs/guides/nightly.md. */
export const [gitHubRecipe = '', gitLabRecipe = ''] = [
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

/**
 * Runs a script in `directory` like a GitHub Actions step, with the built `raft-chaos` on the PATH.
 * Inherited `GITHUB_*` and `RAFT_CHAOS_*` variables are replaced by `environment`.
 */
export async function runScript(
  script: string,
  directory: string,
  environment: Readonly<Record<string, string>>,
): Promise<FinishedStep> {
  const files = join(directory, '.runner');
  mkdirSync(files, { recursive: true });
  const program = `#!/bin/sh\nexec '${process.execPath}' '${root}/dist/cli/main.js' "$@"\n`;
  writeFileSync(join(files, 'raft-chaos'), program, { mode: 0o755 });
  for (const name of ['outputs', 'summary']) {
    writeFileSync(join(files, name), '');
  }
  const inherited = Object.entries(process.env).filter(([name]) => !/^(GITHUB|RAFT_CHAOS)_/.test(name));
  const child = spawn('bash', ['--noprofile', '--norc', '-eo', 'pipefail', '-c', script], {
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
  const status = await new Promise<number | null>((resolve) => child.on('close', resolve));
  const lines = readFileSync(join(files, 'outputs'), 'utf8').split('\n').filter(Boolean);
  return {
    status,
    output: output.join(''),
    outputs: Object.fromEntries(lines.map((line) => line.split(/=(.*)/s).slice(0, 2))),
    summary: readFileSync(join(files, 'summary'), 'utf8'),
  };
}

/**
 * Runs the step with this name. `values` resolves the expressions in its `env`, such as
 * `inputs.shard`.
 */
export function runStep(
  name: string,
  directory: string,
  values: Readonly<Record<string, string>>,
  environment: Readonly<Record<string, string>> = {},
): Promise<FinishedStep> {
  const { run, env = {} } = steps.find((step) => step.name === name) ?? {};
  if (run === undefined) {
    throw new Error(`no step with a script is named ${name}`);
  }
  const filled = Object.entries(env).map(([variable, text]) => {
    const value = text.replace(/\$\{\{ (.*?) \}\}/g, (_, expression: string) => {
      const input = action.inputs[expression.replace('inputs.', '')];
      const known = values[expression] ?? (input === undefined ? undefined : (input.default ?? ''));
      if (known === undefined) {
        throw new Error(`${name} needs a value for ${expression}`);
      }
      return known;
    });
    return [variable, value] as const;
  });
  return runScript(run, directory, { ...Object.fromEntries(filled), ...environment });
}
