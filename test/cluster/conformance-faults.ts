import { describe, expect, it, type TestContext } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import type { Cluster, Link } from '../../src/cluster/cluster.ts';
import { waitForBreakpoint } from '../../src/nemesis/breakpoint-wait.ts';
import { isInjectable, parseNemesis } from '../../src/nemesis/spec.ts';
import {
  callNode,
  codeOf,
  named,
  sampleUntil,
  status,
  until,
  untilBroadcast,
  untilDelivered,
  untilResponds,
} from './conformance-steps.ts';

type Part = 'network' | 'power' | 'disks' | 'clocks' | 'addresses' | 'pods' | 'breakpoints';
const parts: readonly (readonly [nemesis: string, part: Part])[] = [
  ['network', 'network'],
  ['power', 'power'],
  ['disk', 'disks'],
  ['clock', 'clocks'],
  ['restart:addresses=new', 'addresses'],
  ['delete-pod', 'pods'],
];

/**
 * Tests the faults that only some backends support, such as a power cut. This is part of the
 * conformance suite. All scenarios share a cluster, and each must leave it healthy.
 */
export function faultConformance(subject: () => Cluster, isAttached: () => boolean): void {
  /**
   * Skipped if the cluster does not support the fault. Another test checks which faults it
   * supports.
   */
  const scenario = <P extends Part>(
    title: string,
    part: P,
    body: (faults: NonNullable<Cluster[P]>, cluster: Cluster, context: TestContext) => Promise<void>,
  ): void => {
    it(title, (context) => {
      const cluster = subject();
      const faults = cluster[part];
      if (faults === null) {
        return context.skip(`the backend ${cluster.backend} has no ${part}`);
      }
      return cluster.drive(body(faults as NonNullable<Cluster[P]>, cluster, context));
    });
  };

  it('reports which faults it supports', () => {
    const cluster = subject();
    const has = parts.filter(([, part]) => cluster[part] !== null).map(([nemesis]) => nemesis);
    const lacks = parts.flatMap(([nemesis]) => (has.includes(nemesis) ? [] : [nemesis]));
    expect(lacks).toEqual([
      ...(isAttached() ? ['power', 'disk'] : []),
      ...(cluster.restartsNodes ? ['clock'] : []),
      ...(cluster.backend === 'sim' ? [] : ['restart:addresses=new']),
      ...(cluster.restartsNodes ? [] : ['delete-pod']),
    ]);
    const injectable = parts.filter(([nemesis]) => isInjectable(parseNemesis(nemesis), cluster));
    expect(injectable.map(([nemesis]) => nemesis)).toEqual(has);
  });

  scenario(
    'a deleted pod returns at another address, with its data and its cut links',
    'pods',
    async (pods, cluster) => {
      const [node, peer] = named(cluster.nodes);
      const address = () => / at (\S+)/.exec(pods.describe(node))?.[1];
      const before = address();
      await untilBroadcast(cluster, node, 'before the deletion');
      await cluster.partitions.cut('kept', [{ from: node, to: peer }]);
      await cluster.pause(node, 'signal');
      await pods.delete(node);
      expect(await cluster.unreachableNodes?.()).toEqual([node]);
      await cluster.restart(node);
      expect(address()).not.toBe(before);
      await untilResponds(cluster, node);
      const open = await cluster.partitions.probe?.();
      expect(open).toContainEqual({ from: peer, to: node });
      expect(open).not.toContainEqual({ from: node, to: peer });
      await cluster.healAll();
      await untilDelivered(cluster, node, ['before the deletion']);
    },
  );

  describe('degraded links', () => {
    scenario(
      'delay, lose, duplicate and reorder messages until they are healed',
      'network',
      async (network, cluster, context) => {
        const echo = network.echo ?? context.skip('test/simulator tests the simulated links');
        const [from, to] = named(cluster.nodes);
        const link: Link = { from, to };
        // A busy machine may answer an echo after its deadline, which looks like a loss. It may
        // also delay an echo as much as the fault does.
        const answeredEchoes = (maxMedianMs = 19) =>
          sampleUntil(
            cluster,
            'all echoes are answered',
            () => echo(link, 50, 64),
            ({ received, medianMs }) => received === 50 && medianMs! <= maxMedianMs,
          );
        const whole = await answeredEchoes();
        expect(whole).toMatchObject({ sent: 50, received: 50, duplicated: 0, reordered: 0 });

        await network.degrade('slow', [link], { delay: { kind: 'constant', ns: 20e6 } });
        const slow = await answeredEchoes(Number.POSITIVE_INFINITY);
        expect(slow).toMatchObject({ received: 50, duplicated: 0, reordered: 0 });
        expect(slow.medianMs).toBeGreaterThan(19);
        await network.restore('slow');

        await network.degrade('lossy', [link], { lossRatio: 0.5 });
        const lossy = await echo(link, 50, 64);
        expect(lossy.received).toBeGreaterThan(5);
        expect(lossy.received).toBeLessThan(45);
        await network.restore('lossy');

        await network.degrade('echoing', [link], { duplicateRatio: 0.5 });
        expect((await echo(link, 50, 64)).duplicated).toBeGreaterThan(5);
        await network.restore('echoing');

        await network.degrade('confused', [link], { reorderRatio: 0.5 });
        expect((await echo(link, 50, 64)).reordered).toBeGreaterThan(5);
        expect(await network.traffic(link)).toMatchObject({
          lost: expect.any(Number),
          duplicated: expect.any(Number),
          reordered: expect.any(Number),
        });
        await cluster.healAll();
        const healed = await answeredEchoes();
        expect(healed).toMatchObject({ sent: 50, received: 50, duplicated: 0, reordered: 0 });
      },
    );
  });

  scenario('a breakpoint ignores its exceptions', 'breakpoints', async (breakpoints, cluster) => {
    const [node] = named(cluster.nodes);
    const excepted = await breakpoints.set(
      node,
      { when: 'before', event: '*.wal', except: ['log *', '* /data/*'] },
      () => {},
    );
    let writing: Promise<void> | undefined;
    const trigger = () => (writing = untilBroadcast(cluster, node, 'past a breakpoint'));
    const point = { when: 'before', event: '*.wal', except: ['log *'], trigger } as const;
    expect(await waitForBreakpoint(cluster, node, point, () => false)).toMatch(/\.wal$/);
    expect(await excepted.take()).toEqual([]);
    await excepted.end();
    await writing;
  });

  describe('power', () => {
    scenario('cut loses unsynced writes, but no acknowledged ones', 'power', async (power, cluster) => {
      const { nodes } = cluster;
      const [node, other] = named(nodes);
      await untilBroadcast(cluster, node, 'before the power went');
      const { startCount: starts } = await cluster.observe(node);
      await Promise.all(nodes.map((each) => power.cut(each)));
      expect(await cluster.observe(node)).toMatchObject({
        state: 'dead',
        pid: null,
        detail: 'power off',
        connection: 'timeout',
      });
      const { probe } = cluster.partitions;
      if (probe !== undefined) {
        expect(await probe()).toEqual([]);
      }
      expect(await codeOf(callNode(cluster, node, status, 500))).toBe('timeout');
      await power.cut(node);
      await Promise.all(nodes.map((each) => cluster.restart(each)));
      for (const each of nodes) {
        await untilResponds(cluster, each);
      }
      expect((await cluster.observe(node)).startCount).toBe(starts + 1);
      await untilBroadcast(cluster, other, 'after it came back');
      for (const each of nodes) {
        await untilDelivered(cluster, each, ['before the power went', 'after it came back']);
      }
      if (probe !== undefined) {
        await until(cluster, 'all links are open', async () => (await probe()).length === 20);
      }
    });

    scenario('can be cut just before a chosen disk system call', 'power', async (power, cluster) => {
      const [node, other] = named(cluster.nodes);
      const cut: (string | null)[] = [];
      for (const call of [1, 2]) {
        let isCut = false;
        const stopped = power.cutBeforeCall(node, call, 60_000).finally(() => {
          isCut = true;
        });
        // The node may store some messages before its calls are counted.
        for (let number = 1; !isCut; number++) {
          await untilBroadcast(cluster, other, `${number} at call ${call}`);
          await sleep(cluster.clock, 200);
        }
        cut.push(await stopped);
        expect(await cluster.observe(node)).toMatchObject({ state: 'dead', detail: 'power off' });
        await cluster.restart(node);
        await untilResponds(cluster, node);
        await untilDelivered(cluster, node, [`1 at call ${call}`]);
      }
      // The call may be for any file: a node also takes snapshots, and records its peers' boots.
      for (const call of cut) {
        expect(call).toMatch(/^(write|truncate|fdatasync|sync-directory|rename|remove) of \S*data/);
      }
      expect(await power.cutBeforeCall(node, 1_000_000, 10)).toBeNull();
      await cluster.restart(node);
      await untilResponds(cluster, node);
    });

    scenario('can be cut for killed and paused nodes too', 'power', async (power, cluster) => {
      const { nodes } = cluster;
      const [killed, paused] = named(nodes);
      await cluster.kill(killed);
      await cluster.pause(paused, 'signal');
      expect((await cluster.observe(killed)).connection).toBe('refused');
      for (const node of [killed, paused]) {
        await power.cut(node);
        expect(await cluster.observe(node)).toMatchObject({
          state: 'dead',
          detail: 'power off',
          connection: 'timeout',
        });
        await cluster.resume(node);
        await cluster.restart(node);
        await untilResponds(cluster, node);
      }
    });
  });

  describe('disks', () => {
    scenario('with I/O errors stop a node without a crash until healed', 'disks', async (disks, cluster) => {
      for (const impairment of [
        { kind: 'full' },
        { kind: 'error', code: 'EIO', ratio: 1, operations: ['write', 'fdatasync'] },
      ] as const) {
        const [node, other] = named(cluster.nodes);
        const refusals = async () => {
          const { refused } = await disks.counters(node);
          return refused.ENOSPC + refused.EIO;
        };
        const before = await refusals();
        await disks.impair('broken', node, impairment);
        await untilBroadcast(cluster, other, `while the disk is ${impairment.kind}`);
        await until(cluster, 'the node ends', async () => (await cluster.observe(node)).state === 'dead');
        await untilPrinted(cluster, node, impairment.kind === 'full' ? /ENOSPC/ : /EIO/);
        if (cluster.backend === 'docker') {
          expect(await cluster.lastOutput(node, /is ready/)).toMatch(/^.* is ready.*$/);
        }
        expect(await refusals()).toBeGreaterThan(before);
        await disks.heal('broken');
        await cluster.restart(node);
        await untilResponds(cluster, node);
        await untilDelivered(cluster, node, [`while the disk is ${impairment.kind}`]);
      }
    });

    scenario('with added latency slow the node down', 'disks', async (disks, cluster) => {
      const [node] = named(cluster.nodes);
      await disks.impair('slow', node, {
        kind: 'slow',
        operations: ['fdatasync'],
        extra: { kind: 'constant', ns: 50e6 },
      });
      await untilBroadcast(cluster, node, 'slowly');
      await untilDelivered(cluster, node, ['slowly']);
      await until(cluster, 'a slow sync is done', async () => (await disks.counters(node)).slowed > 0);
      const { slowed, slowedNs } = await disks.counters(node);
      expect(slowedNs).toBeGreaterThanOrEqual(slowed * 50e6);
      await cluster.healAll();
      expect(await cluster.observe(node)).toMatchObject({ state: 'running' });
    });

    scenario(
      'with a flipped bit prevent a node from starting until it is flipped back',
      'disks',
      async (disks, cluster) => {
        const [node] = named(cluster.nodes);
        await cluster.kill(node);
        expect(await disks.flipBit('rot', node, 0.5, 3)).toMatchObject({ bit: 3 });
        // The fault explains every failed start, so none of them counts as a crash.
        for (let attempt = 0; attempt < 2; attempt++) {
          await cluster.restart(node);
          await until(cluster, 'the node refuses', async () => (await cluster.observe(node)).state === 'dead');
        }
        await untilPrinted(cluster, node, /cannot start.*offset/);
        await disks.heal('rot');
        await cluster.restart(node);
        await untilResponds(cluster, node);
        await untilDelivered(cluster, node, ['slowly']);
      },
    );
  });

  describe('clocks', () => {
    scenario('drift and jump as configured', 'clocks', async (clocks, cluster) => {
      const { clock } = cluster;
      const [node] = named(cluster.nodes);
      // Requests to a container may be late by some milliseconds.
      const digits = cluster.backend === 'sim' ? 2 : 1;
      const sample = async () => {
        const realNs = clock.nowNs();
        const status = await cluster.view.status(node);
        const roundTripNs = status === null ? Number.POSITIVE_INFINITY : clock.nowNs() - realNs;
        return { trueNs: realNs, roundTripNs, nowNs: status?.nowNs ?? 0, wallMs: status?.wallMs ?? 0 };
      };
      // The round trip bounds the error of a reading, so slow ones are discarded.
      const look = () => sampleUntil(cluster, 'a prompt response', sample, ({ roundTripNs }) => roundTripNs < 50e6);
      const rate = async () => {
        const before = await look();
        await sleep(clock, 2000);
        const after = await look();
        return (after.nowNs - before.nowNs) / (after.trueNs - before.trueNs);
      };
      expect(await rate()).toBeCloseTo(1, digits);
      await clocks.set(node, { rate: 1.5 });
      expect(await rate()).toBeCloseTo(1.5, digits);
      const before = await look();
      await clocks.set(node, { rate: 1, jumpMs: -60_000 });
      const after = await look();
      const elapsedMs = (after.nowNs - before.nowNs) / 1e6;
      expect(after.wallMs - before.wallMs - elapsedMs).toBeLessThan(-59_000);
      expect(after.nowNs).toBeGreaterThanOrEqual(before.nowNs);
      await clocks.set(node, { jumpMs: 60_000 });
      expect(await rate()).toBeCloseTo(1, digits);
      await untilBroadcast(cluster, node, 'with its clock put right');
    });
  });
}

/** The engine may store a process's last lines only after the process is gone. */
function untilPrinted(cluster: Cluster, node: string, pattern: RegExp): Promise<void> {
  return until(cluster, `${node} prints ${pattern}`, async () => pattern.test(await cluster.lastOutput(node)));
}
