import { expect, test } from 'vitest';
import type { Group } from '../../../src/cluster/groups.ts';
import { GroupRecorder } from '../../../src/controller/monitors/group-recorder.ts';
import type { NewOperation } from '../../../src/history/operation.ts';

function shard(name: string, holds: Group['holds'], members = ['n1']): Group {
  return { name, members, quorum: 1, hasLeader: true, isCoordinator: false, holds };
}

function recording(...all: Group[]) {
  const events: unknown[] = [];
  const groups = { all, get: (name: string) => shard(name, undefined, []) };
  const record = ({ type, value }: NewOperation) => void (type === 'info' && events.push(value));
  const recorder = new GroupRecorder(groups, record);
  recorder.update();
  return { groups, recorder, events };
}

test('records a key when it is first used, and again only when it is used after a move', () => {
  let owner = 'a';
  const { recorder, events } = recording(...['a', 'b'].map((name) => shard(name, () => owner === name)));
  expect(events.splice(0)).toMatchObject([{ name: 'a', claimsKeys: true }, { name: 'b' }]);
  for (let poll = 0; poll < 3; poll++) {
    recorder.use(['k1', 'k2']);
    recorder.update();
  }
  expect(events.splice(0)).toMatchObject([{ name: 'a', gained: ['k1', 'k2'] }]);

  owner = 'b';
  recorder.update();
  recorder.use(['k2']);
  expect(events).toMatchObject([
    { name: 'a', lost: ['k2'] },
    { name: 'b', gained: ['k2'] },
  ]);
});

test('a group that has vanished loses its keys', () => {
  const { groups, recorder, events } = recording(shard('a', () => true));
  recorder.use(['k']);
  groups.all = [];
  recorder.update();
  recorder.use(['k']);
  expect(events.slice(2)).toMatchObject([{ members: [] }, { lost: ['k'] }]);
});
