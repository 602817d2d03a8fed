import { type EventName, type EventValue, recordEvent } from '../../src/history/events.ts';
import type { Operation } from '../../src/history/operation.ts';
import type { RunData } from '../../src/report/input.ts';
import { lostRun, NODES } from './fixture-run.ts';

/**
 * A run in which each group has three nodes. The last group is in a finding, and in the one before
 * it, another node takes over at 12 s while the old leader goes on claiming until 15 s.
 */
export function shardedRun(names: readonly string[]): RunData {
  const run = lostRun();
  const operations: Operation[] = [...run.operations];
  const add = <Name extends EventName>(seconds: number, name: Name, value: EventValue<Name>) =>
    recordEvent((event) => operations.push({ ...event, index: operations.length, time: seconds * 1e9 }), name, value);

  for (const [index, group] of names.entries()) {
    const members = [0, 1, 2].map((offset) => NODES[(index + offset) % NODES.length]!);
    add(0, 'group', { name: group, members, quorum: 2 });
    for (const node of members) {
      add(0, 'node-role', { node, group, role: node === members[0] ? 'leader' : 'follower', term: 1 });
    }
    if (index === names.length - 2) {
      add(12, 'node-role', { node: members[1]!, group, role: 'leader', term: 2 });
      add(15, 'node-role', { node: members[0]!, group, role: 'follower', term: 2 });
    }
  }
  const anomalies = run.results.anomalies.map((each) => ({ ...each, details: { group: names.at(-1) } }));
  return { ...run, operations, results: { ...run.results, anomalies } };
}

export const shardNames = (count: number): string[] =>
  Array.from({ length: count }, (_, index) => `shard-${index + 1}`);
