// The nemesis that restarts nodes with another image, one at a time, with the leader last. A node
// keeps its version when the fault ends, so that the run's other faults meet it.
//
// With `halfway=`, only about half of each group is upgraded. The next fault restarts the same
// nodes (`stay`), or returns them to the old image (`rollback`), and so on in turn. Many systems
// switch to new formats once all nodes are upgraded, so no rollback follows that.

import * as v from 'valibot';
import { UsageError } from '../../base/errors.ts';
import { formatList } from '../../base/format.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import { readVersion } from '../../cluster/readiness.ts';
import { statusTimeoutsMs } from '../../cluster/reports.ts';
import { upgradeImageOf } from '../../system/image.ts';
import { defineKind, type Evidence, type Fault, type TargetOf } from '../nemesis.ts';
import { parseChoice, refuseIf } from '../options.ts';
import { onNodes } from '../targets.ts';
import { orderLeaderLast, rollingRestart } from './rolling.ts';

const halfwayChoices = ['stay', 'rollback'] as const;

const targetSchema = (cluster: Cluster) => onNodes(cluster, { step: v.optional(v.picklist(['halfway', 'rollback'])) });

/** The nodes of each cluster that run the new image, or are about to. */
const upgradedByCluster = new WeakMap<Cluster, Set<string>>();
const upgradedIn = (cluster: Cluster) => upgradedByCluster.getOrInsertComputed(cluster, () => new Set());

export const upgrade = defineKind({
  name: 'upgrade',
  impact: 'planned-change',
  summary: "upgrades the nodes one at a time to the image in the system's upgradeTo; they keep their data",
  options: {
    halfway: `one of ${halfwayChoices.join(', ')} (default: upgrade all nodes); upgrades about half of each group, so that versions stay mixed under other faults; with rollback, every second fault returns those nodes to the old image`,
  },
  missingField: (system, options) => (upgradeImageOf(system, options) ? null : 'upgradeTo'),
  traits: ({ halfway }) => ({
    changesImage: true,
    needsOwnContainer: true,
    ...(halfway !== undefined && { mixesVersions: true, minNodes: 2, needsSecondFault: halfway === 'rollback' }),
  }),
  validate: (spec, { system: { image, upgradeTo }, label, nodes, runsProcesses }) => {
    refuseIf(spec, 'halfway' in spec.options && nodes.length < 2, 'needs at least two nodes to mix versions');
    // An upgrade to the same image is a rolling restart, which can be simulated.
    if (!runsProcesses && upgradeTo !== image) {
      const message = `${label} cannot be simulated with the nemesis upgrade: upgradeTo is an image`;
      throw new UsageError('wrong-backend', message, { remedy: 'Choose other faults, or use --backend docker.' });
    }
  },
  target: targetSchema,
  create: (options, { random }) => {
    const halfway = 'halfway' in options ? parseChoice(options['halfway'], halfwayChoices, 'halfway') : undefined;
    return async (cluster) => {
      const ordered = await orderLeaderLast(cluster, random);
      if (halfway === undefined) {
        return { nodes: ordered };
      }
      const upgraded = ordered.filter((node) => upgradedIn(cluster).has(node));
      if (upgraded.length > 0) {
        return { nodes: upgraded, step: halfway === 'stay' ? 'halfway' : 'rollback' } as const;
      }
      return {
        nodes: halfOfEachGroup(ordered, random.pick([Math.floor, Math.ceil]), cluster),
        step: 'halfway',
      } as const;
    };
  },
  createFault,
});

/**
 * Takes nodes from the front, and leaves at least one. `round` decides the half of an odd group.
 */
function halfOfEachGroup(ordered: readonly string[], round: (size: number) => number, { groups }: Cluster): string[] {
  const taken: string[] = [];
  const hasRoom = (name: string): boolean => {
    const { members } = groups.get(name);
    return members.filter((member) => taken.includes(member)).length < Math.max(1, round(members.length / 2));
  };
  for (const node of ordered) {
    if (taken.length < ordered.length - 1 && groups.groupsOf(node).every(hasRoom)) {
      taken.push(node);
    }
  }
  return taken;
}

function createFault({ nodes, step }: TargetOf<typeof targetSchema>, cluster: Cluster): Fault {
  const upgraded = upgradedIn(cluster);
  const isRollback = step === 'rollback';
  const isComplete = () => servingNodes(cluster).every((node) => upgraded.has(node));
  const restartAll = (some: readonly string[]) =>
    rollingRestart(cluster, some, async (node) => {
      upgraded[isRollback ? 'delete' : 'add'](node);
      return `running ${await cluster.upgrade(node, isRollback ? 'old' : 'new')}`;
    });
  const fault: Fault = {
    description: nodes.join(', then '),
    effects: [
      { kind: 'restarted', nodes, by: 'kill' },
      { kind: 'reconfigured', nodes },
    ],
    ...restartAll(nodes),
  };
  if (step === undefined) {
    return fault;
  }

  let restarts = 0;
  return {
    ...fault,
    description: `${fault.description}${isRollback ? ', back to the old version' : ', and no others'}`,
    title: isRollback ? `roll ${formatList(nodes)} back to the old version` : `upgrade only ${formatList(nodes)}`,
    inject: async (name) => {
      const evidence: string[] = [];
      // Another upgrade may run meanwhile, and a shrunk run may lack the one to roll back.
      for (const node of nodes) {
        if (isComplete() || (isRollback && !upgraded.has(node))) {
          evidence.push(`${node}: spared, as ${isComplete() ? 'all nodes have' : 'it has not'} been upgraded`);
        } else {
          const restart = await restartAll([node]).inject(name);
          evidence.push(...restart.evidence);
          restarts += Number(restart.effective);
        }
      }
      const versions = await observeVersions(cluster);
      const observed = { restarts, ...versions.observed };
      return { evidence: [...evidence, ...versions.evidence], effective: restarts > 0, observed };
    },
    heal: async (name) => ({ ...(await fault.heal(name)), unnoticed: restarts === 0 || undefined }),
  };
}

/** Says which image each node has, and what the system's `version` reports for it. */
async function observeVersions(cluster: Cluster): Promise<Pick<Evidence, 'evidence' | 'observed'>> {
  const asking = servingNodes(cluster).map(async (node) => {
    const image = upgradedIn(cluster).has(node) ? 'new' : 'old';
    return [node, { image, version: await readVersion(cluster, node, statusTimeoutsMs.long) }] as const;
  });
  const versions = await Promise.all(asking);
  return {
    evidence: versions.map(
      ([node, { image, version }]) =>
        `${node} has the ${image} image${version === undefined ? '' : `, version ${version}`}`,
    ),
    observed: { versions: Object.fromEntries(versions) },
  };
}
