import { expect, it } from 'vitest';
import { Roster } from '../../src/raft/transport/roster.ts';

it('a copy of a removed member does not connect to the original cluster', () => {
  const self = { clusterId: 'raft', from: 'n1', boot: 2, address: 'staging-1:7000', clientAddress: null };
  const roster = new Roster(self, new Map([['n2', 'staging-2:7000']]));
  roster.setPeers([{ id: 'n2', address: 'production-2:7000' }], 9);
  expect(roster.addressesOf('n2')).toEqual(['staging-2:7000']);
});
