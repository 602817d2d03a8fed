import { describe, expect, it } from 'vitest';
import { success } from '../../src/base/errors.ts';
import { sleep } from '../../src/base/ports/clock.ts';
import { seededRandom } from '../../src/base/random.ts';
import { NodeReadiness } from '../../src/cluster/readiness.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { emptySecrets } from '../../src/system/cluster-info.ts';
import type { Readiness } from '../../src/system/definition.ts';

/** Watches one node, which answers every request after 10 ms. */
function watch(hook: NonNullable<Readiness['node']>) {
  const { clock } = memoryWorld(seededRandom(1));
  const requests: string[] = [];
  let startCount = 1;
  const address = { host: 'n1', port: 80 };
  const readiness = new NodeReadiness({
    clock,
    system: { name: 'one', port: 80, ready: { node: hook, nodeTimeoutMs: 7000 }, clients: {} },
    plan: { id: 'c', seed: 1, nodes: [], dependencies: [], options: {}, secrets: emptySecrets() },
    startCount: () => startCount,
    clientAddress: () => address,
    reachableAddress: async () => address,
    call: (_, { path }, timeoutMs, done) => {
      requests.push(`${path} to process ${startCount}, within ${timeoutMs} ms`);
      clock.setTimer(10, () => done(success({ status: 200, body: null })));
    },
  });
  readiness.watch('n1');
  const advance = (ms: number) => clock.drive(sleep(clock, ms), Infinity);
  return { readiness, requests, advance, restart: () => startCount++ };
}

describe('ready.node', () => {
  it('runs once for each start, and its requests have `nodeTimeoutMs`', async () => {
    const { readiness, requests, advance, restart } = watch((node) => node.get('/unseal'));
    await advance(1000);
    expect(readiness.problemOf('n1')).toBeNull();

    restart();
    expect(readiness.problemOf('n1')).toBe('no response yet');
    await advance(1000);
    expect(readiness.problemOf('n1')).toBeNull();
    expect(requests).toEqual(['/unseal to process 1, within 7000 ms', '/unseal to process 2, within 7000 ms']);
  });

  it('does not reach a later process from an earlier attempt', async () => {
    const { requests, advance, restart } = watch(async (node) => {
      await node.get('/first');
      await node.get('/second');
    });
    restart();
    await advance(1000);
    expect(requests.map((request) => request.split(',')[0])).toEqual([
      '/first to process 1',
      '/first to process 2',
      '/second to process 2',
    ]);
  });

  it('is not repeated while it is pending, nor after the cluster has stopped', async () => {
    let calls = 0;
    const hanging = watch(() => new Promise(() => calls++));
    await hanging.advance(60_000);
    const failing = watch(async (node) => {
      calls++;
      await node.get('/init');
      throw new Error('not yet');
    });
    failing.readiness.stop();
    await failing.advance(1000);
    expect(calls).toBe(2);
  });

  it('reports its first errors besides its last', async () => {
    const errors = ['refused', 'refused', 'timed out'];
    const { readiness, advance } = watch(async (node) => {
      await node.get('/init');
      throw new Error(errors.shift() ?? 'already done');
    });
    await advance(1000);
    expect(readiness.problemOf('n1')).toBe('already done (at first: refused; then: timed out)');
  });

  it('does not blame a past error while an attempt hangs', async () => {
    let calls = 0;
    const { readiness, advance } = watch(() =>
      calls++ === 0 ? Promise.reject(new Error('refused')) : new Promise(() => {}),
    );
    await advance(5500);
    expect(readiness.problemOf('n1')).toBe('no response for 5 s; before that: refused');
  });
});

it('a secret must be a string, and must be set before it is read', () => {
  const secrets = emptySecrets();
  expect(() => secrets.set('token', undefined as unknown as string)).toThrow('must be a string, but is undefined');
  expect(() => secrets.get('token')).toThrow('the secret token has not been set');
});
