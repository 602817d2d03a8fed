import { expect, it } from 'vitest';
import { Roster } from '../../../src/raft/transport/roster.ts';

it('a copy of a removed member does not connect to the original cluster', () => {
  const self = { clusterId: 'raft', from: 'n1', boot: 2, address: 'staging-1:7000', clientAddress: null };
  const roster = new Roster(self, new Map([['n2', 'staging-2:7000']]));
  roster.setPeers([{ id: 'n2', address: 'production-2:7000' }], 9);
  expect(roster.addressesOf('n2')).toEqual(['staging-2:7000']);
});

it('a relayed address counts only for a member, and only until a newer one is known', () => {
  const self = { clusterId: 'raft', from: 'n1', boot: 1, address: 'n1:7000', clientAddress: null };
  const roster = new Roster(self, new Map());
  roster.setPeers([{ id: 'n2', address: 'n2:7000' }], 9);
  roster.recordRelayed({ from: 'stranger', boot: 1, address: 'stranger:7000' });
  expect(roster.addressesOf('stranger')).toEqual([]);
  for (const boot of [3, 2]) {
    roster.recordRelayed({ from: 'n2', boot, address: `host-${boot}:7000` });
  }
  expect(roster.addressesOf('n2')).toEqual(['n2:7000', 'host-3:7000']);
  roster.admit({ ...roster.infoFor('n1'), from: 'n2', boot: 4, address: 'host-4:7000' }, 0);
  roster.recordRelayed({ from: 'n2', boot: 3, address: 'host-3:7000' });
  expect(roster.addressesOf('n2')).toEqual(['n2:7000', 'host-4:7000']);
});
