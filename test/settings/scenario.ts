import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it, type TestOptions } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';
import type { Operation } from '../../src/history/operation.ts';
import { type CommandResult, run, runInProcess } from '../cli/command-line.ts';

export type Backend = 'sim' | 'docker';

/** The result of one `raft-chaos run --json`. */
export interface Outcome extends CommandResult {
  readonly json: Results & Readonly<Record<string, unknown>>;
  readonly history: () => readonly Operation[];
  /** Reads a file of the run's folder. Returns null if it is missing. */
  readonly file: (path: string) => string | null;
}

export interface Runner {
  readonly backend: Backend;
  readonly directory: string;
  /** Runs the built-in node. Identical calls share one run. */
  raft(args: string): Promise<Outcome>;
  /**
   * Runs `app/probe.js`. `fields` is source code that adds to its definition or overrides it.
   * Identical calls share one run.
   */
  probe(fields: string, args?: string): Promise<Outcome>;
}

type Check = (runner: Runner) => Promise<void>;

/**
 * Checks that a setting takes effect or is rejected. The check is either shared by both backends or
 * given per backend.
 */
export type Case = Check | Readonly<Record<Backend, Check>>;

export const probeProgram = JSON.stringify(join(import.meta.dirname, 'app/probe.js'));

/** Expects exit status 254 and a message that names the setting. */
export async function expectUsageError(outcome: Promise<Outcome>, name: string): Promise<void> {
  const { status, stderr } = await outcome;
  expect(stderr).toContain(name);
  expect(status, stderr).toBe(254);
}

/** Expects a verdict, and returns the outcome. */
export async function expectVerdict(outcome: Promise<Outcome>, valid: Results['valid']): Promise<Outcome> {
  const { json, stderr } = await outcome;
  expect(json.valid, `${json.summary}\n${stderr}`).toBe(valid);
  return outcome;
}

export function invocations({ history }: Outcome): readonly Operation[] {
  return history().filter(({ type, process }) => type === 'invoke' && process !== 'nemesis');
}

/**
 * Declares a test for each setting. `isSelected` gets its table and name, such as `option --seed`.
 */
export function describeSettings(
  backend: Backend,
  tables: Readonly<Record<string, Readonly<Record<string, Case>>>>,
  optionsOf: (setting: string) => TestOptions,
): void {
  const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  afterAll(() => rmSync(directory, { recursive: true, force: true }));
  const runner = createRunner(backend, directory);
  for (const [title, cases] of Object.entries(tables)) {
    describe(`${title} on the ${backend} backend`, () => {
      for (const [name, check] of Object.entries(cases)) {
        it(`${name} takes effect or is rejected`, optionsOf(`${title} ${name}`), () =>
          (typeof check === 'function' ? check : check[backend])(runner),
        );
      }
    });
  }
}

/**
 * Inside the repository, the probe's image would include all of raft-chaos's dependencies, and
 * every run would hash them.
 */
function copyProbe(directory: string): string {
  cpSync(join(import.meta.dirname, 'app'), join(directory, 'app'), { recursive: true });
  return JSON.stringify(join(directory, 'app/probe.js'));
}

export function createRunner(backend: Backend, directory: string): Runner {
  const program = backend === 'docker' ? copyProbe(directory) : probeProgram;
  const outcomes = new Map<string, Promise<Outcome>>();
  const memoized = (args: string, fields: string | null): Promise<Outcome> => {
    const key = `${args} ${fields}`;
    const outcome = outcomes.get(key) ?? execute(args, fields, `system-${outcomes.size}.mjs`);
    outcomes.set(key, outcome);
    return outcome;
  };
  const execute = async (args: string, fields: string | null, module: string): Promise<Outcome> => {
    const explicit = args.split(' ').filter((arg) => arg !== '');
    const defaults = Object.entries({
      '--backend': backend,
      '--seed': '1',
      '--nemesis': 'none',
      '--time-limit': '2',
      '--rate': '30',
      '--runs-dir': join(directory, 'runs'),
      ...(fields === null ? { '--nodes': '3', '--final-restart': 'none' } : { '--system': join(directory, module) }),
    }).filter(([flag]) => !explicit.includes(flag) && !explicit.includes(`no${flag}`));
    if (fields !== null) {
      writeFileSync(join(directory, module), systemSource(fields).replaceAll(probeProgram, program));
    }
    const argv = ['run', ...defaults.flat(), ...explicit.filter((arg) => !arg.startsWith('no--')), '--json'];
    const finished = await (backend === 'sim' ? runInProcess(argv) : run(argv));
    const json = JSON.parse(finished.stdout);
    const file = (path: string) =>
      existsSync(join(json.folder, path)) ? readFileSync(join(json.folder, path), 'utf8') : null;
    const history = () =>
      (file('history.jsonl') ?? '')
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line));
    return { ...finished, json, file, history };
  };
  return {
    backend,
    directory,
    raft: (args) => memoized(args, null),
    probe: (fields, args = '') => memoized(args, fields),
  };
}

function systemSource(fields: string): string {
  return `import { defineSystem } from 'raft-chaos';
export default defineSystem({ ...{
  name: 'probe', program: ${probeProgram}, port: 3000, nodes: 1,
  clients: { 'unique-ids': (node) => ({ generate: () => node.get('/id') }) },
}, ${fields} });`;
}
