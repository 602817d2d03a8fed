import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const compiled = join(import.meta.dirname, '../../dist/system/driver-errors.js');

/**
 * A driver that causes uncaught exceptions and unhandled rejections, and a call that succeeds
 * despite them.
 */
const script = `
  import { EventEmitter } from 'node:events';
  import { setTimeout as sleep } from 'node:timers/promises';
  import { withDriverErrors } from ${JSON.stringify(compiled)};
  const lost = (text) => Object.assign(new Error(text), { code: 'ECONNRESET' });
  class Driver {
    #value = 7;
    constructor() {
      const connection = new EventEmitter();
      setTimeout(() => connection.emit('error', lost('an event')), 5);
    }
    async read() {
      void Promise.reject(lost('a promise'));
      await sleep(20);
      return this.#value;
    }
  }
  const system = withDriverErrors(
    { clients: { register: () => new Driver() }, status: async () => { setTimeout(() => { throw 'a text'; }, 1); } },
    (error) => console.log(JSON.stringify(error)),
  );
  await system.status({ name: 'n2' });
  const client = await system.clients.register({ name: 'n1' });
  console.log(await client.read('x'));
  setTimeout(() => { throw new Error('ours'); }, 1);
  await sleep(1000);
  console.log('not reached');`;

it('reports uncaught driver errors without exiting, but exits on uncaught harness errors', () => {
  const { stdout, stderr, status } = spawnSync(process.execPath, ['--input-type=module', '-e', script], {
    encoding: 'utf8',
  });
  expect(stdout.trim().split('\n').sort()).toEqual([
    '7',
    '{"node":"n1","code":"ECONNRESET","message":"a promise"}',
    '{"node":"n1","code":"ECONNRESET","message":"an event"}',
    '{"node":"n2","code":"unknown","message":"a text"}',
  ]);
  expect(stderr).toContain('Error: ours');
  expect(status).not.toBe(0);
});
