// Validates the faults that erase or damage a node's data. They are refused in any configuration in
// which even a correct system could fail the test, and wherever the user may still need the data.

import { UsageError } from '../../base/errors.ts';
import { formatList } from '../../base/format.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import { allowsOneTarget } from '../../nemesis/faults/membership.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { damagesFiles, formatNemesis } from '../../nemesis/spec.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { existingNodesOf } from '../../system/image.ts';
import type { RunSpec } from './run-spec.ts';

/**
 * Throws a UsageError if the run would use nodes that the harness has not created, without the
 * user's word that their data may be lost. A run without faults writes to them too.
 */
export function requireDisposableData(spec: RunSpec, system: SystemDefinition): void {
  const existing = existingNodesOf(system);
  if (existing !== null && !existing.isDisposable && capabilitiesOf(spec).runsProcesses) {
    const message = `a run may destroy the data of ${formatList(existing.names)} in ${existing.group}, including their volumes and host folders`;
    throw new UsageError('not-disposable', message, {
      remedy:
        "If that data may be lost, set `disposable: true` in the system's `image`. Otherwise test a copy. Nothing was changed.",
    });
  }
}

/** Throws a UsageError if damage to files or a change of members does not fit the run. */
export function validateDataFault(nemesis: NemesisSpec, spec: RunSpec, system: SystemDefinition): void {
  const [problem] = [
    ...(nemesis.name === 'membership' ? membershipProblems(nemesis, spec, system) : []),
    ...(damagesFiles(nemesis) ? damageProblems(nemesis, spec, system) : []),
  ];
  if (problem !== undefined) {
    throw new UsageError('bad-nemesis', `nemesis ${formatNemesis(nemesis)} ${problem}`, {
      remedy: 'Change the options or the system to meet this requirement, or remove this nemesis from --nemesis.',
    });
  }
}

/**
 * The option `shape` selects the kind of membership change. The shape `wipe` removes a node and
 * brings it back with an empty disk. All other shapes need the action `changeMembers`.
 */
function* membershipProblems({ options }: NemesisSpec, spec: RunSpec, { actions }: SystemDefinition) {
  const { shape } = options;
  const needed = shape === 'wipe' ? 'removeMember' : 'changeMembers';
  if (shape !== undefined && actions?.[needed] === undefined) {
    yield `needs actions.${needed}`;
  }
  // The remaining checks apply only if every change is a wipe: either the user has asked for that,
  // or the system supports no other shape.
  if (shape !== 'wipe' && actions?.changeMembers !== undefined) {
    return;
  }
  if (spec.nodes.length < 3) {
    yield 'needs at least three nodes to replace one';
  }
  if (!allowsOneTarget(new Map(Object.entries(options)))) {
    yield 'can replace only one node at a time';
  }
}

function* damageProblems({ options }: NemesisSpec, spec: RunSpec, system: SystemDefinition) {
  // `nodes=n1+n2` names the nodes to damage. Without that option, at least one node is damaged.
  const named = options['nodes']?.split('+');
  if (2 * (named?.length ?? 1) >= spec.nodes.length || named?.some((node) => !spec.nodes.includes(node))) {
    yield 'may damage only a minority of three or more nodes';
  }
  if (spec.nemeses.some((other) => damagesFiles(other) && other.options['nodes'] !== options['nodes'])) {
    yield 'must have the same nodes= as the others with files=';
  }
  if (spec.nemeses.some(({ name }) => name === 'membership')) {
    yield 'cannot run with membership, which could leave no majority of undamaged nodes';
  }
  if (options['fault'] === 'rollback' && !spec.nemeses.every(damagesFiles)) {
    yield 'cannot run with other faults, because a node cannot detect that its files were rolled back, so a further fault could make even a correct system lose data';
  }
  if (system.observer !== undefined) {
    yield "cannot run with the system's observer, whose rules would blame a node for what it has lost";
  }
  if (capabilitiesOf(spec).runsProcesses && existingNodesOf(system) !== null) {
    yield 'does lasting damage, so it needs containers that the run creates';
  }
}
