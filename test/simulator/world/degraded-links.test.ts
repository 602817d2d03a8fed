import { describe, expect, it } from 'vitest';
import type { LinkCondition } from '../../../src/base/ports/conditions.ts';
import type { MemoryNetworkOptions } from '../../../src/simulator/world/network.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';
import { testNetwork } from '../../base/conformance/network.ts';

const SECOND = 1e9;
const MS = 1e6;
const SEEDS = [1, 2, 3];
const LATENCY_NS = 100_000;
/** By this time, every reordered message has arrived. */
const LATEST_S = 6;
const steady: MemoryNetworkOptions = { latency: { kind: 'constant', ns: LATENCY_NS } };

/** A connection over which a sends `<1>`, `<2>` and so on to b. */
async function chatter(seed: number, options: MemoryNetworkOptions = steady) {
  const world = memoryWorld(seed, { network: options });
  const { clock, network } = world;
  const a = world.host('a').start();
  const b = world.host('b').start();
  const net = testNetwork({ clock, client: a.network, server: b.network, serverHost: 'b' });
  const { client, server, listener } = await clock.drive(net.pair());
  const runFor = (seconds: number): Promise<void> => clock.run(clock.nowNs() + Math.round(seconds * SECOND));
  let sentCount = 0;
  return {
    ...{ world, net, client, server, listener, runFor, network },
    degrade: (condition: LinkCondition, fault = 'fault') => network.degrade(fault, 'a', 'b', condition),
    restore: (fault = 'fault') => network.restore(fault, 'a', 'b'),
    traffic: () => network.traffic('a', 'b'),
    /**
     * Sends the next `count` numbers, `everyMs` milliseconds apart, each padded to a minimum size.
     */
    send: async (count: number, everyMs: number, byteCount = 0): Promise<void> => {
      for (let i = 0; i < count; i++) {
        const word = `<${++sentCount}${'.'.repeat(Math.max(0, byteCount - 2 - `${sentCount}`.length))}>`;
        client.connection.write(new TextEncoder().encode(word));
        if (everyMs > 0) {
          await runFor(everyMs / 1000);
        }
      }
    },
    /** The messages that b has received, in order. Throws if one is incomplete. */
    received: (): number[] => {
      expect(server.received()).toMatch(/^(<\d+\.*>)*$/);
      return [...server.received().matchAll(/\d+/g)].map(([word]) => Number(word));
    },
  };
}

const range = (to: number): number[] => Array.from({ length: to }, (_, i) => i + 1);
const ascending = (numbers: readonly number[]): number[] => [...numbers].sort((x, y) => x - y);

describe.each(SEEDS)('a degraded link, with seed %i', (seed) => {
  it('drops the configured fraction of messages and keeps the rest in order', async () => {
    const { degrade, send, received, traffic, runFor, client, server } = await chatter(seed);
    degrade({ lossRatio: 0.2 });
    await send(2000, 1);
    await runFor(1);
    const { messages, lost, duplicated, reordered } = traffic();
    expect([messages, duplicated, reordered]).toEqual([2000, 0, 0]);
    expect(lost / 2000).toBeCloseTo(0.2, 1);
    expect(received()).toHaveLength(2000 - lost);
    expect(received()).toEqual(ascending(received()));
    expect([client.closed(), server.closed(), client.connection.bufferedBytes]).toEqual([false, false, 0]);
  });

  it('duplicates the configured fraction of messages after a short delay', async () => {
    const { degrade, send, received, traffic, runFor } = await chatter(seed);
    degrade({ duplicateRatio: 0.3 });
    await send(1000, 1);
    await runFor(1);
    const { duplicated } = traffic();
    expect(duplicated / 1000).toBeCloseTo(0.3, 1);
    expect(received()).toHaveLength(1000 + duplicated);
    expect([...new Set(received())]).toEqual(range(1000));
    const distances = received().flatMap((number, at, all) => {
      const first = all.indexOf(number);
      return first === at ? [] : [at - first];
    });
    expect(Math.max(...distances)).toBeGreaterThan(1);
  });

  it('reorders the configured fraction of messages without loss or duplication', async () => {
    const { degrade, send, received, traffic, runFor } = await chatter(seed);
    degrade({ reorderRatio: 0.1 });
    await send(1000, 5);
    await runFor(LATEST_S);
    expect(ascending(received())).toEqual(range(1000));
    const overtaken = received().filter((number, at, all) => all.slice(0, at).some((earlier) => earlier > number));
    // A delayed message that still arrives before the next one is not counted.
    expect(traffic().reordered).toBe(overtaken.length);
    expect(overtaken.length / 1000).toBeGreaterThan(0.07);
  });

  it('delays messages by the sampled latency and preserves their order', async () => {
    const { degrade, send, received, traffic, runFor } = await chatter(seed);
    degrade({ delay: { kind: 'pareto', minNs: MS, maxNs: SECOND } });
    await send(500, 2);
    await runFor(3);
    expect(received()).toEqual(range(500));
    expect(traffic().delayed).toBe(500);
    // The mean of this distribution is 6.9 ms.
    expect(traffic().delayedNs / 500 / MS).toBeGreaterThan(3);
  });

  it('delivers whole messages regardless of chunking', async () => {
    const { degrade, send, received, runFor } = await chatter(seed, { ...steady, splitOneIn: 1 });
    degrade({ lossRatio: 0.1, duplicateRatio: 0.3, reorderRatio: 0.3 });
    await send(300, 1, 40);
    await runFor(1);
    expect(received().length).toBeGreaterThan(250);
  });

  it('returns to normal once its faults are healed', async () => {
    const { degrade, restore, send, received, traffic, runFor } = await chatter(seed);
    degrade({ lossRatio: 0.5, duplicateRatio: 0.5, reorderRatio: 0.5, delay: { kind: 'constant', ns: MS } });
    await send(100, 1);
    await runFor(LATEST_S);
    restore();
    const before = traffic();
    const receivedBefore = received().length;
    await send(100, 1);
    await runFor(1);
    expect(received().slice(receivedBefore)).toEqual(range(200).slice(100));
    expect(traffic()).toEqual({ ...before, sent: before.sent + 100 });
  });
});

