import { describe, expect, it } from 'vitest';
import { sleep, toPromise } from '../../src/base/ports/clock.ts';
import type { ApiResponse } from '../../src/base/ports/network.ts';
import { needsDocker } from '../support/needs.ts';
import { containerOf } from './docker-support.ts';
import { answers, cluster, crashes, crashOf, runId, setUp } from './processes-docker.fixtures.ts';

/** Pauses, kills and crashes that are specific to Docker. The conformance suite has the others. */
describe.skipIf(!(await needsDocker()))('processes in Docker', () => {
  setUp();

  it('reports a node that crashed just before it was killed', async () => {
    // If the process exits on its own first, its exit code shows that the kill came too late.
    const container = await containerOf(runId, 'n1', 'node');
    for (let round = 0; round < 3; round++) {
      crashes.length = 0;
      await Promise.all([container.kill({ signal: 'SIGTERM' }).catch(() => undefined), cluster.kill('n1')]);
      const { detail } = await cluster.observe('n1');
      // Only the absence of a report needs a fixed wait.
      if (detail === 'exited with 137') {
        await sleep(cluster.clock, 300);
      } else {
        await crashOf('n1');
      }
      expect(crashes.map(({ exitCode }) => `exited with ${exitCode}`)).toEqual(
        detail === 'exited with 137' ? [] : [detail],
      );
      await cluster.restart('n1');
      await answers('n1');
    }
  });

  it('reports a node that ran out of memory', async () => {
    const container = await containerOf(runId, 'n2', 'node');
    const limit = 96 * 2 ** 20;
    await container.update({ Memory: limit, MemorySwap: limit });
    const message = 'x'.repeat(60_000);
    for (let sent = 0; crashes.length === 0 && sent < 3_000; sent += 8) {
      await Promise.allSettled(
        Array.from({ length: 8 }, (_, index) =>
          toPromise<ApiResponse>(cluster.clock, (done) => {
            const body = { message: `${sent + index} ${message}` };
            cluster.call('n2', { method: 'POST', path: '/broadcast', body }, 1_000, done);
          }),
        ),
      );
    }
    expect(await crashOf('n2')).toMatchObject({ cause: 'memory-limit', exitCode: 137 });
  });
});
