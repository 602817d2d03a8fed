// Asks Docker Compose for the project in the current folder. Only Compose itself knows all its
// rules for variables, `.env`, overrides, includes and profiles.

import { spawnSync } from 'node:child_process';
import { UsageError } from '../base/errors.ts';

/** The standard names of a project's main file, in the order in which Compose looks for them. */
export const composeFiles = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'] as const;

/** The fields that we read of a service, in the one form to which Compose brings them. */
export interface ServiceConfig {
  readonly image?: string;
  readonly build?: unknown;
  readonly command?: readonly string[] | null;
  readonly environment?: Readonly<Record<string, string | null>>;
  readonly deploy?: { readonly replicas?: number };
  readonly scale?: number;
  readonly depends_on?: Readonly<Record<string, { readonly condition: string }>>;
  readonly ports?: readonly { readonly target: number }[];
  readonly expose?: readonly string[];
  readonly healthcheck?: { readonly test?: readonly string[] };
}

export interface ComposeConfig {
  readonly name: string;
  /** Without those whose profile is not active. */
  readonly services?: Readonly<Record<string, ServiceConfig>>;
}

/** Compose is a plugin of `docker`, or a program of its own. */
const commands = [['docker', 'compose'], ['docker-compose']] as const;

/**
 * Resolves the project whose main file is `path`. Throws a UsageError: `not-installed` without
 * Compose 2 or later, and `bad-compose-file` if Compose rejects the project.
 */
export function readComposeConfig(path: string): ComposeConfig {
  const run = ([program, ...words]: (typeof commands)[number], ...args: string[]) =>
    spawnSync(program, [...words, ...args], { encoding: 'utf8', maxBuffer: 2 ** 26 });
  const command = commands.find((each) => {
    const { status, stdout } = run(each, 'version', '--short');
    return status === 0 && !stdout.startsWith('1.');
  });
  if (command === undefined) {
    throw new UsageError('not-installed', `reading ${path} needs Docker Compose 2 or later, which is not installed`, {
      remedy: 'Install it from https://docs.docker.com/compose/install. No files were written.',
    });
  }

  const { status, stdout, stderr } = run(command, 'config', '--format', 'json');
  if (status !== 0) {
    throw new UsageError('bad-compose-file', `${path}: ${stderr.trim()}`, {
      remedy: `Correct the project until \`${command.join(' ')} config\` accepts it. No files were written.`,
    });
  }
  return JSON.parse(stdout) as ComposeConfig;
}
