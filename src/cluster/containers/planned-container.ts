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

/**
 * Evaluates the system definition for one node. A program that uses the Raft library also gets the
 * probe (node/probe), which reports the node's status and is preloaded through `NODE_OPTIONS`.
 * `inherited` lists the image's environment variables as `NAME=value`, so that the image's own
 * `NODE_OPTIONS` are kept.
 */
export function plannedContainer(
  system: SystemDefinition,
  node: NodeDescriptor,
  plan: ClusterInfo,
  inherited: readonly string[] = [],
): PlannedContainer {
  const planned = {
    command: resolveNodeField(system, 'command', node, plan),
    environment: programEnvironment(system, node, plan),
    files: resolveNodeField(system, 'files', node, plan) ?? {},
  };
  return system.raftLibrary === undefined ? planned : withProbe(planned, inherited);
}

function withProbe({ command, environment, files }: PlannedContainer, inherited: readonly string[]): PlannedContainer {
  const path = '/etc/raft-chaos/probe.cjs';
  const prefix = 'NODE_OPTIONS=';
  const options = inherited.findLast((variable) => variable.startsWith(prefix))?.slice(prefix.length) ?? '';
  return {
    command,
    environment: withPreload({ NODE_OPTIONS: options, ...environment }, path),
    files: { ...files, [path]: readFileSync(probeFile, 'utf8') },
  };
}
