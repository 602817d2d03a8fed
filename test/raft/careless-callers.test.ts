import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import { encodePlainData } from '../../src/raft/codec/plain-data.ts';
import { at, names, scenario } from './nodes.ts';
import { aloneInMemory, bytes, configs, inMemory, node, started } from './rafts.ts';

describe('a caller may modify', () => {
  it('its stamp', () =>
    aloneInMemory({}, async (raft) => {
      const stamp = { session: (await raft.openSession()).id, sequence: 1, acknowledged: 0 };
      const first = raft.broadcast(bytes('a'), { timeoutMs: 5000, stamp });
      stamp.sequence++;
      expect(await Promise.all([first, raft.broadcast(bytes('b'), { timeoutMs: 5000, stamp })])).toEqual([1, 2]);
    }));

  scenario('the members of a status', async (nodes) => {
    const [raft] = await nodes.startAll(at(...names));
    const before = structuredClone(raft!.status().members);
    Object.assign(raft!.status().members[0]!, { role: 'learner' });
    Object.assign(raft!.status().members, { length: 1 });
    expect(raft!.status().members).toEqual(before);
  });
});

it('deliveries that begin before the start notice a database that is ahead', () =>
  inMemory(1, {}, async ([raft]) => {
    const next = raft!.deliveries(6).next();
    await raft!.start();
    await expect(next).rejects.toMatchObject({ code: 'cluster-mismatch' });
  }));

it('the position of an empty cluster can be awaited', () =>
  aloneInMemory({}, async (raft) => {
    await expect(raft.applied(await raft.read())).resolves.toBeUndefined();
  }));

describe('stop', () => {
  it('drains a session message of the same tick', () =>
    aloneInMemory({}, async (raft) => {
      const session = await raft.openSession();
      const [position] = await Promise.all([session.broadcast(bytes('a')), raft.stop()]);
      expect(position).toBe(1);
    }));

  scenario('does not hand over to a node that has just stopped', async (nodes) => {
    const [leader, dead, witness] = await nodes.startAll(at(...names, 'n4', 'n5'));
    await leader!.transferLeadership('n1');
    await sleep(nodes.clock, 1000);
    await dead!.stop();
    await sleep(nodes.clock, 50);
    await leader!.stop();
    expect(witness!.status().leader).toBe('n3');
  });
});

describe('a node refuses', () => {
  it('a directory that has lost its identity', { tags: 'integration' }, async () => {
    const all = await configs(1);
    const [raft] = await started(all);
    await raft!.broadcast(bytes('a'));
    await raft!.stop();
    rmSync(join(all[0]!.path, 'identity'));
    await expect(node(all[0]!).start()).rejects.toMatchObject({ code: 'corrupt-boot' });
  });

  it('results that it could not return unchanged', () => {
    class Cache extends Map {}
    expect([new Cache(), /a/.exec('a')].map(encodePlainData)).toEqual([null, null]);
  });
});
