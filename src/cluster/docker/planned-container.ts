import { askedDefinition } from '../../system/asked-definition.ts';
import type { ClusterPlan, PlannedNode, SystemDefinition } from '../../system/definition.ts';
import { programEnvironment } from '../../system/program.ts';

/** The command, environment and files for a node's container, as specified by the system definition. */
export interface PlannedContainer {
  /** The command to run, or undefined to use the image's default. */
  readonly command: readonly string[] | undefined;
  readonly environment: Readonly<Record<string, string>>;
  /** Contents of additional files, by absolute path. */
  readonly files: Readonly<Record<string, string>>;
}

export function plannedContainer(system: SystemDefinition, node: PlannedNode, plan: ClusterPlan): PlannedContainer {
  return {
    command: askedDefinition(system, 'command', node, plan),
    environment: programEnvironment(system, node, plan),
    files: askedDefinition(system, 'files', node, plan) ?? {},
  };
}