describe('a degraded link', () => {
  it('adds up the delays of all active faults', async () => {
    const { degrade, restore, send, traffic, world, server } = await chatter(1);
    const took = async (): Promise<number> => {
      const start = world.clock.nowNs();
      const before = server.received().length;
      await send(1, 0);
      await world.clock.drive(server.until(() => server.received().length > before));
      return world.clock.nowNs() - start - LATENCY_NS;
    };
    expect(await took()).toBe(0);
    degrade({ delay: { kind: 'constant', ns: 5 * MS } }, 'first');
    expect(await took()).toBe(5 * MS);
    degrade({ delay: { kind: 'constant', ns: 2 * MS } }, 'second');
    expect(await took()).toBe(7 * MS);
    restore('first');
    expect(await took()).toBe(2 * MS);
    restore('second');
    expect(await took()).toBe(0);
    expect(traffic()).toMatchObject({ delayed: 3, delayedNs: 14 * MS, messages: 3 });
  });

  it('combines the loss of all its faults', async () => {
    const { degrade, restore, send, traffic } = await chatter(2);
    degrade({ lossRatio: 0.5 }, 'first');
    degrade({ lossRatio: 0.5 }, 'second');
    await send(2000, 1);
    const both = traffic().lost;
    expect(both / 2000).toBeCloseTo(0.75, 1);
    restore('first');
    await send(2000, 1);
    expect((traffic().lost - both) / 2000).toBeCloseTo(0.5, 1);
  });

  it('opens and closes connections at 100% loss, and leaves the reverse direction intact', async () => {
    const { degrade, net, listener, world, runFor, network } = await chatter(3);
    degrade({ lossRatio: 1, duplicateRatio: 1, reorderRatio: 1 });
    const client = net.connect(listener.address, (connection) => connection.write(new TextEncoder().encode('lost')));
    const server = await world.clock.drive(net.accepted());
    server.connection.write(new TextEncoder().encode('whole'));
    await runFor(1);
    client.connection.close();
    await runFor(1);
    expect([client.received(), server.received(), server.log]).toEqual(['whole', '', ['closed']]);
    expect(network.traffic('a', 'b')).toMatchObject({ messages: 1, lost: 1, dropped: 0 });
    expect(network.traffic('b', 'a')).toMatchObject({ messages: 0, lost: 0, delayed: 0 });
  });

  it('does not count the last message as reordered, or deliver to a closed connection', async () => {
    const { degrade, send, received, traffic, runFor, client, server } = await chatter(4);
    degrade({ reorderRatio: 1 });
    await send(1, 0);
    await runFor(LATEST_S);
    expect([received(), traffic().reordered]).toEqual([[1], 0]);
    await send(1, 0);
    client.connection.close();
    await runFor(LATEST_S);
    expect([received(), traffic().reordered, server.log]).toEqual([[1], 0, ['received', 'closed']]);
  });

  it('drops everything while partitioned, and degrades queued data after the heal', async () => {
    const { degrade, send, received, traffic, runFor, network } = await chatter(5);
    degrade({ lossRatio: 0.5, delay: { kind: 'constant', ns: MS } });
    network.cut('a', 'b');
    await send(100, 10);
    expect([received(), traffic().messages, traffic().lost]).toEqual([[], 0, 0]);
    expect(traffic().dropped).toBeGreaterThan(1);
    network.heal('a', 'b');
    await runFor(10);
    const { messages, lost } = traffic();
    expect(messages).toBe(100);
    expect(lost).toBeGreaterThan(20);
    expect(received()).toHaveLength(100 - lost);
    expect(received()).toEqual(ascending(received()));
  });

  it('asserts on duplicate, unknown and invalid faults', async () => {
    const { degrade, restore } = await chatter(6);
    degrade({ lossRatio: 0.5 });
    expect(() => degrade({ lossRatio: 0.5 })).toThrow('already degrades link');
    expect(() => restore('other')).toThrow('is not active on link');
    expect(() => degrade({ duplicateRatio: 1.5 }, 'other')).toThrow('from 0 to 1');
    expect(() => degrade({ bandwidthBytesPerS: 0 }, 'third')).toThrow('bandwidth must be > 0');
  });
});

