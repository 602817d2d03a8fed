// Runs all steps of action.yml as GitHub's runner does. The scripts are the real ones; folders
// stand in for GitHub's cache and artifact services.

import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished } from 'vitest';
import { action, type RunningStep, root, type Step, startScript, type User } from './steps.ts';

type Strings = Readonly<Record<string, string>>;

/** Creates a folder that lasts until the end of the test. */
export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** The cache and the artifacts, which jobs share. Neither can be overwritten. */
export class Storage {
  readonly caches = new Map<string, string>();
  readonly artifacts = new Map<string, string>();
  /** Whether a download fails after it has delivered its files. */
  isDownloadFailing = false;

  /** Executes a step of one of GitHub's own actions, and returns its outputs. */
  execute(uses: string, inputs: Strings, workspace: string): Strings {
    const { path = '', key = '', name = '', pattern = '', 'restore-keys': prefix = key } = inputs;
    const paths = path
      .trim()
      .split('\n')
      .map((line) => resolve(workspace, line));
    switch (uses.split('@')[0]) {
      case 'actions/cache/save':
        return save(this.caches, key, paths);
      case 'actions/cache/restore':
        return this.#restore(key, prefix, paths);
      case 'actions/upload-artifact':
        expect(readdirSync(paths[0]!, { recursive: true }).join('/')).not.toMatch(/[":<>|*?\r\n]/);
        return save(this.artifacts, name, paths);
      case 'actions/download-artifact':
        return this.#download(pattern, paths[0]!);
      default:
        throw new Error(`unknown action ${uses}`);
    }
  }

  /** The folder with an artifact's files. */
  artifact(name: string): string {
    expect([...this.artifacts.keys()]).toContain(name);
    return join(this.artifacts.get(name)!, '0');
  }

  #download(pattern: string, folder: string): Strings {
    const names = [...this.artifacts.keys()].filter((each) => each.startsWith(pattern.slice(0, -1)));
    for (const name of names) {
      cpSync(this.artifact(name), names.length === 1 ? folder : join(folder, name), { recursive: true });
    }
    return {};
  }

  #restore(key: string, prefix: string, paths: readonly string[]): Strings {
    const match = this.caches.has(key) ? key : [...this.caches.keys()].findLast((each) => each.startsWith(prefix));
    if (match === undefined) {
      return {};
    }
    for (const [index, path] of paths.entries()) {
      copy(join(this.caches.get(match)!, `${index}`), path);
    }
    return { 'cache-matched-key': match };
  }
}

function save(entries: Map<string, string>, name: string, paths: readonly string[]): Strings {
  expect([...entries.keys()]).not.toContain(name);
  const folder = temporaryFolder();
  entries.set(name, folder);
  for (const [index, path] of paths.entries()) {
    copy(path, join(folder, `${index}`));
  }
  return {};
}

function copy(from: string, to: string): void {
  if (existsSync(from)) {
    mkdirSync(dirname(to), { recursive: true });
    execFileSync('cp', ['-aT', from, to]);
  }
}

interface JobSettings {
  readonly storage?: Storage;
  readonly environment?: Strings;
  readonly user?: User | undefined;
}

let jobCount = 0;

export class Job {
  readonly workspace = temporaryFolder();
  readonly temp = temporaryFolder();
  readonly storage: Storage;
  readonly #settings: JobSettings;
  readonly #id = ++jobCount;
  #running: RunningStep | null = null;
  #isCancelled = false;

  constructor(settings: JobSettings = {}) {
    this.#settings = settings;
    this.storage = settings.storage ?? new Storage();
  }

