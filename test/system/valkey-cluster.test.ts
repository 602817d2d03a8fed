import { expect, it } from 'vitest';
import { parsePeers, primaryIn } from '../../systems/valkey-cluster/connection.ts';
import { countSlots, includesKey, slotOf } from '../../systems/valkey-cluster/slots.ts';

// The slots are a server's replies to CLUSTER KEYSLOT.
it.each([
  ['k1', 12706],
  ['123456789', 0x31c3],
  ['', 0],
  ['a{k1}b{k2}', 12706],
])('puts the key %j into slot %i', (key, slot) => {
  expect(slotOf(key)).toBe(slot);
});

it('hashes a whole key if its first braces are empty', () => {
  expect(slotOf('{}{k1}')).not.toBe(slotOf('k1'));
  expect(slotOf('{{k1}}')).toBe(slotOf('{k1'));
});

it("finds the slots of a replica's shard in CLUSTER NODES", () => {
  const peers = parsePeers(`a 10.0.0.1:6379@16379 master,fail? - 0 0 7 connected 0-9 12706 [10->-b]
b 10.0.0.2:6379@16379 master,nofailover - 0 0 2 connected 10-12705
c :6379@16379 myself,slave a 0 0 7 connected
`);
  expect(peers.map(({ host, isFailing }) => [host, isFailing])).toEqual([
    ['10.0.0.1', true],
    ['10.0.0.2', false],
    ['', false],
  ]);

  const { id, epoch, slots } = primaryIn(peers)!;
  expect([id, epoch, countSlots(slots)]).toEqual(['a', 7, 11]);
  expect([includesKey(slots, 'k1'), includesKey(peers[1]!.slots, 'k1')]).toEqual([true, false]);
});
