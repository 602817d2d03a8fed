// This script is the last step in building the image of a user's Node.js program. Native add-ons
// are copied as they were installed, maybe for another platform or version of Node.js. A program
// may load one only during a request, and would be blamed for the crash. So the script tries to
// load the add-ons, and fails the build if a required add-on does not load.
//
// It runs in the program's folder, and may import nothing of raft-chaos.

import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

/**
 * The first three packages fall back to JavaScript if their add-on does not load. raft-chaos may be
 * installed, but the program does not load it.
 */
const uncheckedPackages = new Set(['bufferutil', 'utf-8-validate', 'ssh2', 'raft-chaos']);

interface Manifest {
  readonly name?: string;
  readonly dependencies?: object;
  readonly optionalDependencies?: object;
  readonly peerDependencies?: object;
  readonly peerDependenciesMeta?: object;
}

function readManifest(folder: string): Manifest {
  const path = join(folder, 'package.json');
  return existsSync(path) ? JSON.parse(readFileSync(path, 'utf8').trim()) : {};
}

/** Resolves package names from `folder`. Returns the folders of the packages that are installed. */
function findPackages(folder: string, names: readonly string[]): readonly string[] {
  const searched = createRequire(join(folder, 'package.json')).resolve.paths('any-package') ?? [];
  return names
    .filter((name) => !uncheckedPackages.has(name))
    .flatMap((name) => searched.map((parent) => join(parent, name)).find(existsSync) ?? [])
    .map((path) => realpathSync(path));
}

/** Returns the folders of the non-optional dependencies of the package in `folder`. */
function requiredPackages(folder: string): readonly string[] {
  const { dependencies, peerDependencies, optionalDependencies = {}, peerDependenciesMeta = {} } = readManifest(folder);
  return findPackages(folder, [
    ...Object.keys(dependencies ?? {}).filter((name) => !(name in optionalDependencies)),
    ...Object.keys(peerDependencies ?? {}).filter((name) => !(name in peerDependenciesMeta)),
  ]);
}

function findAddOns(folder: string): readonly string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    if (entry.isDirectory()) {
      return entry.name === 'node_modules' ? [] : findAddOns(join(folder, entry.name));
    }
    return entry.name.endsWith('.node') ? [join(folder, entry.name)] : [];
  });
}

/** Runs a statement in its own process, since an add-on may crash. Returns null on success. */
function failureOf(statement: string, cwd: string): string | null {
  const script = `try { ${statement}; process.exit(0); } catch (error) { console.error(error.message); process.exit(1); }`;
  const options = { cwd, encoding: 'utf8', timeout: 60_000 } as const;
  const { status, signal, stderr } = spawnSync(process.execPath, ['--input-type=module', '--eval', script], options);
  return status === 0 ? null : stderr.trim().replace(/\s+/g, ' ') || `exited with ${signal ?? status}`;
}

/**
 * Returns the last error if these packages have add-ons and none of them loads, and otherwise null.
 * One working add-on is enough, because packages often ship add-ons for many platforms.
 */
function addOnFailure(packages: readonly string[]): string | null {
  let failure: string | null = null;
  for (const file of packages.flatMap(findAddOns)) {
    failure = failureOf(`process.dlopen({ exports: {} }, ${JSON.stringify(file)})`, '.');
    if (failure === null) {
      break;
    }
  }
  return failure;
}

// Maps the folder of each package to the folder of a package that depends on it. The loop below
// adds entries as it walks the dependency graph. Development dependencies are left out, because
// most projects have a bundler or a test runner with an add-on that the program never loads.
const dependents = new Map<string, string | null>([[process.cwd(), null]]);
// A monorepo may list the program's dependencies at its root.
for (let parent = dirname(process.cwd()); parent !== '/'; parent = dirname(parent)) {
  for (const dependency of requiredPackages(parent)) {
    dependents.set(dependency, parent);
  }
}
for (const [folder, dependent] of dependents) {
  const { name = folder, optionalDependencies = {} } = readManifest(folder);
  for (const dependency of requiredPackages(folder)) {
    dependents.set(dependency, folder);
  }

  // An add-on in an optional dependency may be a mere speedup, as for chokidar, or essential, as
  // for sharp. If it does not load, import the package to see whether it works without the add-on.
  const optionalFailure = addOnFailure(findPackages(folder, Object.keys(optionalDependencies)));
  const isNeeded = optionalFailure && dependent && failureOf(`await import(${JSON.stringify(name)})`, dependent);
  const failure = isNeeded ? optionalFailure : addOnFailure([folder]);
  if (failure !== null) {
    const target = `Node.js ${process.version} on ${process.platform}-${process.arch}`;
    // A build has no channel but its output. `rethrowProgramFailure` finds the line by its tag.
    process.stdout.write(`[raft-chaos:add-on] the native add-on of ${name} does not load in ${target}: ${failure}\n`);
    process.exitCode = 1;
  }
}
