import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageVersion } from '../base/real/package-folder.ts';

/** Version information for this program and its environment. */
export function versions(): Readonly<Record<string, string>> {
  return {
    'raft-chaos': packageVersion(),
    program: buildDigest(),
    node: process.version,
    platform: `${process.platform} ${process.arch}`,
  };
}

/** Names this release. Two builds with the same name draw the same run from a seed. */
export function releaseName(): string {
  return `raft-chaos ${packageVersion()} (build ${buildDigest()})`;
}

/**
 * Whether a run was produced by a different version of this program, in which case the same seed
 * may give a different run.
 */
export function isDifferentBuild({ program }: Readonly<Record<string, string>>): boolean {
  return program !== buildDigest();
}

/**
 * Names the program that has these `versions`, as in `raft-chaos 1.2.3 (build 560753b030eb4279)`.
 */
export function describeRelease(recorded: Readonly<Record<string, string>>): string {
  return `raft-chaos ${recorded['raft-chaos'] ?? 'unknown'} (build ${recorded['program'] ?? 'unknown'})`;
}

let digest: string | null = null;

/** A hash of the program's own files, computed once. */
function buildDigest(): string {
  digest ??= hashSourceFiles();
  return digest;
}

function hashSourceFiles(): string {
  const root = fileURLToPath(new URL('..', import.meta.url));
  // Skip what the npm package omits, so that the package and a Git checkout have the same hash.
  // The bundle only repeats the modules.
  const isProgram = (name: string): boolean => /\.[jt]s$/.test(name) && !/^(bundle|examples|types)/.test(name);
  const files = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter(isProgram);
  const hash = createHash('sha256');
  for (const name of files.sort()) {
    hash.update(`${name}\0`).update(readFileSync(join(root, name)));
  }
  return hash.digest('hex').slice(0, 16);
}