describe('a bandwidth-limited link', () => {
  it('delivers in order at the configured rate, and counts the queueing delay', async () => {
    const { degrade, send, received, traffic, world, server } = await chatter(1);
    degrade({ bandwidthBytesPerS: 100_000 });
    const start = world.clock.nowNs();
    await send(40, 0, 1000);
    await world.clock.drive(server.until(() => server.received().length >= 40_000));
    expect(world.clock.nowNs() - start).toBe(0.4 * SECOND + LATENCY_NS);
    expect(received()).toEqual(range(40));
    expect(traffic()).toMatchObject({ messages: 40, lost: 0, delayed: 40, delayedNs: 40 * 41 * 5 * MS });
  });

  it('drops messages that would queue for over 500 ms, and delivers the rest at full rate', async () => {
    const { degrade, send, received, traffic, runFor } = await chatter(2);
    degrade({ bandwidthBytesPerS: 100_000 });
    // Send at twice the bandwidth for ten seconds.
    await send(2000, 5, 1000);
    await runFor(2);
    expect(received()).toEqual(ascending(received()));
    expect(received()).toHaveLength(2000 - traffic().lost);
    // Expect 1000 messages in ten seconds, plus those still queued at the end.
    expect(received().length).toBeGreaterThanOrEqual(1050);
    expect(received().length).toBeLessThanOrEqual(1052);
  });

  it('accepts a single message that takes over 500 ms to send', async () => {
    const { degrade, send, received, runFor } = await chatter(3);
    degrade({ bandwidthBytesPerS: 1000 });
    await send(2, 0, 2000);
    await runFor(1.9);
    expect(received()).toEqual([]);
    await runFor(0.2);
    expect(received()).toEqual([1]);
    await send(1, 0, 2000);
    await runFor(3);
    expect(received()).toEqual([1, 3]);
  });

  it('uses the lowest limit of its faults, and none after they heal', async () => {
    const { degrade, restore, send, received, runFor } = await chatter(4);
    degrade({ bandwidthBytesPerS: 100_000 }, 'first');
    degrade({ bandwidthBytesPerS: 10_000 }, 'second');
    await send(1, 0, 1000);
    await runFor(0.099);
    expect(received()).toEqual([]);
    await runFor(0.002);
    expect(received()).toEqual([1]);
    restore('second');
    await send(1, 0, 1000);
    await runFor(0.011);
    expect(received()).toEqual([1, 2]);
    restore('first');
    await send(1, 0, 1_000_000);
    await runFor(0.001);
    expect(received()).toEqual([1, 2, 3]);
  });
});

describe('the same seed', () => {
  const runScenario = async (seed: number) => {
    const { degrade, send, received, traffic, runFor } = await chatter(seed, {});
    degrade({ lossRatio: 0.1, duplicateRatio: 0.1, reorderRatio: 0.1, bandwidthBytesPerS: 20_000 });
    degrade({ delay: { kind: 'exponential', minNs: 0, meanNs: MS, maxNs: SECOND } }, 'slow');
    await send(300, 1, 20);
    await runFor(2);
    return [received(), traffic()];
  };

  it('gives the same degradation, and a different seed does not', async () => {
    expect(await runScenario(7)).toEqual(await runScenario(7));
    expect(await runScenario(7)).not.toEqual(await runScenario(8));
  });
});
