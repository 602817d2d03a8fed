import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { askedDefinition } from './asked-definition.ts';
import type { ClusterPlan, PlannedNode, SystemDefinition } from './definition.ts';

/**
 * Returns the environment variables that a node gets in addition to its machine's defaults. Every way of running a system's `program` uses this
 * function, so the program sees the same variables everywhere.
 */
export function programEnvironment(
  system: SystemDefinition,
  node: PlannedNode,
  cluster: ClusterPlan,
): Readonly<Record<string, string>> {
  const own = askedDefinition(system, 'environment', node, cluster);
  if (system.program === undefined) return own ?? {};
  const names = cluster.nodes.map(({ name }) => name);
  return { PORT: String(system.port), NODE_NAME: node.name, NODES: names.join(','), ...own };
}

/**
 * Returns a program's package folder, which is also its working directory. This is the nearest enclosing folder with a package.json, or the program's
 * own folder if there is none.
 */
export function programFolder(program: string): string {
  const own = dirname(program);
  for (let folder = own; ; folder = dirname(folder)) {
    if (existsSync(join(folder, 'package.json'))) return folder;
    if (folder === dirname(folder)) return own;
  }
}
