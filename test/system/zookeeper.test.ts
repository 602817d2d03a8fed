import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import type { NodeStatus } from '../../src/index.ts';
import zookeeper from '../../systems/zookeeper.ts';

interface State {
  mode: 'leader' | 'follower';
  zxid: number;
  /** The digests by their zxids, in ascending order. */
  digests: Record<number, number>;
}

/** Returns a function that lets a server answer from a state, and resolves to its digest. */
async function startCluster() {
  let answers: Record<string, string> = {};
  const server = createServer((socket) => socket.once('data', (word) => socket.end(answers[String(word)] ?? '')));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const cluster = { id: randomUUID() };

  return async (name: string, { mode, zxid, digests }: State) => {
    const lines = Object.entries(digests).map(([index, digest]) => `${Number(index).toString(16)}: ${digest}\n`);
    answers = { srvr: `Zxid: 0x${zxid.toString(16)}\nMode: ${mode}\n`, hash: lines.join('') };
    const status = await zookeeper.status!({ name, host: '127.0.0.1', port } as never, cluster as never);
    return (status as NodeStatus).applied;
  };
}

it('reports no digest from the stretch in which a snapshot may have been fuzzy', async () => {
  const digestOf = await startCluster();
  expect(await digestOf('n2', { mode: 'follower', zxid: 130, digests: { 128: -1 } })).toBeUndefined();
  await digestOf('n1', { mode: 'leader', zxid: 300, digests: { 128: 1, 256: 2 } });
  expect(await digestOf('n2', { mode: 'follower', zxid: 300, digests: { 128: -1, 256: -2 } })).toBeUndefined();

  const digests = { 128: -1, 256: -2, 384: 3 };
  expect(await digestOf('n2', { mode: 'follower', zxid: 400, digests })).toEqual({ index: 384, digest: '3' });
  // The next snapshot replaces the tree.
  expect(await digestOf('n2', { mode: 'follower', zxid: 900, digests: { 896: -7 } })).toBeUndefined();
});

it('takes the end of that stretch from neither a follower nor a deposed leader', async () => {
  const digestOf = await startCluster();
  await digestOf('n2', { mode: 'follower', zxid: 130, digests: { 128: -1 } });
  await digestOf('n1', { mode: 'leader', zxid: 100, digests: {} });
  await digestOf('n3', { mode: 'follower', zxid: 140, digests: { 128: 1 } });
  expect(await digestOf('n2', { mode: 'follower', zxid: 260, digests: { 128: -1, 256: -2 } })).toBeUndefined();
});

it('reports the other digest that a server has replayed from its own files', async () => {
  const digestOf = await startCluster();
  const leader = { mode: 'leader', zxid: 130, digests: { 128: 1 } } as const;
  await digestOf('n1', leader);
  await digestOf('n1', leader);
  await digestOf('n1', { ...leader, zxid: 260, digests: { 128: 1, 256: 2 } });
  expect(await digestOf('n1', { ...leader, zxid: 260, digests: { 256: -2 } })).toEqual({ index: 256, digest: '-2' });
});
