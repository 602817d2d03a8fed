// Finds the environment, working directory and package of a system's `program`, the Node.js script
// that its nodes run.

import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { present } from '../base/assert.ts';
import type { ClusterInfo, NodeDescriptor } from './cluster-info.ts';
import type { SystemDefinition } from './definition.ts';
import { dependenciesOf, programOf } from './dependencies.ts';
import { resolveNodeField } from './node-config.ts';

/**
 * Returns the environment variables that a node gets in addition to its machine's defaults. Every
 * way of running a system's `program` uses this function, so the program sees the same variables
 * everywhere.
 */
export function programEnvironment(
  system: SystemDefinition,
  node: NodeDescriptor,
  cluster: ClusterInfo,
): Readonly<Record<string, string>> {
  const overrides = resolveNodeField(system, 'environment', node, cluster);
  if (system.program === undefined) {
    return overrides ?? {};
  }
  const names = cluster.nodes.map(({ name }) => name);
  return { PORT: String(system.port), NODE_NAME: node.name, NODES: names.join(','), ...overrides };
}

/**
 * Returns the definition of the program that runs on the node or dependency `name`. If a dependency
 * has a `prepare` hook, for example to run migrations, this calls the hook first. The fields that
 * the hook returns override those of the definition.
 */
export async function prepareProgram(
  system: SystemDefinition,
  name: string,
  cluster: ClusterInfo,
): Promise<ReturnType<typeof programOf>> {
  const { prepare } = dependenciesOf(system).get(name) ?? {};
  if (prepare === undefined) {
    return programOf(system, name);
  }

  // `prepare` may cache its result, so it must see the same environment in every run. Replace what
  // varies between runs (addresses, the cluster's ID and the seed) with fixed values.
  const byName = (node: NodeDescriptor): NodeDescriptor => ({ name: node.name, host: node.name });
  const nodes = cluster.nodes.map(byName);
  const dependencies = cluster.dependencies.map(byName);
  const anyRun = { ...cluster, id: 'prepare', seed: 0, nodes, dependencies };
  const environment = resolveNodeField(system, 'environment', present(nodes[0], 'there are no nodes'), anyRun) ?? {};
  return { ...programOf(system, name), ...(await prepare({ name, folder: process.cwd(), environment })) };
}

/**
 * Returns a program's package folder, which is also its working directory. This is the nearest
 * enclosing folder with a package.json, or the program's own folder if there is none. For a program
 * in `node_modules`, it is the project that has installed it, as with `npx`.
 */
export function programFolder(program: string): string {
  const [, project] = /^(.+?)[\\/]node_modules[\\/]/.exec(program) ?? [];
  const parent = dirname(program);
  return project ?? ancestorFolders(parent).find((folder) => existsSync(join(folder, 'package.json'))) ?? parent;
}

/** Whether a file belongs to an installed package, and not to the user's own code. */
export function isInPackage(file: string): boolean {
  return /(^|[\\/])node_modules[\\/]/.test(file);
}

/** Returns a folder and all of its ancestors. */
export function ancestorFolders(folder: string): readonly string[] {
  const parent = dirname(folder);
  return parent === folder ? [folder] : [folder, ...ancestorFolders(parent)];
}

const packageTypes = new Map<string, string | null>();

/**
 * The `type` field from the nearest `package.json` above a file or folder. Null if the field is
 * absent.
 */
export function packageType(path: string): string | null {
  const folder = dirname(path);
  return packageTypes.getOrInsertComputed(folder, () => {
    const manifest = join(folder, 'package.json');
    if (existsSync(manifest)) {
      return (JSON.parse(readFileSync(manifest, 'utf8')) as { type?: string }).type ?? null;
    }
    return dirname(folder) === folder ? null : packageType(folder);
  });
}
