import type { SystemDefinition } from './definition.ts';
import { dependenciesOf, optionalDependenciesOf } from './dependencies.ts';
import { existingNodesOf } from './image.ts';

/** Whether every error of a system needs an explanation. See `expectedErrors`. */
export function isService(system: SystemDefinition): boolean {
  const { expectedErrors, status, program, nodes } = system;
  if (expectedErrors !== undefined || optionalDependenciesOf(system).length > 0) {
    return true;
  }
  const dependencyCount = dependenciesOf(system).size;
  const nodeCount = nodes ?? (existingNodesOf(system)?.names.length ?? Infinity) - dependencyCount;
  const signs = [program !== undefined, dependencyCount > 0, nodeCount <= 2];
  return status === undefined && signs.filter(Boolean).length >= 2;
}
