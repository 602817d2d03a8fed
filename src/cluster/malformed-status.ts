// Refuses a status whose `groups` break the rules of `GroupedStatus`. To ignore such a status would
// make its node look silent, and the system would be blamed for a mistake in its module.

import { UsageError } from '../base/errors.ts';
import { formatList } from '../base/format.ts';
import { foundText } from '../base/value-checks.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { coordinatorsOf } from '../system/dependencies.ts';

type Mistake = readonly [problem: string, remedy: string];

const machineFields = ['groups', 'boot', 'nowNs', 'wallMs'];

export const holdsRemedy = 'Give a function that takes a key and returns a boolean at once, or omit `holds`.';

export function malformedStatus(system: SystemDefinition, node: string, [problem, remedy]: Mistake): UsageError {
  return new UsageError('bad-system', `the system ${system.name}: the status of ${node} ${problem}`, { remedy });
}

/**
 * Returns the first mistake in a status that has `groups`. `nodeCount` counts the serving nodes.
 */
export function findMistake(
  system: SystemDefinition,
  node: string,
  status: { readonly groups?: unknown },
  nodeCount: number,
): Mistake | undefined {
  const coordinators = coordinatorsOf(system);
  if (coordinators.values().some((machines) => machines.includes(node))) {
    return ['has `groups`, but a coordinator is one group', 'Return a flat status, such as { isLeader }.'];
  }
  if (system.raftLibrary !== undefined) {
    return [
      'has `groups`, but `raftLibrary` stands for one Raft group of all nodes',
      'Replace `raftLibrary` with `isRaft: true`, or remove `groups`.',
    ];
  }
  if (!isPlainObject(status.groups)) {
    const remedy = "Give the node's state by the name of each group, as in { groups: { a: { isLeader } } }.";
    return [`has ${foundText(status.groups)} as \`groups\``, remedy];
  }
  const flat = Object.entries(status).filter(([field, value]) => value !== undefined && !machineFields.includes(field));
  if (flat.length > 0) {
    return [
      `has ${formatList(flat.map(([field]) => `\`${field}\``))} beside \`groups\``,
      "Put each group's state in its entry of `groups`. Only `boot`, `nowNs` and `wallMs` are allowed beside it.",
    ];
  }

  return Object.entries(status.groups)
    .values()
    .map(([name, state]): Mistake | undefined =>
      coordinators.has(name)
        ? [`has a group with the name of the coordinator ${name}`, 'Rename the group or the dependency.']
        : findMistakeInGroup(name, state, nodeCount),
    )
    .find((mistake) => mistake !== undefined);
}

function findMistakeInGroup(name: string, state: unknown, nodeCount: number): Mistake | undefined {
  if (name === '') {
    return ['has a group with an empty name', 'Name each group, and leave out one whose name is not known yet.'];
  }
  const found = (value: unknown, field: string) => `has ${foundText(value)} as ${field} of the group ${name}`;
  if (!isPlainObject(state)) {
    return [found(state, 'the state'), 'Give an object, such as { isLeader }, or leave the group out.'];
  }
  const { isLeader, quorum, holds } = state;
  if (isLeader !== undefined && typeof isLeader !== 'boolean') {
    return [found(isLeader, '`isLeader`'), 'Give true or false, or omit it if the group has no leader by design.'];
  }
  const isQuorum = typeof quorum === 'number' && Number.isInteger(quorum) && quorum >= 1 && quorum <= nodeCount;
  if (quorum !== undefined && !isQuorum) {
    return [found(quorum, '`quorum`'), `Give a number of members from 1 to ${nodeCount}, or omit it for a majority.`];
  }
  return holds === undefined || typeof holds === 'function' ? undefined : [found(holds, '`holds`'), holdsRemedy];
}

/** An array or a `Map` would pass for an object without fields. */
function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return Object.prototype.toString.call(value) === '[object Object]';
}
