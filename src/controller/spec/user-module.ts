// Loads the code that a run's options name: its system, workload and nemeses. Each may be the name
// of a built-in one, the path of a user's module, or a definition that a test passes inline. What
// comes out is validated, and the paths in it are absolute.

import { statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { UsageError, unknownNameError } from '../../base/errors.ts';
import type { ValuesOf } from '../../base/options.ts';
import { withoutWatchdog } from '../../base/subprocess/watchdog.ts';
import { defineNemesis, type NemesisDefinition, toNemesisKind } from '../../nemesis/define-nemesis.ts';
import type { NemesisKind, NemesisSpec, UserNemeses } from '../../nemesis/nemesis.ts';
import { isModule, nemesisKinds } from '../../nemesis/spec.ts';
import { canBeSimulated } from '../../system/backends.ts';
import { defineSystem, requireImage } from '../../system/define-system.ts';
import type { Dependency, SystemDefinition } from '../../system/definition.ts';
import { dependenciesOf } from '../../system/dependencies.ts';
import { recordEnvironment } from '../../system/module-environment.ts';
import { withRaftLibrary } from '../../system/raft-library.ts';
import { findShippedSystem, shippedFileOf, shippedSystems } from '../../system/shipped.ts';
import { defineWorkload } from '../../workload/define-workload.ts';
import type { Workload, WorkloadOptions } from '../../workload/workload.ts';
import { getWorkload, workloads } from '../../workload/workloads.ts';
import { inlineModule } from './command.ts';
import { builtInSystems, type Definitions } from './definitions.ts';
import { harnessModules, loadModule, loadShippedModule } from './load-module.ts';
import type { codeOptions, NemesisChoice, WorkloadChoice } from './run-options.ts';

export interface LoadedSystem {
  /**
   * The path of the module, the name of a shipped one, or `<name>` for an inline definition. Null
   * for a built-in system.
   */
  readonly module: string | null;
  readonly definition: SystemDefinition;
}

export interface LoadedWorkload {
  readonly module: string | null;
  readonly definition: Workload;
  readonly options: WorkloadOptions;
}

/** The loaded system, workload and nemeses that a run's options refer to. */
export interface LoadedCode {
  readonly system: LoadedSystem;
  readonly workload?: LoadedWorkload | undefined;
  readonly nemeses?: readonly NemesisSpec[];
  readonly userNemeses?: UserNemeses | undefined;
}

/**
 * Loads the system, workload and nemeses that the options refer to. Throws a UsageError if a module
 * is missing or its definition is invalid.
 */
export async function loadCode({ system, workload, nemeses }: ValuesOf<typeof codeOptions>): Promise<LoadedCode> {
  const loaded = await loadSystem(system);
  return {
    system: loaded,
    ...(workload && { workload: await loadWorkload(workload, loaded.definition) }),
    ...(nemeses && (await loadNemeses(nemeses))),
  };
}

export function definitionsOf({ system, workload, userNemeses }: LoadedCode): Definitions {
  // A definition returned here takes precedence over the system that a `RunSpec` names. So omit the
  // built-in system: it is also loaded when `--system` is not given, and would then replace the
  // system that a stored run tested. A run that does test it looks it up by name.
  return {
    system: system.module === null ? undefined : system.definition,
    workload: workload?.definition,
    userNemeses,
  };
}

/**
 * Looks up a built-in or shipped system by name, or loads it from a module that contains
 * `export default defineSystem({ ... })`.
 */
export async function loadSystem(system: string | SystemDefinition = builtInSystems[0].name): Promise<LoadedSystem> {
  if (typeof system !== 'string') {
    return prepareSystem(system, inlineModule(system), null);
  }
  const definition = builtInSystems.find(({ name }) => name === system);
  if (definition !== undefined) {
    return { module: null, definition };
  }
  const shipped = findShippedSystem(system);
  if (shipped === undefined && !isModule(system)) {
    const names = [...builtInSystems, ...shippedSystems].map(({ name }) => name);
    throw unknownNameError('bad-option', 'system', system, names, 'For your own, give a path, such as ./system.ts.');
  }
  // Load the module, and record which environment variables it reads.
  const file = shipped ? shippedFileOf(shipped) : resolve(system);
  const load = () => (shipped ? loadShippedModule(shipped) : loadModule('--system', system));
  return prepareSystem((await recordEnvironment(file, load)) as SystemDefinition, system, file);
}

/**
 * Validates a system definition and prepares it for use in runs. `name` identifies the system in
 * error messages. `file` is the module that contains the definition, and relative paths in the
 * definition are resolved against its folder. If `file` is null, they are resolved against the
 * current directory.
 */
export async function prepareSystem(input: SystemDefinition, name: string, file: string | null): Promise<LoadedSystem> {
  // If the system declares `raftLibrary`, add the fields that follow from using that library.
  const definition = withRaftLibrary(defineSystem(input));
  const folder = file === null ? process.cwd() : dirname(file);
  const resolved = { ...definition, ...resolveFiles(definition, folder, name) };

  if (definition.upgradeTo !== undefined) {
    resolved.upgradeTo = resolveUpgradePaths(definition.upgradeTo, folder);
  }
  const dependencies = [...dependenciesOf(definition)].map(
    ([dependency, config]) => [dependency, { ...config, ...resolveFiles(config, folder, name) }] as const,
  );
  if (dependencies.length > 0) {
    resolved.dependencies = Object.fromEntries(dependencies);
  }

  if (!canBeSimulated(resolved)) {
    return { module: name, definition: resolved };
  }
  const { simulatedSystem } = await import('../../simulator/nodejs/simulated-system.ts');
  // In the simulation, the user's module must get this process's instances of raft-chaos's modules.
  const module = file === null ? null : { file, harnessModules: await harnessModules() };
  return { module: name, definition: simulatedSystem(resolved, module) };
}

/**
 * The program and image of a system or dependency, with paths made absolute. Its `prepare` hook is
 * given `folder`, so that the hook can resolve paths too.
 */
function resolveFiles(
  { program, image, prepare }: Omit<Dependency, 'survives' | 'status'>,
  folder: string,
  module: string,
): Pick<Dependency, 'program' | 'image' | 'prepare'> {
  return {
    ...(prepare && { prepare: (request) => prepare({ ...request, folder }) }),
    ...(program === undefined ? {} : { program: requireProgram(resolve(folder, program), module) }),
    ...(image === undefined ? {} : { image: resolveImagePaths(image, folder) }),
  };
}

function requireProgram(file: string, module: string): string {
  if (statSync(file, { throwIfNoEntry: false })?.isFile() === true) {
    return file;
  }
  throw new UsageError('bad-system', `program of ${module}: there is no file ${file}`, {
    remedy: 'Check the path, which is relative to the module. If the file is a build output, build it first.',
  });
}

/** Returns the specs of all nemeses that the options list, and loads the user-defined ones. */
async function loadNemeses(choices: readonly NemesisChoice[]): Promise<Pick<LoadedCode, 'nemeses' | 'userNemeses'>> {
  const nemeses: NemesisSpec[] = [];
  const userNemeses = new Map<string, NemesisKind>();
  const seenInline = new Set<NemesisDefinition>();
  for (const { definition, ...choice } of choices) {
    const spec = definition === undefined ? choice : { ...choice, name: inlineModule(definition) };
    nemeses.push(spec);
    if (!isModule(spec.name)) {
      continue;
    }

    const loaded = definition ?? (await loadModule('--nemesis', spec.name));
    const kind = toNemesisKind(defineNemesis(loaded as NemesisDefinition));
    // One nemesis may be listed several times, with different options. Take it out of the map for
    // the name check below, so that it does not conflict with itself. A different inline definition
    // with the same name stays in the map, and is reported.
    if (definition === undefined || seenInline.has(definition)) {
      userNemeses.delete(spec.name);
    } else {
      seenInline.add(definition);
    }
    if ([...nemesisKinds, ...userNemeses.values()].some(({ name }) => name === kind.name)) {
      const remedy = 'Rename the nemesis.';
      throw new UsageError('bad-nemesis', `${spec.name}: a nemesis named ${kind.name} already exists`, { remedy });
    }
    userNemeses.set(spec.name, kind);
  }
  return { nemeses, userNemeses };
}

/**
 * Looks up a workload by name, or loads it from a module that contains
 * `export default defineWorkload({ ... })`.
 */
export async function loadWorkload(choice: WorkloadChoice, system?: SystemDefinition): Promise<LoadedWorkload> {
  const { workload: given, options } = choice;
  // A system may translate a name into another workload.
  const isName = typeof given === 'string' && !isModule(given);
  const workload = isName ? (system?.tuning?.resolveWorkload?.(given) ?? given) : given;
  const isString = typeof workload === 'string';
  if (isString && !isModule(workload)) {
    return { module: null, definition: getWorkload(workload), options };
  }

  const definition = defineWorkload(isString ? ((await loadModule('--workload', workload)) as Workload) : workload);
  if (workloads.some(({ name }) => name === definition.name)) {
    const remedy = 'Rename your workload.';
    throw new UsageError('bad-workload', `a workload named ${definition.name} already exists`, { remedy });
  }
  return { module: isString ? workload : inlineModule(definition), definition, options };
}

/** Makes the local paths of an image absolute, also in what an `image` function returns. */
function resolveImagePaths<Image extends NonNullable<SystemDefinition['image']>>(image: Image, folder: string): Image;
function resolveImagePaths(image: NonNullable<SystemDefinition['image']>, folder: string): typeof image {
  if (typeof image === 'function') {
    return cachedImage(image, (returned) => resolveImagePaths(requireImage(returned), folder));
  }
  if (typeof image === 'string') {
    return image;
  }

  const resolveSources = (sources: Readonly<Record<string, string>>) =>
    Object.fromEntries(Object.entries(sources).map(([destination, source]) => [destination, resolve(folder, source)]));
  if (!('dockerfile' in image)) {
    return 'files' in image ? { ...image, files: resolveSources(image.files ?? {}) } : image;
  }

  const { dockerfile, context } = image;
  const absolute = { ...image, dockerfile: resolve(folder, dockerfile) };
  if (context === undefined) {
    return absolute;
  }
  if (typeof context === 'string') {
    return { ...absolute, context: resolve(folder, context) };
  }
  return { ...absolute, context: resolveSources(context) };
}

/** Like `resolveImagePaths`, but a function may return no image. */
function resolveUpgradePaths(upgradeTo: NonNullable<SystemDefinition['upgradeTo']>, folder: string): typeof upgradeTo {
  if (typeof upgradeTo !== 'function') {
    return resolveImagePaths(upgradeTo, folder);
  }
  return cachedImage(upgradeTo, (image) =>
    image === undefined ? image : resolveImagePaths(requireImage(image), folder),
  );
}

/**
 * A function that returns an image may compile or download the server, which is slow. So call it
 * only once for all nodes, and suspend the watchdog meanwhile.
 */
function cachedImage<Options, Image>(create: (options: Options) => Image, finish: (image: Image) => Image) {
  const images = new Map<string, Image>();
  return (options: Options) =>
    images.getOrInsertComputed(JSON.stringify(options), () => finish(withoutWatchdog(() => create(options))));
}
