// The options that narrow `partition` and `network` to the links between two sets of machines, or
// to one port, and what such a fault leaves of the cluster.

import * as v from 'valibot';
import { UsageError } from '../../base/errors.ts';
import { type Cluster, type Link, servingNodes } from '../../cluster/cluster.ts';
import { coordinatorsOf, dependenciesOf } from '../../system/dependencies.ts';
import type { Fault, NemesisOptions, NemesisSpec, RunOutline } from '../nemesis.ts';
import { leavesQuorum } from '../targets.ts';
import { connectivity } from './partition-shapes.ts';

export const scopeOptions = {
  between: 'only the links between these machines or groups, such as n1+n2 or etcd, and those in and=',
  and: 'the other side of between= (default: all other machines)',
  port: 'only the TCP and UDP packets from or to this port',
};

export type Sides = readonly [readonly string[], readonly string[]];

const portSchema = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535));
/** The field of a target that `parsePort` fills. */
export const portField = { port: v.optional(portSchema) };

/** Returns a target's field `port`, if the option is set. Throws a UsageError if it is invalid. */
export function parsePort({ port }: NemesisOptions, nemesis: string): { readonly port?: number } {
  if (port === undefined) {
    return {};
  }
  if (/^\d+$/.test(port) && v.is(portSchema, Number(port))) {
    return { port: Number(port) };
  }
  throw new UsageError('bad-nemesis', `nemesis ${nemesis}: port=${port} is not an integer from 1 to 65535`, {
    remedy: 'Give the port on which the machines listen for each other, as in port=2380.',
  });
}

export function atPort(links: readonly Link[], port: number | undefined): readonly Link[] {
  return port === undefined ? links : links.map((link) => ({ ...link, port }));
}

/** Continues a fault's description or title. */
export function onPort(port: number | undefined): string {
  return port === undefined ? '' : ` on port ${port}`;
}

/**
 * Parses the options `between` and `and`. Returns undefined without them, and otherwise a function
 * that lists the machines of both sides. A group that has vanished keeps its last members. Both
 * functions throw a UsageError.
 */
export function sidesChooser(options: NemesisOptions, nemesis: string): ((cluster: Cluster) => Sides) | undefined {
  const refusal = (problem: string, remedy: string) =>
    new UsageError('bad-nemesis', `nemesis ${nemesis}: ${problem}`, { remedy });
  const [first, second] = [options['between']?.split('+'), options['and']?.split('+')];
  if (first === undefined) {
    if (second !== undefined) {
      throw refusal('and= requires between=', 'Name both sides, as in between=n1+n2:and=n3.');
    }
    return undefined;
  }
  const rival = ['target', 'nodes', 'group'].find((option) => option in options);
  if (rival !== undefined) {
    throw refusal(`between= and ${rival}= are mutually exclusive`, 'Remove one of them.');
  }
  const repeated = [...first, ...(second ?? [])].find((name, index, names) => names.indexOf(name) !== index);
  if (repeated !== undefined) {
    throw refusal(`${JSON.stringify(repeated)} is named twice`, 'Name each machine or group once.');
  }

  const lastMembers = new Map<string, readonly string[]>();
  return ({ nodes, groups }) => {
    for (const { name, members } of groups.all.filter(({ name }) => name !== '')) {
      lastMembers.set(name, members);
    }
    const machinesOf = (name: string): readonly string[] => {
      const machines = nodes.includes(name) ? [name] : lastMembers.get(name);
      if (machines === undefined) {
        throw unknownName(nemesis, name, [...nodes, ...lastMembers.keys()]);
      }
      return machines;
    };
    const sideOf = (names: readonly string[]) => {
      const machines = names.flatMap(machinesOf);
      return nodes.filter((node) => machines.includes(node));
    };

    const side = sideOf(first);
    const other = second === undefined ? nodes.filter((node) => !side.includes(node)) : sideOf(second);
    if (other.length === 0) {
      throw refusal(`between=${first.join('+')} leaves no machine for the other side`, 'Name fewer, or add and=.');
    }
    return [side, other];
  };
}

/** Refuses unknown names before the run. Only the running nodes know the groups of a `status`. */
export function validateSides({ name: nemesis, options }: NemesisSpec, { system, nodes }: RunOutline): void {
  const known = [...nodes, ...dependenciesOf(system).keys(), ...coordinatorsOf(system).keys()];
  const names = ['between', 'and'].flatMap((option) => options[option]?.split('+') ?? []);
  const unknown = names.find((name) => name === '' || (system.status === undefined && !known.includes(name)));
  if (unknown !== undefined) {
    throw unknownName(nemesis, unknown, known);
  }
}

function unknownName(nemesis: string, name: string, known: readonly string[]): UsageError {
  return new UsageError('bad-nemesis', `nemesis ${nemesis}: there is no machine or group ${JSON.stringify(name)}`, {
    remedy: `Choose among ${known.join(', ')}. Separate several with +: between=n1+n2.`,
  });
}

/**
 * What remains of a cluster without `links`, which are those between two sides.
 *
 * Machines on neither side still reach both, so they may see no failure, and a correct system need
 * not fail over: a primary that has lost only its replica may refuse writes, and stay in office.
 * Such a fault leaves a quorum in just two cases. It is a `bridge` within a cluster of one group.
 * Or it parts nodes from their dependencies, and the cluster can do without one of the sides.
 */
export function reachBetween(
  cluster: Cluster,
  sides: Sides,
  links: readonly Link[],
): Pick<Fault, 'hit' | 'hub' | 'leavesQuorum'> {
  const [first, second] = sides;
  const serving = servingNodes(cluster);
  const ends = cluster.nodes.filter((node) => first.includes(node) || second.includes(node));
  const areDisjoint = ends.length === first.length + second.length;
  const isOneGroup = !cluster.groups.isSharded && serving.length === cluster.nodes.length;
  const isTwoWay = links.length === 2 * first.length * second.length;
  if (areDisjoint && (ends.length === cluster.nodes.length || (isOneGroup && isTwoWay))) {
    const { isolated: hit, hub } = connectivity(cluster.nodes, links);
    return { hit, hub: hub ?? undefined, leavesQuorum: leavesQuorum(cluster, hit, links) };
  }

  const dependencies = sides.find((side) => side.every((node) => !serving.includes(node)));
  const nodes = sides.find((side) => side.every((node) => serving.includes(node)));
  const spared = dependencies && nodes && [dependencies, nodes].find((side) => leavesQuorum(cluster, side, links));
  return { hit: spared ?? ends, leavesQuorum: spared !== undefined };
}
