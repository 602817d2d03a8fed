import { expect, it } from 'vitest';
import { UsageError } from '../../src/base/errors.ts';
import { seededRandom } from '../../src/base/random.ts';
import { findLeader } from '../../src/cluster/status.ts';
import { createNemesis, getNemesisKind, isInjectable, parseNemesis } from '../../src/nemesis/spec.ts';
import { restartFault, withCluster } from './restart.fixtures.ts';
import { withOverrides } from './with-overrides.ts';

it('restarts the leader last, every second time at new addresses', () =>
  withCluster(async (cluster) => {
    const nemesis = createNemesis(parseNemesis('restart'), { random: seededRandom(1), nodes: cluster.nodes });
    const targets = [(await nemesis.choose(cluster)).target, (await nemesis.choose(cluster)).target];
    expect(targets.map(({ addresses }) => addresses).sort()).toEqual(['new', 'same']);
    for (const { nodes } of targets) {
      expect((nodes as string[]).at(-1)).toBe(await findLeader(cluster, 1000));
    }
  }));

it('times out on a node with another fault, and does not wait for a non-member', () =>
  withCluster(async (cluster) => {
    await getNemesisKind('membership')
      .createFault({ shape: 'remove', stages: [{ voters: ['n1', 'n2'], learners: [] }] }, cluster)
      .inject('members');
    const restartEvidence = async (node: string) =>
      (await restartFault(cluster, { nodes: [node], addresses: 'same' }).inject(node)).evidence[0];
    expect(await restartEvidence('n3')).toContain(', ready');
    await cluster.partitions.cut('cut', [
      { from: 'n1', to: 'n2' },
      { from: 'n2', to: 'n1' },
    ]);
    expect(await restartEvidence('n2')).toContain('not ready within 15 s');
  }));

it('refuses new addresses if the backend does not support them', () =>
  withCluster(async (cluster) => {
    const fixed = withOverrides(cluster, { addresses: null });
    expect(['restart:addresses=new', 'restart'].map((spec) => isInjectable(parseNemesis(spec), fixed))).toEqual([
      false,
      true,
    ]);
    const nemesis = createNemesis(parseNemesis('restart'), { random: seededRandom(1), nodes: cluster.nodes });
    for (const _ of [1, 2]) {
      expect((await nemesis.choose(fixed)).target).toMatchObject({ addresses: 'same' });
    }
    expect(() =>
      getNemesisKind('restart').createFault({ nodes: ['n1'], addresses: 'new', signal: 'kill' }, fixed),
    ).toThrow(UsageError);
  }));
