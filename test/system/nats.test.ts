import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it } from 'vitest';
import nats from '../../systems/nats.ts';

/** The status of n2 in the stream's group, if its monitoring port describes the group like this. */
async function statusWith(cluster: object) {
  const replica = { cluster, state: { last_seq: 9, messages: 4, bytes: 80 } };
  const body = JSON.stringify({ account_details: [{ stream_detail: [replica] }] });
  await using server = createServer((_, response) => response.end(body)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const node = { name: 'n2', mappedAddress: async () => ({ host: '127.0.0.1', port }) };
  const { groups } = (await nats.status!(node as never, {} as never)) as { groups: Record<string, object> };
  return { ...groups['chaos'], holds: undefined };
}

it('a server that has not joined the group neither leads nor has a state to compare', async () => {
  expect(await statusWith({ leader: 'n2' })).toEqual({ isLeader: false });
});

it.each(['n1', 'n2', undefined])('a member whose leader is %s reports its state', async (leader) => {
  expect(await statusWith({ leader, replicas: [{ name: 'n3' }] })).toEqual({
    isLeader: leader === 'n2',
    applied: { index: 9, digest: '4 messages, 80 bytes' },
  });
});
