// Runs the real commands on a system that spills secrets, all of which are marked with `FAKE`.

import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect } from 'vitest';
import { listFilesRecursive } from '../../src/base/real/folder-files.ts';
import { type CommandResult, run, withDirectory, writeFiles } from '../cli/command-line.ts';
import { withGitHub } from '../runner/nightly/report/github-api.ts';

const password = `FAKE'option"\\FAKE`;
const variables = { DB_PASSWORD: 'FAKE/in@URL+FAKE', LICENSE: 'FAKE-1234-FAKE' };
export const passwordFlag = ['--option', `password=${password}`];
export const passwordVariable = { RAFT_CHAOS_OPTION_PASSWORD: password };

interface Project {
  readonly folder: string;
  /** Runs a command, and expects its exit status and no secret in its output. */
  cli(status: number, args: readonly string[], environment?: NodeJS.ProcessEnv): Promise<CommandResult>;
}

/** Returns the surroundings of each mark, also in Base64 and in gzipped Base64. */
export function leaksIn(text: string): readonly string[] {
  const encoded = (text.match(/[A-Za-z\d+/]{12,}/g) ?? []).flatMap((word) => {
    const bytes = Buffer.from(word, 'base64');
    return leaksIn((word.startsWith('H4sI') ? gunzipSync(bytes) : bytes).toString('latin1'));
  });
  // Compressed data may spell the mark by chance.
  const plain = text.replaceAll(/H4sI[A-Za-z\d+/]+/g, '');
  return [
    ...[...plain.matchAll(/FAKE/g)].map(({ index }) => plain.slice(Math.max(0, index - 60), index + 30)),
    ...encoded,
  ];
}

/** Calls `use` with a project, and then expects no secret in any file that was written there. */
export function withLeakyProject(backend: 'sim' | 'docker', use: (project: Project) => Promise<void>): Promise<void> {
  return withDirectory(async (directory) => {
    const system = join(import.meta.dirname, 'programs/leaky.mjs');
    const load = { timeLimit: 2, rate: 10, recoveryTimeout: 3, nemesis: 'none' };
    const config = { system, backend, ...load, option: { seat: 'FAKEinConfig' }, nightly: { tests: [{}] } };
    writeFiles(directory, { 'config.json': JSON.stringify(config) });
    const folder = join(directory, 'project');
    mkdirSync(folder);

    const cli: Project['cli'] = async (status, args, environment) => {
      const result = await run(args, { RAFT_CHAOS_CONFIG: '../config.json', ...variables, ...environment }, folder);
      expect(result.status, result.stdout + result.stderr).toBe(status);
      expect(leaksIn(result.stdout + result.stderr), args[0]).toEqual([]);
      return result;
    };
    await use({ folder, cli });

    for (const { path } of listFilesRecursive(folder)) {
      expect.soft(leaksIn(`${path} ${readFileSync(join(folder, path), 'utf8')}`), path).toEqual([]);
    }
  });
}

/** Resolves to the failed run, which has kept all that is not secret. */
export async function failingRun({ cli }: Project): Promise<{ readonly folder: string; readonly command: string }> {
  const result = JSON.parse((await cli(1, ['run', '--seed', '1', '--json', ...passwordFlag])).stdout);
  const read = (path: string): string => readFileSync(join(result.folder, path), 'utf8');
  expect(read('summary.md')).toContain('cannot connect to');
  expect(read('nodes/n1/stdout.log')).toContain('postgres://postgres:[redacted]@db/postgres');
  expect(read('nodes/n1/data/settings')).toMatch(/^\*{16} \*{12} /);
  expect(read(result.backend === 'sim' ? 'nodes/n1/trace.jsonl' : 'nodes/db/stderr.log')).toContain(
    "PASSWORD '[redacted]'",
  );
  expect(read('test.json')).toContain('"dbPassword": "[redacted]"');
  return result;
}

/** Runs a nightly run, and reports its failures as issues. Resolves to its `summary.json`. */
export async function failingNightlyRun({ cli, folder }: Project, budgetSeconds: number): Promise<string> {
  await cli(1, ['nightly', '--seeds', '1', '--budget', String(budgetSeconds), ...passwordFlag]);
  const nights = readdirSync(join(folder, 'nightly-runs')).filter((name) => /^\d/.test(name));
  const night = join(folder, 'nightly-runs', nights.sort().at(-1)!);
  await withGitHub(async ({ api, name, token }, issues) => {
    await cli(0, ['nightly', 'issues', night], { GITHUB_API_URL: api, GITHUB_REPOSITORY: name, GITHUB_TOKEN: token });
    expect(JSON.stringify(issues)).toContain('password=[redacted]');
    expect(leaksIn(JSON.stringify(issues))).toEqual([]);
  });
  return readFileSync(join(night, 'summary.json'), 'utf8');
}
