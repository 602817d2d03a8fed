/**
 * Three nodes run in worker threads, and keep their leader while the main thread is blocked:
 *
 *   npm run build && node dist/examples/library/worker-thread/main.js
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freeAddresses } from '../addresses.ts';
import { CounterThread } from './counter-thread.ts';

const directory = mkdtempSync(join(tmpdir(), 'worker-thread-'));
const peers = await freeAddresses(3);
const nodes = peers.map((self, index) => new CounterThread({ peers, self, path: join(directory, `n${index + 1}`) }));
await Promise.all(nodes.map((node) => node.call('start')));

await addOne(nodes[0]!);
console.log('blocking the main thread for 2 s');
Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2000);
await addOne(nodes[1]!);

await Promise.all(nodes.map((node) => node.close()));
rmSync(directory, { recursive: true });

async function addOne(node: CounterThread): Promise<void> {
  const count = await node.call('add', 1);
  const { leader, term } = await node.call('status');
  console.log(`count ${count}, leader ${leader}, term ${term}`);
}
