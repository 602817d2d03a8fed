// @module-tag integration

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { configs, node } from '../raft/rafts.ts';
import { root } from '../support/pages.ts';

// A worker thread cannot load TypeScript, so this tests the compiled example.
const { CounterThread }: typeof import('../../examples/library/worker-thread/counter-thread.ts') = await import(
  join(root, 'dist/examples/library/worker-thread/counter-thread.js')
);

/** Long enough that a busy machine causes no election. */
const params = { electionTimeoutMs: [1000, 1500] } as const;

function blockMainThread(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2 * params.electionTimeoutMs[1]);
}

it('a blocked main thread deposes a leader that runs on it, but not one in a worker thread', async () => {
  const [first, ...others] = await configs(3, () => ({ params }));
  const onMainThread = node(first!);
  const threads = others.map((config) => new CounterThread(config));
  const thread = threads[0]!;
  try {
    await Promise.all([onMainThread.start(), ...threads.map((each) => each.call('start'))]);
    await onMainThread.transferLeadership('n2');
    expect(await thread.call('add', 1)).toBe(1);
    const { term } = await thread.call('status');

    blockMainThread();
    expect(await thread.call('add', 2)).toBe(3);
    expect(await thread.call('status')).toMatchObject({ role: 'leader', term });

    await onMainThread.read();
    await onMainThread.transferLeadership('n1');
    await onMainThread.read();
    const termOnMainThread = onMainThread.status().term;
    blockMainThread();
    expect((await thread.call('status')).term).toBeGreaterThan(termOnMainThread);
  } finally {
    await Promise.all(threads.map((each) => each.close()));
  }
});

it('errors keep their code and whether they are definite', async () => {
  const [config] = await configs(1);
  const thread = new CounterThread(config!);
  await expect(thread.call('add', 1)).rejects.toMatchObject({ name: 'RaftError', code: 'stopped', definite: true });
  await thread.close();
  await expect(thread.call('status')).rejects.toMatchObject({ code: 'stopped' });
});

it('calls fail if the thread does', async () => {
  const thread = new CounterThread({ peers: [], self: 'n1', path: 'unused' });
  await expect(thread.call('start')).rejects.toMatchObject({ code: 'bad-config' });
});
