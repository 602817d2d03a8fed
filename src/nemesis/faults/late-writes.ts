import { present } from '../../base/assert.ts';
import { UsageError } from '../../base/errors.ts';
import { formatList, plural } from '../../base/format.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { dependenciesOf, survives } from '../../system/dependencies.ts';
import { counted, defineKind, type NemesisKind } from '../nemesis.ts';
import { onNodes } from '../targets.ts';

/**
 * The nemesis that delays SQL writes to make race conditions more likely. For example, if a request
 * reads a row and then updates it, another request gets more time to read the old row.
 */
export const lateWrites: NemesisKind = defineKind({
  name: 'late-writes',
  summary: 'makes SQL writes wait before they run or before they commit',
  options: {},
  needsSimulator: true,
  // It has a scenario of its own, whose load provokes races.
  isSwarmDefault: () => false,
  validate: ({ name }, { system, label }) => {
    if (databasesWithLateWrites(system).length === 0) {
      const message = `${label} has no PostgreSQL server, whose writes --nemesis ${name} delays`;
      throw new UsageError('bad-option', message, {
        remedy: 'Add postgres() to its dependencies, or omit the nemesis.',
      });
    }
  },
  target: (cluster) => onNodes(cluster, {}),
  create: () => async (cluster) => ({ nodes: databasesWithLateWrites(cluster.system) }),
  isInjectable: ({ databases }) => databases !== null,
  createFault: ({ nodes }, cluster) => {
    const databases = present(cluster.databases, 'the cluster cannot delay writes');
    return {
      description: nodes.join(' '),
      title: `delay SQL writes in ${formatList(nodes)}`,
      effects: [{ kind: 'delaying', nodes }],
      leavesQuorum: true,
      hit: [],
      inject: async (fault) => {
        databases.delayWrites(fault, nodes);
        // No write has been delayed yet. `heal` reports whether the fault had an effect.
        return { evidence: [], effective: false, observed: {} };
      },
      heal: async (fault) => {
        const { run, commit } = databases.heal(fault);
        const evidence = [`${plural(run, 'write')} waited before running, and ${commit} before committing`];
        return { evidence, ...counted(run + commit), observed: { run, commit } };
      },
    };
  },
  randomOptions: () => ({}),
});

/** The names of the dependencies that list `late-writes` among the faults that they survive. */
export function databasesWithLateWrites(system: SystemDefinition): readonly string[] {
  return [...dependenciesOf(system)]
    .filter(([, database]) => survives(database, lateWrites.name))
    .map(([name]) => name);
}
