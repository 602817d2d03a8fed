import type { SystemDefinition } from './definition.ts';
import { dependenciesOf } from './dependencies.ts';
import { existingNodesOf } from './image.ts';

/** Whether a dependency's name is that of an outside host, such as `api.stripe.com`. */
export function isOutsideHost(name: string): boolean {
  return name.includes('.');
}

/**
 * Returns the names of the stubs. A database such as `postgres()`, recognized by having `simulate`
 * but no `program`, is never a stub, even if its name is a host name. A system whose nodes already
 * run in Compose or Kubernetes has no stubs.
 */
export function stubsOf(system: SystemDefinition): readonly string[] {
  if (existingNodesOf(system) !== null) {
    return [];
  }
  return [...dependenciesOf(system)]
    .filter(([name, { program, simulate }]) => isOutsideHost(name) && (program !== undefined || simulate === undefined))
    .map(([name]) => name);
}

export function unknownHostWarning(host: string): string {
  return `calls to ${host} failed, because it has no stub in \`dependencies\``;
}
