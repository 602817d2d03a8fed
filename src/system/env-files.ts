// Registers the secrets in the `.env` files that a node may read: those in a program's folder or a
// build context, in the two levels below it, and in the folders above it.

import { globSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { noteSettings } from '../base/secrets/secrets.ts';
import { noteEnvFile } from '../base/secrets/settings.ts';
import type { SystemDefinition } from './definition.ts';
import { dependenciesOf } from './dependencies.ts';
import type { ImageSource } from './image.ts';
import { ancestorFolders, programFolder } from './program.ts';

const names = '{.env,.env.*,*.env}';

/** A swarm has thousands of runs, so each path is searched once. */
const textsByPath = new Map<string, readonly string[]>();

export function noteProgramSecrets(system: SystemDefinition): void {
  for (const { program } of [system, ...dependenciesOf(system).values()]) {
    if (program !== undefined) {
      noteEnvFiles(programFolder(program));
    }
  }
}

/** Registers the secrets in an image's build arguments, and in the local files that it copies. */
export function noteImageSecrets(image: Exclude<ImageSource, string>): void {
  const context =
    'dockerfile' in image ? (image.context ?? dirname(image.dockerfile)) : 'files' in image && image.files;
  (typeof context === 'string' ? [context] : Object.values(context || {})).forEach(noteEnvFiles);
  noteSettings(('buildArgs' in image && image.buildArgs) || {});
}

function noteEnvFiles(path: string): void {
  textsByPath.getOrInsertComputed(path, readEnvFiles).forEach(noteEnvFile);
}

function readEnvFiles(project: string): readonly string[] {
  const search = (cwd: string, pattern: string): string[] =>
    globSync(pattern, { cwd, exclude: (path) => basename(path) === 'node_modules' }).map((path) => join(cwd, path));
  const paths = [
    ...search(project, `{*,*/*}/${names}`),
    ...ancestorFolders(project).flatMap((cwd) => search(cwd, names)),
  ];
  return paths.flatMap((path) => {
    try {
      return statSync(path).isFile() ? readFileSync(path, 'utf8') : [];
    } catch {
      // Then the program cannot read it either.
      return [];
    }
  });
}
