import { expect, test } from 'vitest';
import type { ClientCall } from '../../../src/controller/monitors/call-monitor.ts';
import { UnservedKey } from '../../../src/controller/monitors/unserved-key.ts';

/** Uses three keys ten times a second, and returns the key that is kept at the end of each second. */
function keptKeys(failoverMs: number | null, fails: (key: string, second: number) => boolean) {
  const monitor = new UnservedKey(failoverMs);
  return [0, 1, 2, 3, 4]
    .map((second) => {
      for (let tenth = 0; tenth < 10; tenth++) {
        const beginNs = second * 1e9 + tenth * 1e8;
        for (const key of 'abc') {
          const outcome = fails(key, second) ? 'failed' : 'succeeded';
          monitor.onCompletion({ f: 'write', keys: [key], outcome, beginNs, endNs: beginNs } as unknown as ClientCall);
        }
      }
      return monitor.key ?? '-';
    })
    .join('');
}

test.each<[string, number | null, Parameters<typeof keptKeys>[1], string]>([
  ['one of the failing keys, for twice failoverMs', 1500, (key) => key !== 'c', '-aa--'],
  ['a key until it is served', 9000, (key, second) => key === 'a' && second < 2, '-a---'],
  ['none if all fail', 9000, () => true, '-----'],
  ['none without a limit', null, (key) => key === 'a', '-----'],
])('keeps %s', (_, failoverMs, fails, expected) => {
  expect(keptKeys(failoverMs, fails)).toBe(expected);
});
