import { connect, createServer, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { freeAddresses } from '../../examples/library/addresses.ts';
import { parseAddress } from '../../src/base/ports/network.ts';
import type { Raft, StreamedStateMachine } from '../../src/raft/index.ts';
import { bytes, configs, eventually, started } from './rafts.ts';

/** A counter that restores in place. */
class Counter implements StreamedStateMachine {
  count = 0;
  restores = 0;
  applyMs = 0;

  apply(): void {
    this.count++;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, this.applyMs);
  }

  async *snapshot(count = this.count): AsyncGenerator<Uint8Array> {
    yield new Uint8Array(count);
  }

  async restoreFrom(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.count = 0;
    this.restores++;
    await sleep(50);
    for await (const chunk of chunks) {
      this.count += chunk.length;
    }
  }
}

/** Forwards connections. Returns a function that cuts or heals the link. */
function proxy(address: string, target: string): (isCut: boolean) => void {
  const sockets: Socket[] = [];
  let isOpen = true;
  const server = createServer((from) => {
    if (!isOpen) {
      from.destroy();
      return;
    }
    const to = connect(parseAddress(target));
    sockets.push(
      from.on('error', () => to.destroy()),
      to.on('error', () => from.destroy()),
    );
    from.pipe(to).pipe(from);
  }).listen(parseAddress(address));
  onTestFinished(() => void server.close());

  return (isCut) => {
    isOpen = !isCut;
    for (const socket of sockets.splice(0)) {
      socket.destroy();
    }
  };
}

it('a read that waits behind a backlog does not see the restore that follows it', async () => {
  const compaction = { snapshotEvery: 10, keptEntries: 0 };
  const params = { electionTimeoutMs: [3000, 4000] } as const;
  const all = await configs(3, () => ({ params, compaction, stateMachine: new Counter() }));
  const [listen = ''] = await freeAddresses(1);
  const setCut = proxy(Object.values(all[2]!.peers)[2]!, listen);
  const [n1] = (await started(all.slice(0, 2))) as [Raft];
  await n1.read();
  const slow = Object.assign(new Counter(), { applyMs: 10 });
  const [n3] = (await started([{ ...all[2]!, listen, stateMachine: slow }])) as [Raft];
  await n3.read();
  const burst = (count: number) => Promise.all(Array.from({ length: count }, () => n1.broadcast(bytes('+'))));

  await burst(2000);
  const read = n3.read((position) => ({ position, count: slow.count }), 50_000);
  // From its 7th to its 15th second, the read is not sent again.
  await sleep(7500);
  setCut(true);
  // This leader would keep its log for n3. The next one has to send a snapshot.
  await n1.transferLeadership(n1.status().leader === 'n1' ? 'n2' : 'n1');
  for (let round = 0; round < 10; round++) {
    await burst(10);
  }
  setCut(false);
  await eventually(() => n3.status().commitIndex > 2100);
  slow.applyMs = 0;

  const { position, count } = await read;
  expect(count).toBe(position);
  expect(count).toBeGreaterThanOrEqual(2000);
  expect(await n3.read(() => slow.restores)).toBeGreaterThan(0);
}, 60_000);
