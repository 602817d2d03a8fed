// Decides which backends can run a system.

import type { SystemDefinition } from './definition.ts';
import { dependenciesOf } from './dependencies.ts';
import { existingNodesOf } from './image.ts';

/** Returns the descriptions of a system's node program and all of its dependencies. */
function allPrograms(system: SystemDefinition): readonly Pick<SystemDefinition, 'program' | 'image' | 'simulate'>[] {
  return [system, ...dependenciesOf(system).values()];
}

/** Whether a system's nodes and dependencies can run in containers. */
export function canRunInDocker(system: SystemDefinition): boolean {
  return (
    existingNodesOf(system) !== null ||
    allPrograms(system).every(({ image, program }) => (image ?? program) !== undefined)
  );
}

/** Whether a system's nodes and dependencies can run in a simulation. */
export function canBeSimulated(system: SystemDefinition): boolean {
  return allPrograms(system).every(({ simulate, program }) => (simulate ?? program) !== undefined);
}

/**
 * Returns a hint to use another backend, with a leading space, for the end of an error's remedy.
 * Returns an empty string if that backend cannot run the system.
 */
export function suggestBackend(backend: 'docker' | 'sim', system: SystemDefinition): string {
  if (backend === 'sim') {
    return canBeSimulated(system) ? ' Or simulate the system: --backend sim.' : '';
  }
  return canRunInDocker(system) ? ' Or run the system in Docker: --backend docker.' : '';
}
