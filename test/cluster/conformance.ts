import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import type { Cluster, ClusterMetadata, Link, NodeCrash, PauseMethod } from '../../src/cluster/cluster.ts';
import { peerPort } from '../../src/node/program/settings.ts';
import { faultConformance } from './conformance-faults.ts';
import { membershipConformance } from './conformance-membership.ts';
import {
  allLinks,
  between,
  callNode,
  codeOf,
  everyOrder,
  named,
  namesOf,
  pauseMethods,
  status,
  until,
  untilBroadcast,
  untilDelivered,
  untilResponds,
} from './conformance-steps.ts';

/** A cluster to test, which has not been started. */
export interface ClusterSubject {
  readonly cluster: Cluster;
  /** Kills a node's process without the cluster's knowledge. */
  crash(node: string): Promise<void>;
  /**
   * Set if the nodes are existing containers. Dead nodes then have no address, and no node can be
   * upgraded.
   */
  readonly isAttached?: true;
}

/**
 * Tests what every backend must do. `make` creates a cluster of at least five nodes. All tests
 * share one cluster, and each must leave it healthy.
 */
export function clusterConformance(name: string, make: () => ClusterSubject): void {
  describe(`${name} as a cluster`, () => {
    let subject: ClusterSubject;
    let cluster: Cluster;
    let facts: ClusterMetadata;
    let nodes: readonly string[];
    const crashes: NodeCrash[] = [];
    const scenario = (title: string, body: () => Promise<void>): void => {
      it(title, () => cluster.drive(body()));
    };

    /** Expects that the process with this start count has exited. */
    const expectExited = async (node: string, startCount: number, detail = /./): Promise<void> => {
      const observed = await cluster.observe(node);
      if (cluster.restartsNodes && observed.startCount === startCount + 1) {
        return;
      }
      expect(observed).toMatchObject({ state: 'dead', pid: null, startCount, detail: expect.stringMatching(detail) });
      if (!cluster.restartsNodes) {
        expect(observed.connection).toBe(subject.isAttached ? 'timeout' : 'refused');
      }
    };
    /** A scenario in which a dead node must stay dead until `restart`. */
    const unsupervisedScenario = (title: string, body: () => Promise<void>): void => {
      it(title, ({ skip }) => (cluster.restartsNodes ? skip('the platform restarts nodes') : cluster.drive(body())));
    };

    beforeAll(async () => {
      subject = make();
      ({ cluster } = subject);
      ({ nodes } = cluster);
      expect(nodes.length).toBeGreaterThanOrEqual(5);
      cluster.onCrash((crash) => crashes.push(crash));
      facts = await cluster.drive(cluster.start());
    });
    afterAll(() => cluster.drive(cluster.stop()));
    // Otherwise one failure would also break the retry and all later scenarios.
    afterEach(async ({ task }) => {
      if (task.result?.state !== 'fail') {
        return;
      }
      await cluster.drive(cluster.healAll()).catch(() => undefined);
      crashes.length = 0;
    });

    scenario('starts nodes that respond with their own names', async () => {
      expect(facts).toBeTypeOf('object');
      if (cluster.unreachableNodes) {
        expect(await cluster.unreachableNodes()).toEqual([]);
      }
      for (const node of nodes) {
        expect(await untilResponds(cluster, node)).toMatchObject({ node, boot: 1 });
      }
    });

    scenario('reports every node as running after the start', async () => {
      for (const node of nodes) {
        expect(await cluster.observe(node)).toEqual({
          state: 'running',
          detail: expect.stringMatching(/./),
          pid: expect.any(Number),
          startCount: 1,
          connection: 'accepted',
        });
      }
    });

    scenario('cuts a link, verifies the cut, and heals it', async () => {
      const [a, b] = named(nodes);
      expect(await cluster.partitions.dropped()).toEqual([]);
      await expectProbes(cluster, namesOf(allLinks(nodes)));
      await cluster.partitions.cut('both ways', between(a, b));
      await expectProbes(
        cluster,
        namesOf(allLinks(nodes)).filter((link) => !namesOf(between(a, b)).includes(link)),
      );
      // Without probes, it takes the nodes' next pings.
      await sleep(cluster.clock, 300);
      const dropped = await cluster.partitions.dropped();
      expect(namesOf(dropped)).toEqual(namesOf(between(a, b)));
      for (const { packets } of dropped) {
        expect(packets).toBeGreaterThan(0);
      }
      await cluster.partitions.heal('both ways');
      await expectProbes(cluster, namesOf(allLinks(nodes)));
      expect(await cluster.partitions.dropped()).toEqual([]);
    });

    scenario('cuts and delays only the packets of a port', async () => {
      const [a, b, c] = named(nodes);
      const unusedPort = peerPort + 1;
      const atPorts = (links: readonly Link[]) =>
        [peerPort, unusedPort].flatMap((port) => links.map((link) => ({ ...link, port })));
      const [cut, slow] = [atPorts(between(a, b)), atPorts(between(a, c))];
      await cluster.partitions.cut('ports', cut);
      for (const [port, links] of Map.groupBy(slow, ({ port }) => port)) {
        await cluster.network!.degrade(`slow ${port}`, links, { delay: { kind: 'constant', ns: 1e6 } });
      }
      const affectedPorts = async () => {
        const dropped = (await cluster.partitions.dropped()).filter(({ packets }) => packets > 0);
        const traffic = await Promise.all(slow.map((link) => cluster.network!.traffic(link)));
        return [...dropped, ...slow.filter((_, index) => traffic[index]!.delayed > 0)].map(({ port }) => port);
      };
      await until(cluster, 'all four links are affected', async () => (await affectedPorts()).length >= 4);
      await expectProbes(cluster, namesOf(allLinks(nodes)));
      expect(await affectedPorts()).toEqual(Array(4).fill(peerPort));
      await cluster.healAll();
      expect(await cluster.partitions.dropped()).toEqual([]);
    });

    scenario('keeps a link cut until all of its faults are healed', async () => {
      const [a, b, c] = named(nodes);
      await cluster.partitions.cut('one', [...between(a, b), ...between(b, c)]);
      await cluster.partitions.cut('two', between(a, b));
      await cluster.partitions.heal('one');
      expect(namesOf(await cluster.partitions.dropped())).toEqual(namesOf(between(a, b)));
      await cluster.partitions.heal('none that is known');
      await cluster.healAll();
      await expectProbes(cluster, namesOf(allLinks(nodes)));
    });

    for (const method of pauseMethods) {
      scenario(
        `pauses a node by ${method}: it stays up and accepts connections, but responds only once resumed`,
        async () => {
          const [node] = named(nodes);
          const before = await cluster.observe(node);
          await cluster.pause(node, method);
          const paused = await cluster.observe(node);
          expect(paused).toMatchObject({
            state: 'paused',
            pid: before.pid,
            startCount: before.startCount,
            connection: 'accepted',
          });
          expect(paused.detail).not.toEqual(before.detail);
          await expect(callNode(cluster, node, status, 300)).rejects.toMatchObject({ code: 'timeout' });
          await cluster.resume(node);
          expect(await cluster.observe(node)).toMatchObject({
            state: 'running',
            pid: before.pid,
            startCount: before.startCount,
          });
          expect(await untilResponds(cluster, node)).toMatchObject({ boot: before.startCount });
        },
      );

      scenario(`kills a node paused by ${method}, and restarts it unpaused`, async () => {
        const [, node] = named(nodes);
        const { startCount: starts } = await cluster.observe(node);
        await cluster.pause(node, method);
        await cluster.kill(node);
        await expectExited(node, starts);
        await cluster.restart(node);
        expect(await cluster.observe(node)).toMatchObject({ state: 'running', startCount: starts + 1 });
        expect(await untilResponds(cluster, node)).toMatchObject({ boot: starts + 1 });
      });
    }

    for (const [first, second] of [pauseMethods, [...pauseMethods].reverse()] as [PauseMethod, PauseMethod][]) {
      scenario(`needs one resume for a node paused by ${first} and then by ${second}`, async () => {
        const [, , node] = named(nodes);
        await cluster.pause(node, first);
        await cluster.pause(node, second);
        await cluster.pause(node, second);
        expect(await cluster.observe(node)).toMatchObject({ state: 'paused', connection: 'accepted' });
        await cluster.resume(node);
        expect(await cluster.observe(node)).toMatchObject({ state: 'running' });
        await untilResponds(cluster, node);
      });
    }

    scenario('kills a node and restarts it with its data', async () => {
      const [node, other] = named(nodes);
      const message = 'written before the kill';
      await untilBroadcast(cluster, node, message);
      const before = await cluster.observe(node);
      await cluster.kill(node);
      await expectExited(node, before.startCount);
      if (!cluster.restartsNodes) {
        expect(await codeOf(callNode(cluster, node, status, 2_000))).toMatch(/^connection-(refused|lost)$/);
      }
      await untilBroadcast(cluster, other, 'written without it');
      await cluster.restart(node);
      const after = await cluster.observe(node);
      expect(after).toMatchObject({ state: 'running', startCount: before.startCount + 1 });
      // In a container of its own, the process always has PID 1.
      if (!subject.isAttached) {
        expect(after.pid).not.toEqual(before.pid);
      }
      expect(await untilResponds(cluster, node)).toMatchObject({ boot: before.startCount + 1 });
      await untilDelivered(cluster, node, [message, 'written without it']);
    });

    scenario('terminates a node gracefully without reporting a crash, even a paused one', async () => {
      const [node, paused] = named(nodes);
      await untilBroadcast(cluster, node, 'written before the end');
      const starts = cluster.startCount(node);
      const pausedStarts = cluster.startCount(paused);
      await cluster.terminate(node);
      await expectExited(node, starts, /^exited with 0$/);
      await cluster.terminate(node);
      await cluster.pause(paused, 'freezer');
      await cluster.terminate(paused);
      await expectExited(paused, pausedStarts);
      for (const each of [node, paused]) {
        await cluster.restart(each);
        await untilResponds(cluster, each);
        await untilDelivered(cluster, each, ['written before the end']);
      }
    });

    scenario('keeps the data of an upgraded node, alive or dead', async () => {
      if (subject.isAttached) {
        return;
      }
      const [alive, dead] = named(nodes);
      const message = 'written before the upgrade';
      await untilBroadcast(cluster, alive, message);
      await cluster.kill(dead);
      for (const node of [alive, dead]) {
        const { startCount: starts } = await cluster.observe(node);
        expect(await cluster.upgrade(node)).toMatch(/./);
        expect(await cluster.observe(node)).toMatchObject({ state: 'running', startCount: starts + 1 });
        expect(await untilResponds(cluster, node)).toMatchObject({ boot: starts + 1 });
        await untilDelivered(cluster, node, [message]);
      }
    });

    unsupervisedScenario('treats redundant calls as no-ops', async () => {
      const [node] = named(nodes);
      const before = await cluster.observe(node);
      await cluster.resume(node);
      await cluster.restart(node);
      expect(await cluster.observe(node)).toMatchObject({
        state: 'running',
        pid: before.pid,
        startCount: before.startCount,
      });
      await cluster.kill(node);
      await cluster.kill(node);
      for (const method of pauseMethods) {
        await cluster.pause(node, method);
      }
      await cluster.resume(node);
      expect(await cluster.observe(node)).toMatchObject({ state: 'dead', startCount: before.startCount });
      await cluster.restart(node);
      expect(await cluster.observe(node)).toMatchObject({ state: 'running', startCount: before.startCount + 1 });
    });

    unsupervisedScenario('runs concurrent calls for one node in call order', async () => {
      const [node, , other] = named(nodes);
      const before = await Promise.all([cluster.observe(node), cluster.observe(other)]);
      const [seenPaused, seenDead] = await Promise.all([
        cluster.pause(node, 'freezer').then(() => cluster.observe(node)),
        cluster.kill(other).then(() => cluster.observe(other)),
      ]);
      expect([seenPaused.state, seenDead.state]).toEqual(['paused', 'dead']);
      await Promise.all([
        cluster.kill(node),
        cluster.restart(node),
        cluster.pause(node, 'signal'),
        cluster.kill(node),
        cluster.restart(node),
        cluster.pause(node, 'freezer'),
        cluster.resume(node),
        cluster.restart(other),
      ]);
      expect(await cluster.observe(node)).toMatchObject({
        state: 'running',
        startCount: (before[0]?.startCount ?? 0) + 2,
      });
      expect(await cluster.observe(other)).toMatchObject({
        state: 'running',
        startCount: (before[1]?.startCount ?? 0) + 1,
      });
      for (const each of [node, other]) {
        await untilResponds(cluster, each);
      }
    });

    scenario('keeps acknowledged writes when all nodes are killed and restarted', async () => {
      const message = 'before all die';
      await untilBroadcast(cluster, nodes[0]!, message);
      const starts = new Map(nodes.map((node) => [node, cluster.startCount(node)]));
      await Promise.all(nodes.map((node) => cluster.kill(node)));
      await Promise.all([...starts].map(([node, count]) => expectExited(node, count)));
      await Promise.all(nodes.map((node) => cluster.restart(node)));
      for (const node of nodes) {
        await untilResponds(cluster, node);
      }
      await untilBroadcast(cluster, nodes[1]!, 'after all died');
      for (const node of nodes) {
        await untilDelivered(cluster, node, [message, 'after all died']);
      }
    });

    scenario('reports only unexpected exits as crashes, once each', async () => {
      expect(crashes).toEqual([]);
      const [node, other, third] = named(nodes);
      const starts = cluster.startCount(node);
      // The other nodes are stopped on purpose at the same time.
      await Promise.all([subject.crash(node), cluster.kill(other), cluster.pause(third, 'signal')]);
      await until(cluster, 'a crash is told of', async () => crashes.length > 0);
      await expectExited(node, starts);
      await subject.crash(third);
      await until(cluster, 'the second crash is told of', async () => crashes.length > 1);
      await cluster.healAll();
      for (const each of [node, other, third]) {
        await untilResponds(cluster, each);
      }
      await sleep(cluster.clock, 500);
      expect(crashes.map((crash) => crash.node)).toEqual([node, third]);
      for (const { exitCode, output } of crashes) {
        expect(exitCode === null || Number.isInteger(exitCode)).toBe(true);
        // Nodes that restart far apart log their reconnections, which then are the last lines.
        expect(output).toMatch(/is ready|reconnected to|cannot reach/);
      }
      crashes.length = 0;
    });

    scenario('heals all faults at once', async () => {
      const [cut, frozen, stopped, dead, twice] = named(nodes);
      await Promise.all([
        cluster.partitions.cut('isolated', between(cut, frozen)),
        cluster.partitions.cut('again', between(cut, dead)),
        cluster.pause(frozen, 'freezer'),
        cluster.pause(stopped, 'signal'),
        cluster.kill(dead),
        cluster.pause(twice, 'freezer'),
        cluster.pause(twice, 'signal'),
      ]);
      const states = async () =>
        (await Promise.all(nodes.map((node) => cluster.observe(node)))).map(({ state }) => state);
      const killed = cluster.restartsNodes ? expect.stringMatching(/dead|running/) : 'dead';
      expect((await states()).slice(0, 5)).toEqual(['running', 'paused', 'paused', killed, 'paused']);
      await cluster.healAll();
      expect(new Set(await states())).toEqual(new Set(['running']));
      expect(await cluster.partitions.dropped()).toEqual([]);
      for (const node of nodes) {
        await untilResponds(cluster, node);
      }
      await expectProbes(cluster, namesOf(allLinks(nodes)));
      await untilBroadcast(cluster, cut, 'whole again');
      await cluster.healAll();
    });

    membershipConformance(() => cluster);

    faultConformance(
      () => cluster,
      () => subject.isAttached === true,
    );

    it('collects the files of nodes in every state, across restarts', async () => {
      const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
      const [running, frozen, stopped, dead] = named(nodes);
      try {
        await cluster.drive(injectFaults());
        await cluster.drive(cluster.collect(directory));
        for (const node of nodes) {
          const lines = readFileSync(join(directory, node, 'trace.jsonl'), 'utf8')
            .trim()
            .split('\n');
          const boots = lines.map((line) => JSON.parse(line) as { event: string; boot: number });
          const incarnations = boots.filter(({ event }) => event === 'start').map(({ boot }) => boot);
          expect(incarnations.length).toBeGreaterThan(1);
          // A process that was killed immediately may have written nothing, but the others appear
          // in order.
          expect(incarnations).toEqual([...new Set(incarnations)].sort((one, other) => one - other));
          const printed = readFileSync(join(directory, node, 'stdout.log'), 'utf8');
          const ready = [...printed.matchAll(/is ready, boot (\d+)/g)].map(([, boot]) => Number(boot));
          expect(ready.length).toBeGreaterThan(1);
          expect(ready).toEqual(incarnations.filter((boot) => ready.includes(boot)));
        }
      } finally {
        rmSync(directory, { recursive: true });
        await cluster.drive(cluster.healAll());
      }

      async function injectFaults(): Promise<void> {
        await untilResponds(cluster, running);
        await cluster.pause(frozen, 'freezer');
        await cluster.pause(stopped, 'signal');
        await cluster.kill(dead);
      }
    });

    scenario('stops idempotently in any node state, and rejects all later calls', async () => {
      const [, frozen, stopped, dead] = named(nodes);
      await cluster.pause(frozen, 'freezer');
      await cluster.pause(stopped, 'signal');
      await cluster.kill(dead);
      await cluster.stop();
      await cluster.stop();
      expect(crashes).toEqual([]);
      expect(new Set(await Promise.all(everyOrder(cluster).map(codeOf)))).toEqual(new Set(['stopped']));
      expect(await codeOf(callNode(cluster, frozen, status, 500))).toBe('connection-refused');
    });

    it('rejects all calls before its start, and can be stopped unstarted', async () => {
      const other = make();
      const codes = await other.cluster.drive(Promise.all(everyOrder(other.cluster).map(codeOf)));
      expect(new Set(codes)).toEqual(new Set(['not-started']));
      const early = callNode(other.cluster, other.cluster.nodes[0]!, status, 500);
      expect(await other.cluster.drive(codeOf(early))).toBe('connection-refused');
      await other.cluster.drive(other.cluster.stop());
    });
  });
}

/** Expects probes to pass exactly these links, if the backend has probes. */
async function expectProbes({ partitions }: Cluster, links: readonly string[]): Promise<void> {
  if (partitions.probe !== undefined) {
    expect(namesOf(await partitions.probe())).toEqual(links);
  }
}
