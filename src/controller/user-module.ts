import { statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { UsageError } from '../base/errors.ts';
import { defineNemesis, type NemesisDefinition } from '../nemesis/define-nemesis.ts';
import { addNemesis } from '../nemesis/spec.ts';
import { nemesesOf } from '../nemesis/written-schedule.ts';
import { defineSystem, requireImage } from '../system/define-system.ts';
import { canBeSimulated, type Dependency, dependenciesOf, type SystemDefinition } from '../system/definition.ts';
import { recordEnvironment, restoreEnvironment, type StoredEnvironment } from '../system/module-environment.ts';
import { defineWorkload } from '../workload/define-workload.ts';
import type { Workload } from '../workload/workload.ts';
import { addWorkload } from '../workload/workloads.ts';
import { loadModule, ownModules } from './load-module.ts';
import type { LoadedSystem } from './options.ts';

/** Loads a system from a user's module, which must contain `export default defineSystem({ ... })`. */
export async function loadSystem(path: string): Promise<LoadedSystem> {
  recordEnvironment();
  return preparedSystem((await loadModule('--system', path)) as SystemDefinition, path, resolve(path));
}

/**
 * Validates a system definition and prepares it for use in runs. `name` identifies the system in error messages. `file` is the module that contains
 * the definition, and relative paths in the definition are resolved against its folder. If `file` is null, they are resolved against the current
 * directory.
 */
export async function preparedSystem(
  given: SystemDefinition,
  name: string,
  file: string | null,
): Promise<LoadedSystem> {
  const definition = defineSystem(given);
  const folder = file === null ? process.cwd() : dirname(file);
  const { administration = {} } = definition;
  const { upgradeTo } = administration;
  const upgrade =
    upgradeTo === undefined
      ? {}
      : { administration: { ...administration, upgradeTo: withFullPaths(upgradeTo, folder) } };
  const dependencies = [...dependenciesOf(definition)].map(
    ([dependency, described]) => [dependency, { ...described, ...filesOf(described, folder, name) }] as const,
  );
  const complete = {
    ...definition,
    ...filesOf(definition, folder, name),
    ...upgrade,
    ...(dependencies.length === 0 ? {} : { dependencies: Object.fromEntries(dependencies) }),
  };
  if (!canBeSimulated(complete)) return { module: name, definition: complete };
  const { simulatedSystem } = await import('../simulator/nodejs/simulated-system.ts');
  const module = file === null ? null : { file, ownModules: await ownModules() };
  return { module: name, definition: simulatedSystem(complete, module) };
}

/** The program and image of a system or dependency, with paths made absolute. */
function filesOf(
  { program, image }: Dependency,
  folder: string,
  module: string,
): Pick<Dependency, 'program' | 'image'> {
  return {
    ...(program === undefined ? {} : { program: programAt(resolve(folder, program), module) }),
    ...(image === undefined ? {} : { image: withFullPaths(image, folder) }),
  };
}

function programAt(file: string, module: string): string {
  if (statSync(file, { throwIfNoEntry: false })?.isFile() === true) return file;
  throw new UsageError('bad-system', `program of ${module}: there is no file ${file}`, {
    remedy: 'Correct the path, which starts at the folder of the module. If the file is compiled, compile it first.',
  });
}

/**
 * Loads nemeses from a user's module, which must export either a single nemesis or a schedule (an array). Returns them in `--nemesis` syntax.
 * `options` is the text that follows the path on the command line, such as `:every=10`. Throws a UsageError if the module exports neither.
 */
export async function loadNemeses(path: string, options: string): Promise<readonly string[]> {
  const loaded = await loadModule('--nemesis', path);
  if (!Array.isArray(loaded)) {
    addNemesis(path, defineNemesis(loaded as NemesisDefinition));
    return [`${path}${options}`];
  }
  if (options === '') return nemesesOf(loaded, path);
  throw new UsageError('bad-schedule', `--nemesis ${path}${options}: a schedule takes no options`, {
    remedy: 'Write them into its file.',
  });
}

/**
 * Loads and registers a workload from a user's module, which must contain `export default defineWorkload({ ... })`. Resolves to the workload's name.
 */
export async function loadWorkload(path: string): Promise<string> {
  const workload = defineWorkload((await loadModule('--workload', path)) as Workload);
  addWorkload(workload);
  return workload.name;
}

/** The paths to the user modules that a run needs. Each process must load them separately. */
export interface UserModules {
  readonly system: string | null;
  readonly workload: string | null;
  readonly nemeses: readonly string[];
  /** The environment variables of the stored run that is being repeated. */
  readonly environment?: StoredEnvironment | undefined;
}

/**
 * Loads the user modules into a newly started process. Resolves to the definition of the system under test, or to undefined for the built-in Raft
 * node.
 */
export async function loadModules({
  system,
  workload,
  nemeses,
  environment = {},
}: UserModules): Promise<SystemDefinition | undefined> {
  restoreEnvironment(environment);
  if (workload !== null) await loadWorkload(workload);
  for (const path of nemeses) await loadNemeses(path, '');
  return system === null ? undefined : (await loadSystem(system)).definition;
}

function withFullPaths<Image extends NonNullable<SystemDefinition['image']>>(image: Image, folder: string): Image;
function withFullPaths(image: NonNullable<SystemDefinition['image']>, folder: string): typeof image {
  if (typeof image === 'function') return (options) => withFullPaths(requireImage(image(options)), folder);
  if (typeof image === 'string') return image;
  const resolved = (sources: Readonly<Record<string, string>>) =>
    Object.fromEntries(Object.entries(sources).map(([place, source]) => [place, resolve(folder, source)]));
  if (!('dockerfile' in image)) return 'files' in image ? { ...image, files: resolved(image.files ?? {}) } : image;
  const { dockerfile, context } = image;
  const inFull = { ...image, dockerfile: resolve(folder, dockerfile) };
  if (context === undefined) return inFull;
  if (typeof context === 'string') return { ...inFull, context: resolve(folder, context) };
  return { ...inFull, context: resolved(context) };
}
