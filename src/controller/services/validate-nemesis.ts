import { UsageError } from '../../base/errors.ts';
import { httpErrors } from '../../nemesis/faults/http-errors.ts';
import { databasesWithLateWrites, lateWrites } from '../../nemesis/faults/late-writes.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { stubsOf } from '../../system/stubs.ts';

/** Throws a UsageError if the system, which `label` names, lacks the target of a nemesis. */
export function validateNemesis({ name, options }: NemesisSpec, system: SystemDefinition, label: string): void {
  if (name === httpErrors.name) {
    requireStubs(system, label, options['nodes']);
  }
  if (name === lateWrites.name && databasesWithLateWrites(system).length === 0) {
    throw new UsageError('bad-option', `${label} has no PostgreSQL server, whose writes --nemesis ${name} delays`, {
      remedy: 'Add postgres() to its dependencies, or omit the nemesis.',
    });
  }
}

/**
 * Throws a UsageError unless the system has a stub, and the nemesis option `nodes` names only
 * stubs.
 */
function requireStubs(system: SystemDefinition, label: string, nodes: string | undefined): void {
  const stubs = stubsOf(system);
  const other = nodes?.split('+').find((node) => !stubs.includes(node));
  if (stubs.length > 0 && other === undefined) {
    return;
  }
  const missing = other === undefined ? 'stub' : `stub ${other}`;
  const remedy =
    'A stub is a dependency that is named after its host, such as api.stripe.com. ' +
    'Compose projects and pods have none. See docs/guides/backends.md.';
  throw new UsageError('bad-nemesis', `${label} has no ${missing}, which --nemesis ${httpErrors.name} needs`, {
    remedy,
  });
}
