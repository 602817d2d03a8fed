import { describe, expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import { virtualClock } from '../../src/simulator/world/clock.ts';
import { type Completion, type Invocation, Refused } from '../../src/system/tested-node.ts';
import type { RegisterClient } from '../../src/system/typed-clients.ts';
import { register } from '../../src/workload/catalog/register.ts';
import { type TypedClientDeps, typedClient } from '../../src/workload/typed-client.ts';

const read: Invocation = { f: 'read', key: 'k1' };
const workingClient: RegisterClient = { read: async () => 7, write: async () => {}, cas: async () => true };

/** A client of the register workload with a timeout of 1000 ms, as the controller uses it. */
function createClient(
  open: () => RegisterClient | Promise<RegisterClient>,
  clock = virtualClock(),
  ports: Partial<TypedClientDeps> = {},
) {
  const client = typedClient(register, { clock, node: 'n1', timeoutMs: 1000, open, ...ports });
  const invoke = (invocation: Invocation): Promise<Completion> =>
    clock.drive(clock.promise((resolve) => client.invoke(invocation, resolve)));
  return { client, invoke };
}

const completions: readonly (readonly [string, RegisterClient['read'], object])[] = [
  ['a result', async () => 7, { type: 'ok', value: 7 }],
  ['a version', async () => ({ value: 7, version: '12' }), { type: 'ok', value: 7, version: '12' }],
  ['a bad version', async () => ({ value: 7, version: 'a' }), { type: 'info', error: { code: 'wrong-result' } }],
  ['Refused', async () => Promise.reject(new Refused('try later', 'busy')), { type: 'fail', error: { code: 'busy' } }],
  [
    'any other error',
    async () => Promise.reject(Object.assign(new Error('gone'), { code: 'ECONNRESET' })),
    { type: 'info', error: { code: 'ECONNRESET' } },
  ],
  [
    'an error thrown synchronously',
    () => {
      throw new Error('a bug');
    },
    { type: 'info', error: { code: 'client-error' } },
  ],
  ['no response', () => new Promise<never>(() => {}), { type: 'info', error: { code: 'timeout' } }],
];

describe('an operation of a typed client', () => {
  it.each(completions)('completes after %s', async (_, respond, completion) => {
    expect(await createClient(() => ({ ...workingClient, read: respond })).invoke(read)).toMatchObject(completion);
  });

  it('fails if the client cannot be opened, and the next operation tries again', async () => {
    let attempts = 0;
    const { invoke } = createClient(async () => {
      if (++attempts === 1) {
        throw new Error('connection refused');
      }
      return workingClient;
    });
    expect(await invoke(read)).toMatchObject({ type: 'fail' });
    expect(await invoke(read)).toEqual({ type: 'ok', value: 7 });
    expect(attempts).toBe(2);
  });

  it('fails if the client takes too long to open, and the next operation waits for the same client', async () => {
    const clock = virtualClock();
    let attempts = 0;
    const { invoke } = createClient(() => {
      attempts++;
      return sleep(clock, 1500).then(() => workingClient);
    }, clock);
    expect(await invoke(read)).toMatchObject({
      type: 'fail',
      error: { code: 'timeout', message: 'creating the client for n1 took more than 1000 ms' },
    });
    expect(await invoke(read)).toEqual({ type: 'ok', value: 7 });
    expect(attempts).toBe(1);
  });

  it('uses another client if one hangs while opening', async () => {
    let attempts = 0;
    const { invoke } = createClient(() => (++attempts === 1 ? new Promise<never>(() => {}) : workingClient));
    const completions = [await invoke(read), await invoke(read), await invoke(read), await invoke(read)];
    expect(completions.map(({ type }) => type)).toEqual(['fail', 'fail', 'fail', 'ok']);
  });

  it('reports that nothing was sent until the client program has started', async () => {
    const clock = virtualClock();
    let starts = 0;
    const open = () => sleep(clock, ++starts * 4500).then(() => workingClient);
    const { invoke } = createClient(open, clock, { isStarting: () => clock.nowNs() < 4500e6 });
    for (let second = 0; second < 4; second++) {
      expect(await invoke(read)).toMatchObject({ type: 'fail', error: { code: 'not-sent' } });
    }
    expect(await invoke(read)).toEqual({ type: 'ok', value: 7 });
  });

  it('has a longer timeout on a busy machine, at most twice as long', async () => {
    const clock = virtualClock();
    const respondsAfter = (ms: number) => ({ ...workingClient, read: () => sleep(clock, ms).then(() => 7) });
    const ports = { lostMs: () => clock.nowNs() / 1e6 };
    expect(await createClient(() => respondsAfter(1900), clock, ports).invoke(read)).toMatchObject({ type: 'ok' });
    expect(await createClient(() => respondsAfter(2100), clock, ports).invoke(read)).toMatchObject({ type: 'info' });
  });

  it('completes only once, even if the response arrives after the timeout', async () => {
    const clock = virtualClock();
    const { client } = createClient(() => ({ ...workingClient, read: () => sleep(clock, 1500).then(() => 7) }), clock);
    const completions: string[] = [];
    client.invoke(read, ({ type }) => completions.push(type));
    await clock.drive(sleep(clock, 3000));
    expect(completions).toEqual(['info']);
  });
});

it('fails a compare-and-set that finds another value', async () => {
  const { invoke } = createClient(() => ({ ...workingClient, cas: async () => false }));
  const completion = await invoke({ f: 'cas', key: 'k1', value: [1, 2] });
  expect(completion).toMatchObject({ type: 'fail', error: { code: 'cas-mismatch' } });
});

it('closes the client at the end', async () => {
  let closed = 0;
  const { invoke, client } = createClient(() => ({ ...workingClient, close: () => void closed++ }));
  await invoke(read);
  client.close();
  await new Promise(setImmediate);
  expect(closed).toBe(1);
});
