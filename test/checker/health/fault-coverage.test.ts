import { expect, it } from 'vitest';
import { coverageWarnings } from '../../../src/checker/health/fault-coverage.ts';
import type { FaultRecord } from '../../../src/checker/verdict.ts';
import type { Link } from '../../../src/cluster/cluster.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { cutLinks } from '../../../src/nemesis/faults/partition-shapes.ts';
import { nemesisKinds } from '../../../src/nemesis/spec.ts';

const nodes = ['n1', 'n2', 'n3'];

function fault(
  nemesis: string,
  hit: readonly string[],
  leader: string | null | undefined,
  effective = true,
): FaultRecord {
  const rest = { description: '', startTime: 0, leavesQuorum: true, evidence: [], operations: [] };
  return { nemesis, hit, effective, ...rest, ...(leader === undefined ? {} : { leader }) };
}

it('names the leader and the nodes that no fault of a kind affected', () => {
  const faults = [
    fault('kill', ['n1'], 'n2'),
    fault('partition', ['n2'], 'n2'),
    fault('partition', ['n1', 'n3'], 'n1'),
  ];
  expect(sentencesOf(['partition', 'kill'], nodes, faults, [])).toMatchSnapshot();
});

it('is empty if faults affected all of them', () => {
  const faults = nodes.map((node) => fault('pause', [node], 'n1'));
  expect(sentencesOf(['pause'], nodes, faults, [])).toEqual([]);
});

it('ignores faults without effect, and names kinds that never had any', () => {
  const faults = [fault('kill', ['n1'], 'n1', false), fault('disk', nodes, 'n2')];
  expect(sentencesOf(['kill', 'disk', 'power'], nodes, faults, [])).toEqual([
    'no kill fault took effect',
    'no power fault was injected',
  ]);
});

it('warns that no node reported being leader, but only if roles were recorded', () => {
  const warning = 'no node reported being leader, so it is unknown whether a fault hit the leader';
  expect(sentencesOf(['kill'], nodes, [fault('kill', nodes, null)], [])).toEqual([warning]);
  expect(sentencesOf(['kill'], nodes, [fault('kill', nodes, undefined)], [])).toEqual([]);
});

it('uses the observed leader instead of the one that the nemesis recorded', () => {
  const lead = (time: number, node: string, role: string, term: number): Operation => {
    return { index: 0, time, type: 'info', process: 'nemesis', f: 'node-role', value: { node, role, term } };
  };
  const history = [lead(10, 'n1', 'leader', 1), lead(50, 'n2', 'leader', 2), lead(60, 'n1', 'follower', 2)];
  const cut = (startTime: number, node: string, leader: string | null) => {
    return [
      ...nodes.map((each) => fault('kill', [each], null)),
      { ...fault('partition', [node], leader), startTime, endTime: startTime + 9 },
    ];
  };
  const others = (node: string) => nodes.filter((each) => each !== node).join(' and ');
  const warningsFor = (faults: readonly FaultRecord[]) => sentencesOf(['partition'], nodes, faults, history);
  expect(warningsFor(cut(20, 'n1', null))).toEqual([`${others('n1')} were never cut off`]);
  expect(warningsFor(cut(70, 'n1', 'n1'))).toMatchSnapshot();
  expect(warningsFor(cut(52, 'n1', 'n1'))).toMatchSnapshot();
});

it('names the links that no fault can cut, once for all nodes', () => {
  const value = [
    { from: 's2', to: 'db', port: 5432, isOutside: true },
    { from: 's1', to: 'db', port: 5432, isOutside: true },
    { from: 's1', to: 'cache', port: 6379, isOutside: true },
    { from: 's1', to: 's2', port: 80, isOutside: false },
  ];
  const history: Operation[] = [{ index: 0, type: 'info', process: 'nemesis', f: 'connections', value }];
  const faults = [fault('kill', nodes, undefined)];
  expect(sentencesOf(['kill'], nodes, faults, history)).toMatchSnapshot();
  expect(sentencesOf([], nodes, [], history)).toEqual([]);
});

it('counts every node that lost a link in a ring or a bridge as cut off', () => {
  const five = ['n1', 'n2', 'n3', 'n4', 'n5'];
  const base = { nemesis: 'partition', hub: 'n1', startTime: 0, effective: true, evidence: [], operations: [] };
  const warnings = (links: readonly Link[]) =>
    sentencesOf(['partition'], five, [{ ...base, description: '', effects: [{ kind: 'cut', links }] }], []);
  expect(warnings(cutLinks('ring', [five]))).toEqual([]);
  expect(warnings(cutLinks('bridge', [['n2'], ['n1', 'n3'], ['n4', 'n5']]))).toEqual(['n1 and n3 were never cut off']);
});

function sentencesOf(
  nemeses: string[],
  nodes: readonly string[],
  faults: readonly FaultRecord[],
  history: readonly Operation[],
): string[] {
  return coverageWarnings(nemeses, nodes, faults, history, nemesisKinds).map(({ sentence }) => sentence);
}
