import dns from 'node:dns';
import { expect, it, onTestFinished } from 'vitest';
import { cachingLookup } from '../../../src/base/real/dns-cache.ts';

type LookupResult = [error: Error | null, address: string, family: number];

/** A fake DNS lookup that returns these results in turn. It never responds for null. */
function fakeDns(...results: readonly (LookupResult | null)[]) {
  const { lookup } = dns;
  onTestFinished(() => void Object.assign(dns, { lookup }));
  const requested: string[] = [];
  const fakeLookup = (host: string, _options: object, done: (...result: LookupResult) => void): void => {
    const next = results[requested.length];
    requested.push(host);
    if (next) {
      setImmediate(done, ...next);
    }
  };
  Object.assign(dns, { lookup: fakeLookup });
  const cached = cachingLookup();
  const resolveHost = (host: string) =>
    new Promise((resolve) => void cached(host, {}, (error, address) => resolve(error?.message ?? address)));
  return { requested, resolveHost };
}

it('uses the cached address while DNS fails or times out', async () => {
  const failed = Object.assign(new Error('try again'), { code: 'EAI_AGAIN' });
  const { requested, resolveHost } = fakeDns([null, '10.0.0.1', 4], [null, '10.0.0.2', 4], [failed, '', 0], null);
  expect(await resolveHost('n1')).toBe('10.0.0.1');
  expect(await resolveHost('n1')).toBe('10.0.0.2');
  expect(await resolveHost('n1')).toBe('10.0.0.2');
  expect(await resolveHost('n1')).toBe('10.0.0.2');
  expect(await resolveHost('n1')).toBe('10.0.0.2');
  expect(requested, 'a look-up that has not ended is not repeated').toHaveLength(4);
});

it('fails for a host that never resolved or no longer exists', async () => {
  const failed = Object.assign(new Error('try again'), { code: 'EAI_AGAIN' });
  const missing = Object.assign(new Error('no such host'), { code: 'ENOTFOUND' });
  const { resolveHost } = fakeDns([failed, '', 0], [null, '10.0.0.1', 4], [missing, '', 0], [failed, '', 0]);
  expect(await resolveHost('n1')).toBe('try again');
  expect(await resolveHost('n1')).toBe('10.0.0.1');
  expect(await resolveHost('n1')).toBe('no such host');
  expect(await resolveHost('n1'), 'the address before is forgotten').toBe('try again');
});
