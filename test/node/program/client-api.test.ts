import { expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import { errorOf, withNodes } from '../nodes.ts';

it('a broadcast returns its position and is delivered on every node', () =>
  withNodes(3, {}, async (nodes) => {
    expect((await nodes.post('n1', '/broadcast', { message: 'a' })).body).toEqual({ message: 'a', position: 1 });
    expect((await nodes.post('n2', '/broadcast', { message: 'b' })).body).toEqual({ message: 'b', position: 2 });
    for (const node of nodes.names) {
      await nodes.get(node, '/read?key=x');
      const { body } = await nodes.get(node, '/deliveries?from=1');
      expect(body).toEqual({ node, boot: 1, from: 1, messages: ['a', 'b'] });
    }
  }));

it('a retried session message is delivered once, whichever nodes receive it', () =>
  withNodes(3, {}, async (nodes) => {
    const { session } = (await nodes.post('n1', '/sessions', {})).body as { session: number };
    const send = async (node: string, message: string, number: number) =>
      (await nodes.post(node, '/broadcast', { message, session, number })).body;
    expect(await send('n1', 'a', 1)).toEqual({ message: 'a', position: 1 });
    expect(await send('n2', 'a', 1)).toEqual({ message: 'a', position: 1 });
    expect(await send('n3', 'b', 2)).toEqual({ message: 'b', position: 2 });
    // The client has moved on to the next message, which implicitly acknowledges the first.
    expect(await send('n1', 'a', 1)).toMatchObject({ error: { code: 'already-acknowledged', definite: false } });
    expect((await nodes.get('n1', '/deliveries')).body).toMatchObject({ messages: ['a', 'b'] });
  }));

it('a read on any node returns the last written value', () =>
  withNodes(3, {}, async (nodes) => {
    expect((await nodes.post('n1', '/write', { key: 'x', value: 1 })).body).toEqual({ key: 'x' });
    expect((await nodes.post('n2', '/cas', { key: 'x', from: 1, to: 2 })).body).toEqual({ key: 'x' });
    expect(errorOf(await nodes.post('n3', '/cas', { key: 'x', from: 1, to: 3 }))).toEqual([409, 'cas-mismatch', true]);
    for (const node of nodes.names) {
      expect((await nodes.get(node, '/read?key=x')).body).toEqual({ key: 'x', value: 2 });
    }
    expect((await nodes.get('n1', '/read?key=y')).body).toEqual({ key: 'y', value: null });
  }));

it('a request waits for a leader, and then fails definitely', () =>
  withNodes(3, {}, async (nodes) => {
    await nodes.post('n1', '/write', { key: 'x', value: 1 });
    for (const other of ['n2', 'n3']) {
      nodes.world.host(other).crash();
    }
    // The leader notices from missing heartbeat responses that it has lost its quorum.
    await nodes.get('n1', '/read?key=x');
    expect(errorOf(await nodes.post('n1', '/write', { key: 'x', value: 2 }))).toEqual([503, 'no-leader', true]);
    const waiting = nodes.post('n1', '/write', { key: 'x', value: 3 });
    await nodes.start('n2');
    expect((await waiting).body).toEqual({ key: 'x' });
    expect((await nodes.get('n2', '/read?key=x')).body).toEqual({ key: 'x', value: 3 });
  }));

it("a change is applied and answered once if the leader's response is lost, and its entry is not", () =>
  withNodes(3, {}, async (nodes) => {
    const { world } = nodes;
    const statusOf = async (node: string) =>
      (await nodes.get(node, '/status')).body as { leader: string; position: number };
    const { leader } = await nodes.get('n1', '/read?key=x').then(() => statusOf('n1'));
    const asked = nodes.names.find((node) => node !== leader)!;
    await nodes.post(asked, '/write', { key: 'x', value: 1 });

    // The leader sends the entry again after the loss, but not its response.
    world.network.degrade('loss', leader, asked, { lossRatio: 1 });
    const response = nodes.post(asked, '/cas', { key: 'x', from: 1, to: 2 });
    await sleep(world.clock, 100);
    expect([await statusOf(asked), await statusOf(leader)]).toMatchObject([{ position: 1 }, { position: 2 }]);
    world.network.restore('loss', leader, asked);
    await sleep(world.clock, 500);
    expect(await statusOf(asked)).toMatchObject({ position: 2 });

    // A second response would end the node.
    expect(errorOf(await response)).toEqual([504, 'timeout', false]);
    await sleep(world.clock, 10_000);
    expect(await statusOf(asked)).toMatchObject({ leader, position: 2 });
  }));

it('a restarted node recovers its state from the snapshot and the log', () =>
  withNodes(1, { compaction: { snapshotEvery: 5, keptEntries: 0 } }, async (nodes) => {
    for (let value = 1; value <= 12; value++) {
      await nodes.post('n1', '/write', { key: 'x', value });
    }
    await nodes.post('n1', '/txn', { operations: [['append', 'y', 1]] });
    const before = await nodes.get('n1', '/deliveries?from=1');
    nodes.world.host('n1').crash();
    await nodes.start('n1');
    expect((await nodes.get('n1', '/read?key=x')).body).toEqual({ key: 'x', value: 12 });
    expect((await nodes.post('n1', '/txn', { operations: [['r', 'y', null]] })).body).toEqual({
      operations: [['r', 'y', [1]]],
    });
    expect((await nodes.get('n1', '/deliveries?from=1')).body).toEqual({ ...(before.body as object), boot: 2 });
    const { body: status } = await nodes.get('n1', '/status');
    expect(status).toMatchObject({ node: 'n1', boot: 2, role: 'leader', leader: 'n1', position: 13 });
    expect((status as { snapshotIndex: number }).snapshotIndex).toBeGreaterThan(0);
  }));

it('any node accepts membership changes and leadership transfers', () =>
  withNodes(3, {}, async (nodes) => {
    const voters = { n1: 'n1:7000', n2: 'n2:7000' };
    expect((await nodes.post('n1', '/members', { voters })).status).toBe(200);
    for (const to of ['n1', 'n2', 'n1']) {
      expect((await nodes.post('n2', '/transfer', { to })).body).toEqual({ to });
      expect((await nodes.get('n2', '/status')).body).toMatchObject({ leader: to, membersCommitted: true });
    }
    expect(errorOf(await nodes.post('n1', '/transfer', { to: 'n3' }))).toEqual([503, 'not-a-voter', true]);
  }));

it.each<[path: string, body: unknown, status: number, code: string]>([
  ['/broadcast', undefined, 400, 'bad-request'],
  ['/broadcast', { message: 1 }, 400, 'bad-request'],
  ['/broadcast', { message: '\ud800' }, 400, 'bad-request'],
  ['/broadcast', { message: 'a', session: 1 }, 400, 'bad-request'],
  ['/broadcast', { message: 'a', session: 1, number: 0 }, 400, 'bad-config'],
  ['/write', { key: 'x', value: {} }, 400, 'bad-request'],
  ['/cas', { key: 'x', from: 1 }, 400, 'bad-request'],
  ['/members', {}, 400, 'bad-config'],
  ['/members', { voters: { n1: 'nowhere' } }, 400, 'bad-config'],
  ['/members', { voters: {} }, 503, 'bad-membership'],
  ['/transfer', {}, 400, 'bad-request'],
  ['/nothing', {}, 404, 'not-found'],
])('POST %s with %j is rejected with a definite error', (path, body, status, code) =>
  withNodes(1, {}, async (nodes) => {
    expect(errorOf(await nodes.post('n1', path, body))).toEqual([status, code, true]);
  }),
);
