import { describe, expect, it } from 'vitest';
import { ChaosError, failure, type Outcome, success } from '../../src/base/errors.ts';
import type { Clock } from '../../src/base/ports/clock.ts';
import type { ApiResponse } from '../../src/base/ports/network.ts';
import { raftClients } from '../../src/node/clients.ts';
import { isRefused, TestedNode } from '../../src/system/tested-node.ts';

/** Broadcasts a message through a node that responds with `outcome`. */
async function broadcastTo(outcome: Outcome<ApiResponse>): Promise<unknown> {
  const clock = { promise: (executor) => new Promise(executor) } as Clock;
  const address = { host: 'n1', port: 8000 };
  const node = new TestedNode(
    'n1',
    {
      clock,
      clientAddress: () => address,
      reachableAddress: async () => address,
      call: (_node, _request, _timeoutMs, done) => done(outcome),
    },
    1000,
  );
  const client = (await raftClients.broadcast?.(node, {} as never)) ?? { broadcast: () => null };
  return client.broadcast('hello');
}

describe('the outcome of an operation', () => {
  it('a response of 200 is ok', async () => {
    expect(await broadcastTo(success({ status: 200, body: { message: 'hello', position: 7 } }))).toBe(7);
  });

  it.each([
    ['connection-refused', true],
    ['timeout', false],
    ['connection-lost', false],
  ] as const)('a call that ends with %s is a definite failure: %s', async (code, isCertain) => {
    const error = await broadcastTo(failure(new ChaosError(code, `it was ${code}`))).catch((thrown) => thrown);
    expect(error).toMatchObject({ code, message: `it was ${code}` });
    expect(isRefused(error)).toBe(isCertain);
  });

  it.each([
    [503, 'no-leader', true],
    [400, 'bad-request', true],
    [503, 'leadership-lost', false],
  ] as const)('a response of %i with the error %s is a definite failure: %s', async (status, code, definite) => {
    const body = { error: { code, message: `it was ${code}`, definite } };
    const error = await broadcastTo(success({ status, body })).catch((thrown) => thrown);
    expect(error).toMatchObject({ code, message: `it was ${code}` });
    expect(isRefused(error)).toBe(definite);
  });

  it.each([[{}], [null], ['Bad Gateway'], [{ position: 7 }]])('the outcome is unknown after %j', async (body) => {
    const error = await broadcastTo(success({ status: 502, body })).catch((thrown) => thrown);
    expect(error).toMatchObject({ code: 'bad-response', message: 'status 502' });
    expect(isRefused(error)).toBe(false);
  });
});
