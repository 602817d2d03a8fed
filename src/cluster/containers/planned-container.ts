import type { ClusterInfo, NodeDescriptor } from '../../system/cluster-info.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { resolveNodeField } from '../../system/node-config.ts';
import { programEnvironment } from '../../system/program.ts';

/**
 * The command, environment and files for a node's container, as specified by the system definition.
 */
export interface PlannedContainer {
  /** The command to run, or undefined to use the image's default. */
  readonly command: readonly string[] | undefined;
  readonly environment: Readonly<Record<string, string>>;
  /** Contents of additional files, by absolute path. */
  readonly files: Readonly<Record<string, string>>;
}

export function plannedContainer(system: SystemDefinition, node: NodeDescriptor, plan: ClusterInfo): PlannedContainer {
  return {
    command: resolveNodeField(system, 'command', node, plan),
    environment: programEnvironment(system, node, plan),
    files: resolveNodeField(system, 'files', node, plan) ?? {},
  };
}
