import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import { identityOfStart } from '../../src/raft/storage/identity.ts';
import { MetDirectories } from '../../src/raft/transport/met-directories.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { directories, hello } from './peers.ts';

/** Ids of the starts 1 to `last`, as far as they are kept. */
const startIds = (last: number) => Array.from({ length: Math.min(last, 100) }, (_, at) => last - at).reverse();

/** Node b has met start 5 of a, whose id is 5. */
function memory() {
  const { clock } = memoryWorld(1);
  const met = new Map([['a', { directoryId: 0, start: { count: 5, id: 5 } }]]);
  return new MetDirectories({ ...directories(clock), met, startIds: startIds(9), logId: 1 }, 9);
}

describe('a node that has met a start of another one', () => {
  it.each([
    ['the same start', { boot: 5, startIds: startIds(5) }, null],
    ['a later start', { boot: 60, startIds: startIds(60) }, null],
    ['a start so much later that the other one is not listed', { boot: 300, startIds: startIds(300) }, null],
    ['an earlier start', { boot: 4, startIds: startIds(4) }, 'other-directory'],
    ['the start of a copy', { boot: 5, startIds: [1, 2, 3, 4, 77] }, 'other-directory'],
    ['a later start of a copy', { boot: 7, startIds: [1, 2, 3, 4, 77, 78, 79] }, 'other-directory'],
    ['a node that knows an earlier start of this one', { toStart: { count: 3, id: 3 } }, null],
    ['a node that knows a start of a copy of this one', { toStart: { count: 9, id: 77 } }, 'old-directory'],
    ['a node that knows a later start of this one', { toStart: { count: 10, id: 10 } }, 'old-directory'],
    ['a node of the same log', { logId: 1 }, null],
    ['a node of another log', { logId: 2 }, 'other-cluster'],
  ])('decides about %s', (_, greeting, code) => {
    const whole = { ...hello, boot: 5, startIds: startIds(5), ...greeting };
    const refusal = memory().refusalOfCopy(whole) ?? memory().refusalOfLog(whole);
    expect(refusal?.code ?? null).toBe(code);
  });
});

it('starts that crashed before writing the identity file get ids, too', () => {
  const random = seededRandom(1);
  const second = identityOfStart(2, identityOfStart(1, null, random), random);
  const fifth = identityOfStart(5, second, random);
  expect(fifth.startIds).toHaveLength(5);
  expect(fifth.startIds.slice(0, 2)).toEqual(second.startIds);
  expect(new Set(fifth.startIds).size).toBe(5);
  const late = identityOfStart(900, fifth, random);
  expect(late).toMatchObject({ count: 900 });
  expect(late.startIds).toHaveLength(100);
});
