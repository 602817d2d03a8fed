import { readFileSync } from 'node:fs';
import type { ClusterInfo, NodeDescriptor } from '../../system/cluster-info.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { resolveNodeField } from '../../system/node-config.ts';
import { programEnvironment } from '../../system/program.ts';
import { probeFile, withPreload } from '../../system/raft-library.ts';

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
  const planned = {
    command: resolveNodeField(system, 'command', node, plan),
    environment: programEnvironment(system, node, plan),
    files: resolveNodeField(system, 'files', node, plan) ?? {},
  };
  return system.raftLibrary === undefined ? planned : withProbe(planned);
}

function withProbe({ command, environment, files }: PlannedContainer): PlannedContainer {
  const path = '/etc/raft-chaos/probe.cjs';
  return {
    command,
    environment: withPreload(environment, path),
    files: { ...files, [path]: readFileSync(probeFile, 'utf8') },
  };
}