  /** Executes `uses: OWNER/raft-chaos` with these inputs. */
  async use(inputs: Strings = {}) {
    const values = new Map([
      ['always()', 'true'],
      ['github.run_number', '5'],
      ['github.run_id', `${this.#id}`],
      ['github.token', 'secret'],
    ]);
    for (const [name, input] of Object.entries(action.inputs)) {
      values.set(`inputs.${name}`, inputs[name] ?? input.default ?? '');
    }

    const result = { hasFailed: false, log: '', summary: '' };
    for (const step of action.runs.steps) {
      const isStopped = (result.hasFailed || this.#isCancelled) && !step.if?.includes('always()');
      if (isStopped || fill(step.if ?? 'true', values) === '') {
        continue;
      }
      const { status, output, outputs, summary } = await this.#execute(step, values);
      result.hasFailed ||= status !== 0 && !step['continue-on-error'];
      result.log += output;
      result.summary += summary;
      values.set(`steps.${step.id}.outcome`, status === 0 ? 'success' : 'failure');
      for (const [name, value] of Object.entries(outputs)) {
        values.set(`steps.${step.id}.outputs.${name}`, value);
      }
    }
    return { ...result, folder: fill(action.outputs.folder.value, values) };
  }

  async #execute({ uses, run = '', with: inputs, env }: Step, values: ReadonlyMap<string, string>) {
    const entries = Object.entries(inputs ?? env ?? {});
    const filled = Object.fromEntries(entries.map(([name, text]) => [name, fill(String(text), values)]));
    if (uses?.includes('upload-artifact') && this.storage.artifacts.has(filled['name']!)) {
      return { status: 1, output: 'the artifact exists\n', summary: '', outputs: {} };
    }
    if (uses !== undefined) {
      const status = uses.includes('download-artifact') && this.storage.isDownloadFailing ? 1 : 0;
      return { status, output: '', summary: '', outputs: this.storage.execute(uses, filled, this.workspace) };
    }
    const environment = { GITHUB_ACTION_PATH: root, RUNNER_TEMP: this.temp, ...this.#settings.environment, ...filled };
    this.#running = startScript(run, this.workspace, environment, this.#settings.user);
    return this.#running.finished;
  }

  /** Cancels as GitHub does: SIGINT to the step's process, SIGTERM after 7.5 s, and then a kill. */
  async cancel(): Promise<void> {
    this.#isCancelled = true;
    const { pid, finished } = this.#running!;
    for (const [signal, waitMs] of [
      ['SIGINT', 7500],
      ['SIGTERM', 2500],
    ] as const) {
      process.kill(pid, signal);
      if (await Promise.race([finished, sleep(waitMs, false)])) {
        return;
      }
    }
    this.kill();
  }

  /** Kills all processes of the running step, including the watchdogs of its clusters. */
  kill(): void {
    execFileSync('sh', ['-c', `kill -KILL ${this.processes().join(' ')} 2>/dev/null; true`]);
  }

  /** The IDs of the running step's process and its descendants. */
  processes(): readonly number[] {
    const lines = execFileSync('ps', ['-eo', 'pid=,ppid='], { encoding: 'utf8' }).trim().split('\n');
    const pairs = lines.map((line) => line.trim().split(/\s+/).map(Number));
    const tree = (pid: number): number[] => [
      pid,
      ...pairs.filter(([, parent]) => parent === pid).flatMap(([child]) => tree(child!)),
    ];
    return tree(this.#running!.pid);
  }
}

/** Replaces the expressions in a text. False and null become the empty string. */
export function fill(text: string, values: ReadonlyMap<string, string>): string {
  const evaluate = (expression: string): string => {
    const [, left = '', operator, right = ''] =
      /^(.*) (&&) (.*)$/.exec(expression) ?? /^(.*) ([=!]=) (.*)$/.exec(expression) ?? [];
    if (operator === '&&') {
      return evaluate(left) && evaluate(right);
    }
    if (operator !== undefined) {
      return (evaluate(left) === evaluate(right)) === (operator === '==') ? 'true' : '';
    }
    if (expression.startsWith('!')) {
      return evaluate(expression.slice(1)) ? '' : 'true';
    }
    expect(expression).toMatch(/^('[\w-]*'|[\w.-]+|always\(\))$/);
    return expression.startsWith("'") ? expression.slice(1, -1) : (values.get(expression) ?? '');
  };
  return text.replace(/\$\{\{ (.*?) \}\}/g, (_, expression: string) => evaluate(expression));
}
