import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import type { Cluster, Link } from '../../../src/cluster/cluster.ts';
import { Groups } from '../../../src/cluster/groups.ts';
import {
  type Connectivity,
  connectivity,
  cutLinks,
  describePartition,
  type PartitionShape,
} from '../../../src/nemesis/faults/partition-shapes.ts';
import { createNemesis, parseNemesis } from '../../../src/nemesis/spec.ts';

const nodes = ['n1', 'n2', 'n3', 'n4', 'n5'];

/** The nodes whose messages each node still receives, such as `n1: n2 n3`. */
function reachability(cut: readonly Link[]): string[] {
  return nodes.map((to) => {
    const from = nodes.filter((node) => node !== to && !cut.some((link) => link.from === node && link.to === to));
    return `${to}: ${from.join(' ')}`;
  });
}

it.each<[PartitionShape, readonly (readonly string[])[], readonly string[], Connectivity, string]>([
  [
    'halves',
    [
      ['n1', 'n2'],
      ['n3', 'n4', 'n5'],
    ],
    ['n1: n2', 'n2: n1', 'n3: n4 n5', 'n4: n3 n5', 'n5: n3 n4'],
    { isolated: ['n1', 'n2'], hub: null },
    'n1 n2 | n3 n4 n5',
  ],
  [
    'one-way',
    [['n1'], ['n2', 'n3', 'n4', 'n5']],
    ['n1: n2 n3 n4 n5', 'n2: n3 n4 n5', 'n3: n2 n4 n5', 'n4: n2 n3 n5', 'n5: n2 n3 n4'],
    { isolated: ['n1'], hub: null },
    'n1 cannot send to n2 n3 n4 n5',
  ],
  [
    'bridge',
    [['n1', 'n2'], ['n3'], ['n4', 'n5']],
    ['n1: n2 n3', 'n2: n1 n3', 'n3: n1 n2 n4 n5', 'n4: n3 n5', 'n5: n3 n4'],
    { isolated: [], hub: 'n3' },
    'n1 n2 | n4 n5, bridged by n3',
  ],
  [
    'ring',
    [['n1', 'n3', 'n5', 'n2', 'n4']],
    ['n1: n3 n4', 'n2: n4 n5', 'n3: n1 n5', 'n4: n1 n2', 'n5: n2 n3'],
    { isolated: ['n2', 'n5'], hub: 'n1' },
    'ring n1 n3 n5 n2 n4',
  ],
  [
    'hosts',
    [['n1', 'n4'], ['n2', 'n5'], ['n3']],
    ['n1: n4', 'n2: n5', 'n3: ', 'n4: n1', 'n5: n2'],
    { isolated: ['n2', 'n3', 'n5'], hub: null },
    'n1 n4 | n2 n5 | n3',
  ],
])('%s', (shape, groups, reachable, expected, description) => {
  const cut = cutLinks(shape, groups);
  expect(reachability(cut)).toEqual(reachable);
  expect(connectivity(nodes, cut)).toEqual(expected);
  expect(describePartition(shape, groups)[0]).toBe(description);
});

it.each<[PartitionShape, string, string]>([
  ['halves', 'n1 n2 | n3', 'cut off n1 and n2 from n3'],
  ['halves', 'n1 n2 | n3 | n4', 'cut off (n1 n2), n3 and n4 from each other'],
  ['bridge', 'n1 | n5 | n2 | n3', 'cut off n1, n2 and n3 from each other; all still reach n5'],
])('says a %s partition of %s in a sentence', (shape, text, title) => {
  const groups = text.split(' | ').map((group) => group.split(' '));
  expect(describePartition(shape, groups)[1]).toBe(title);
});

it('first partitions machines if there are several, and refuses to if there is one', async () => {
  const random = seededRandom(1);
  const hosts = [0, 1].map((machine) => nodes.filter((_, index) => index % 2 === machine));
  const nemesis = createNemesis(parseNemesis('partition'), { random, nodes, hosts });
  const partitions = { hasLink: () => true };
  const cluster = { nodes, hosts, partitions, system: {} } as unknown as Cluster;
  const groups = new Groups(cluster, nodes);
  Object.assign(cluster, { groups, view: groups.focused });
  expect((await nemesis.choose(cluster)).target).toEqual({
    shape: 'hosts',
    groups: [
      ['n1', 'n3', 'n5'],
      ['n2', 'n4'],
    ],
  });
  expect(() => createNemesis(parseNemesis('partition:shape=hosts'), { random, nodes })).toThrow('one machine');
});

it('lets every node of a ring reach a different majority', () => {
  for (const count of [4, 5, 6, 7, 9]) {
    const ring = Array.from({ length: count }, (_, index) => `n${index + 1}`);
    const cut = cutLinks('ring', [ring]);
    const majorities = ring.map((to) =>
      ring.filter((from) => !cut.some((link) => link.from === from && link.to === to)),
    );
    for (const node of majorities) {
      expect(node.length).toBeGreaterThan(count / 2);
    }
    expect(new Set(majorities.map((node) => node.join(' '))).size).toBe(count);
  }
});
