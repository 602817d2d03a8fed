import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { nextIdentity } from '../../../src/raft/storage/identity.ts';
import { PeerIdentities } from '../../../src/raft/transport/peer-identities.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';
import { directories, hello } from './peers.ts';

/** The retained ids of incarnations 1 to `last`. */
const incarnationIds = (last: number) => Array.from({ length: Math.min(last, 100) }, (_, at) => last - at).reverse();

/** Node b has seen incarnation 5 of a, whose id is 5. */
function memory() {
  const { clock } = memoryWorld(1);
  const knownPeers = new Map([['a', { directoryId: 0, start: { count: 5, id: 5 } }]]);
  return new PeerIdentities(
    { ...directories(clock), peers: knownPeers, incarnationIds: incarnationIds(9), logId: 1 },
    9,
  );
}

describe('a node that knows the incarnation of a peer', () => {
  it.each([
    ['the same start', { boot: 5, incarnationIds: incarnationIds(5) }, null],
    ['a later start', { boot: 60, incarnationIds: incarnationIds(60) }, null],
    [
      'a start so much later that the other one is not listed',
      { boot: 300, incarnationIds: incarnationIds(300) },
      null,
    ],
    ['an earlier start', { boot: 4, incarnationIds: incarnationIds(4) }, 'directory-mismatch'],
    ['the start of a copy', { boot: 5, incarnationIds: [1, 2, 3, 4, 77] }, 'directory-mismatch'],
    ['a later start of a copy', { boot: 7, incarnationIds: [1, 2, 3, 4, 77, 78, 79] }, 'directory-mismatch'],
    ['a node that knows an earlier start of this one', { toIncarnation: { count: 3, id: 3 } }, null],
    ['a node that knows a start of a copy of this one', { toIncarnation: { count: 9, id: 77 } }, 'stale-directory'],
    ['a node that knows a later start of this one', { toIncarnation: { count: 10, id: 10 } }, 'stale-directory'],
    ['a node of the same log', { logId: 1 }, null],
    ['a node of another log', { logId: 2 }, 'cluster-mismatch'],
  ])('checks %s', (_, greeting, code) => {
    const whole = { ...hello, boot: 5, incarnationIds: incarnationIds(5), ...greeting };
    const rejection = memory().checkIncarnations(whole) ?? memory().checkLogId(whole);
    expect(rejection?.code ?? null).toBe(code);
  });
});

it('starts that crashed before writing the identity file get ids, too', () => {
  const random = seededRandom(1);
  const second = nextIdentity(2, nextIdentity(1, null, random), random);
  const fifth = nextIdentity(5, second, random);
  expect(fifth.incarnationIds).toHaveLength(5);
  expect(fifth.incarnationIds.slice(0, 2)).toEqual(second.incarnationIds);
  expect(new Set(fifth.incarnationIds).size).toBe(5);
  const late = nextIdentity(900, fifth, random);
  expect(late).toMatchObject({ count: 900 });
  expect(late.incarnationIds).toHaveLength(100);
});
