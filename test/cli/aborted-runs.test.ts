// @module-tag integration

import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { runChaos } from '../../src/api/index.ts';
import { needsPostgres, needsSimulatedRedis } from '../support/needs.ts';
import { moduleOf, serverOf, withService } from '../support/tiny-service.ts';
import { run, start, withDirectory } from './command-line.ts';

const shortTimeout = { RAFT_CHAOS_YIELD_TIMEOUT: '0.5' };
const onRequest = (code: string) => ({ 'server.cjs': serverOf(`const extra = (n) => { if (n === 5) { ${code} } };`) });
const spinning = onRequest('for (;;);');

describe('a run is aborted with status 2', () => {
  it('if its program spins, and the JSON names the node and the line', () =>
    withService(spinning, async (args) => {
      const { status, stdout } = await run([...args, '--json'], shortTimeout);
      const message = expect.stringMatching(/^n1 did not yield for 0.5 s at \S+server.cjs:1:\d+$/);
      expect(JSON.parse(stdout)).toMatchObject({ status: 2, error: { code: 'did-not-yield', message } });
      expect(status).toBe(2);
    }));

  const atLine = /n1 did not yield .* at \S+server.cjs:1:/;

  it.each([
    ['busy-waits for the clock', onRequest('const end = Date.now() + 9; while (Date.now() < end);'), atLine],
    ['loops on microtasks', onRequest('(async () => { for (;;) await null; })();'), /n1 did not yield/],
    ['backtracks in a regular expression', onRequest("/(a+)+$/.test('a'.repeat(99) + '!');"), atLine],
    ['has a module that blocks', blocking, /did not yield/],
    ['has a client that spins', inClient('for (;;);'), /clients did not yield .* at \S+system.ts:3:/],
    ['has a module that spins', { 'system.ts': 'for (;;);' }, /did not yield .* at \S+system.ts:1:/],
    ['has a module that exits', { 'system.ts': 'process.exit(0);' }, /called process.exit at \S+system.ts:1:/],
    [
      'awaits a promise that never settles',
      { 'system.ts': 'await new Promise(() => {});' },
      /exited before there was a verdict/,
    ],
  ])('if it %s', { tags: 'slow' }, (_, files, message) =>
    withService(files, async (args) => {
      const { status, stderr } = await run(args, shortTimeout);
      expect(stderr).toMatch(message);
      expect(status).toBe(2);
    }),
  );

  it.runIf(needsPostgres())('if it has an endless query', { tags: 'slow' }, () =>
    withService(withDatabase('postgres()', endlessSql), async (args) => {
      const { status, stderr } = await run(args, { RAFT_CHAOS_YIELD_TIMEOUT: '5' });
      expect(stderr).toContain('db did not yield');
      expect(status).toBe(2);
    }),
  );

  it.runIf(needsSimulatedRedis())('if it has an endless script', { tags: 'slow' }, () =>
    withService(
      withDatabase('redis()', "new (require('ioredis'))('db').eval('while true do end', 0);"),
      async (args) => {
        expect(await run(args, { RAFT_CHAOS_YIELD_TIMEOUT: '2' })).toMatchObject({
          status: 2,
          stderr: expect.stringContaining('db did not yield'),
        });
      },
    ),
  );

  it.each([
    ['buffers', 'const all = []; for (;;) all.push(Buffer.alloc(1e7, 1));', {}],
    [
      'its heap',
      'const all = []; for (;;) all.push(Array(1e6).fill(1));',
      { NODE_OPTIONS: '--max-old-space-size=200' },
    ],
  ])('if it fills %s', { tags: 'slow' }, (_, code, environment) =>
    withService(onRequest(code), async (args) => {
      const { status, stderr } = await run(args, environment);
      expect(stderr).toMatch(/raft-chaos: .*(\n.*)?out of memory/);
      expect(status).toBe(2);
    }),
  );

  it.each([
    ['SIGINT', []],
    ['SIGTERM', ['--seeds', '2']],
  ] as const)('by %s while it spins', { tags: 'slow' }, (signal, extraArgs) =>
    withService(spinning, async (args) => {
      const running = start([...args, ...extraArgs], { RAFT_CHAOS_YIELD_TIMEOUT: '0' });
      await running.waitForStderr('seed');
      await new Promise((resolve) => setTimeout(resolve, 5000));
      running.kill(signal);
      expect((await running.finished).status).toBe(2);
    }),
  );
});
const inClient = (code: string) => ({
  'system.ts': moduleOf(`clients: { 'unique-ids': () => ({ generate: async () => { ${code} } }) }`),
});
const withDatabase = (database: string, code: string) => ({
  'system.ts': moduleOf(`dependencies: { db: ${database} }`),
  ...onRequest(code),
});
const endlessSql = `const client = new (require('pg').Client)('postgres://postgres@db/postgres');
  client.connect().then(() => client.query('do $$ begin loop end loop; end $$'));`;

/** Blocks in real time. Once the simulation has begun, `Atomics.wait` is simulated. */
const blocking = {
  'system.ts': `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3000);\n${moduleOf('')}`,
};

it('does not abort a run that blocks under a debugger, as it does at a breakpoint', { tags: 'slow' }, () =>
  withService(blocking, async (args) => {
    const { status, stderr } = await run(args, { ...shortTimeout, NODE_OPTIONS: '--inspect=127.0.0.1:0' });
    expect(status, stderr).toBe(0);
  }),
);

describe('a run that spins', { tags: 'slow' }, () => {
  it('does not abort its swarm', () =>
    withService(spinning, async (args) => {
      const { status, stdout } = await run([...args, '--seeds', '3', '--keep-going', '--rate', '50'], shortTimeout);
      expect(stdout).toMatch(/UNKNOWN {2}seed 3:? +n1 did not yield/);
      expect(stdout).toContain('3 of 3 runs');
      expect(status).toBe(2);
    }));

  it('makes runChaos reject', () =>
    withService(spinning, async (_, folder) => {
      vi.stubEnv('RAFT_CHAOS_YIELD_TIMEOUT', '0.5');
      const result = runChaos({ system: join(folder, 'system.ts'), backend: 'sim', runsDir: join(folder, 'runs') });
      await expect(result).rejects.toMatchObject({ code: 'did-not-yield' }).finally(vi.unstubAllEnvs);
    }));
});

it('names the built-in node that allocates in an endless loop, and the line', { tags: 'slow' }, () => {
  // The leader then replies to the same request for ever.
  const mutation = `import * as core from '${new URL('../../dist/bundle/for-core-raft-run.js', import.meta.url)}';
    const Sequence = Object.values(core).find((each) => each?.name === 'Sequence');
    Sequence.prototype.dropBefore = function () { return this; };`;
  const environment = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(mutation)}` };
  return withDirectory(async (directory) => {
    const { status, stdout } = await run(
      ['run', '--backend', 'sim', '--seeds', '2', '--seed', '1', '--runs-dir', directory],
      environment,
    );
    expect(stdout).toMatch(/UNKNOWN +seed \d: n\d .*commitment\.ts:\d+/s);
    expect(status).toBe(2);
  });
});
