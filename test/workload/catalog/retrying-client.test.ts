import { expect, it } from 'vitest';
import { ChaosError } from '../../../src/base/errors.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';
import { type Completion, type LoggedRequest, Refused, TestedNode } from '../../../src/system/tested-node.ts';
import { requests as workload } from '../../../src/workload/catalog/requests.ts';
import { typedClient } from '../../../src/workload/typed-client.ts';

/**
 * Performs operations that each send one request per response, an HTTP status or an error code. The
 * client treats status 429 as a refusal.
 */
async function outcomes(...operations: readonly (readonly (number | string)[])[]): Promise<string[]> {
  const clock = virtualClock();
  const responses = operations.flat();
  const requests: LoggedRequest[] = [];
  const address = { host: 'n1', port: 80 };
  const node = new TestedNode(
    'n1',
    {
      clock,
      clientAddress: () => address,
      reachableAddress: async () => address,
      call: (_node, _request, _timeoutMs, done) => {
        const response = responses.shift() ?? 200;
        if (typeof response === 'string') {
          done({ ok: false, error: new ChaosError(response, response) });
        } else {
          done({ ok: true, value: { status: response, body: null } });
        }
      },
    },
    1000,
    requests,
  );
  const request = async (count: string): Promise<void> => {
    for (let attempt = 1; attempt < Number(count); attempt++) {
      await node.post('/', null).catch(() => {});
    }
    await node.post('/', null).catch((error) => Promise.reject(error.status === 429 ? new Refused('busy') : error));
  };
  const client = typedClient(workload, { clock, node: 'n1', timeoutMs: 1000, open: () => ({ request }), requests });
  const types: string[] = [];
  for (const { length } of operations) {
    const done = clock.promise<Completion>((resolve) => client.invoke({ f: 'request', value: `${length}` }, resolve));
    types.push((await clock.drive(done)).type);
  }
  return types;
}

it.each([
  [['connection-refused', 'connection-refused'], 'fail'],
  [[429, 'connection-refused'], 'fail'],
  [[200, 429], 'fail'],
  [['connection-reset', 'connection-refused'], 'info'],
  [[500, 'connection-refused'], 'info'],
  [[200, 'connection-refused'], 'info'],
  [['timeout', 429], 'info'],
])('a client that gets %j has the outcome %s, and its next operation is unaffected', async (responses, type) => {
  expect(await outcomes(responses, ['connection-refused'])).toEqual([type, 'fail']);
});
