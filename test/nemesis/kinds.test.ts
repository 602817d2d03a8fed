import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import { capabilitiesOf } from '../../src/cluster/capabilities.ts';
import { createSimulation } from '../../src/controller/simulation.ts';
import type { FaultTarget } from '../../src/nemesis/nemesis.ts';
import { createNemesis, getNemesisKind, parseNemesis, traitsOf } from '../../src/nemesis/spec.ts';
import { raft } from '../../src/node/raft.ts';
import type { SystemDefinition } from '../../src/system/definition.ts';
import { specOf } from '../support/spec.ts';
import { withOverrides } from './with-overrides.ts';

const { upgradeTo: _upgradeTo, survives: _survives, scenarios: _scenarios, ...withoutUpgrade } = raft;

function clusterOf(system: SystemDefinition) {
  const simulation = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 4), { traced: false });
  const { breakpoints, databases } = simulation;
  // Ports that a simulation lacks. A fault does not use them until it is injected.
  const ports = { breakpoints: { ...breakpoints, holdThread: () => {} }, databases: databases ?? {}, pods: {} };
  return withOverrides(simulation, { system, ...(ports as object) });
}

describe('targets', () => {
  const cluster = clusterOf({ ...raft, actions: { compact: async () => {} } });
  const create = (name: string, target: FaultTarget) => getNemesisKind(name).createFault(target, cluster);
  const nodes = ['n2'];
  const stages = [{ voters: ['n1', 'n3'], learners: nodes }];
  const compact = { action: 'compact', node: 'n2', role: 'leader' };

  /** Each form that bb935655 or 88866a64e stores. Add to this list, but never change an entry. */
  const released: [name: string, target: FaultTarget, description: string][] = [
    ['partition', { shape: 'isolate-leader', groups: [nodes, ['n1', 'n3']], note: 'no leader found' }, 'n2 | n1 n3'],
    ['partition', { shape: 'bridge', groups: [['n1'], [], nodes] }, 'n1 | n2, bridged by '],
    ['pause', { target: 'one', method: 'signal', nodes }, 'n2 (with SIGSTOP)'],
    ['pause', { target: 'one', nodes, method: 'thread', line: 8 }, 'n2 (one thread)'],
    ['kill', { target: 'named', nodes, signal: 'term', data: 'erase', note: 'data erased' }, 'n2'],
    ['kill', { signal: 'kill', nodes }, 'n2'],
    ['power', { nodes }, 'n2'],
    ['power', { target: 'one', nodes, files: 'all', call: 3 }, 'n2'],
    ['power', { target: 'one', nodes, call: 'tear' }, 'n2'],
    ['network', { fault: 'loss', target: 'one', nodes, delayMs: 50, percent: 20, kilobytes: 32 }, 'loss on all'],
    ['network', { fault: 'delay', nodes, delayMs: 7 }, 'delay on all'],
    ['network', { fault: 'bandwidth', nodes, kilobytes: 9 }, 'bandwidth on all'],
    ['network', { fault: 'reset-handshakes', nodes, percent: 100 }, 'reset-handshakes on all'],
    ['disk', { fault: 'eio', nodes }, 'eio on n2'],
    ['disk', { fault: 'slow', nodes, delayMs: 7 }, 'slow on n2'],
    [
      'disk',
      { fault: 'bitflip', target: 'one', nodes, delayMs: 200, flips: [{ fraction: 0.5, bit: 1 }] },
      'bitflip on',
    ],
    ['disk', { fault: 'rollback', nodes }, 'rollback on n2'],
    ['disk', { fault: 'rollback', files: '*.wal', nodes, file: 0.1, offset: 0.2, bit: 3 }, 'rollback of *.wal'],
    ['clock', { fault: 'drift', target: 'one', nodes, changes: [{ rate: 1.5 }] }, 'n2 clock runs at 1.500'],
    ['clock', { fault: 'jump', target: 'one', nodes, changes: [{ jumpMs: -1000 }] }, 'n2 clock jumps by -1 s'],
    ['membership', { shape: 'demote', target: 'one', stages }, 'demote: voters n1 n3, learners n2'],
    ['membership', { shape: 'demote', via: 'n1', stages }, 'demote: voters n1 n3, learners n2'],
    ['membership', { shape: 'wipe', nodes, isRunning: false }, 'wipe n2: it is killed'],
    ['transfer', { nodes: ['n2', 'n1', 'n2'] }, 'to n2, then n1, then n2'],
    ['transfer', { via: 'n1', nodes }, 'to n2'],
    ['upgrade', { nodes: ['n3', 'n2'] }, 'n3, then n2'],
    ['restart', { nodes, addresses: 'new', signal: 'term' }, 'n2, each at a new address'],
    ['action', { ...compact, recorded: ['n2', 'n1'] }, 'compact on n2'],
    ['action', { ...compact, strike: { fault: 'full', node: 'n1', when: 'after', event: 'sync *' } }, 'full n1: after'],
    ['late-writes', { nodes }, 'n2'],
    ['http-errors', { nodes, when: 'after', status: 502, percent: 70 }, '502 from n2 after'],
    ['delete-pod', { target: 'one', nodes }, 'n2'],
  ];

  it.each(released)('of %s still replay: %j', (name, target, description) => {
    expect(create(name, target).description).toContain(description);
  });

  it.each(released)('of %s are refused if a node is unknown: %j', (name, target) => {
    const foreign = JSON.parse(JSON.stringify(target).replaceAll('"n2"', '"n9"'));
    expect(() => create(name, foreign)).toThrow(/Expected \("n1" \| "n2" \| "n3"\) but received "n9"/);
  });

  it.each([
    ['kill', { nodes: [], signal: 'kill' }, 'nodes'],
    ['kill', { nodes, signal: 'hup' }, 'signal'],
    ['network', { fault: 'delay', nodes }, 'delayMs'],
    ['clock', { nodes, changes: [{ rate: 0 }] }, 'changes.0'],
    // Neither may be taken for another fault of its kind.
    ['disk', { fault: 'rollback', files: '*.wal', nodes }, 'file'],
    ['membership', { shape: 'demote', via: 'n9', stages }, 'via'],
  ])('of %s are refused if they are malformed: %j', (name, target, field) => {
    const message = expect.stringContaining(`has no usable ${field}`);
    expect(() => create(name, target)).toThrow(expect.objectContaining({ code: 'bad-plan', message }));
  });
});

it('a network fault may hit a dependency that claims to survive nothing, but a pause may not', async () => {
  const cluster = clusterOf({ ...raft, dependencies: ['n3'] });
  const nodesOf = async (text: string) => {
    const nemesis = createNemesis(parseNemesis(text), { random: seededRandom(1), nodes: cluster.nodes });
    return (await nemesis.choose(cluster, 'n1')).target['nodes'];
  };
  expect(await nodesOf('network:target=all')).toEqual(['n1', 'n2', 'n3']);
  expect(await nodesOf('pause:target=all')).toEqual(['n1', 'n2']);
});

describe('validation', () => {
  it('keeps a thread pause from any fault that suspends nodes, whatever its name', () => {
    const spec = parseNemesis('pause:method=thread');
    const run = { ...capabilitiesOf({ backend: 'docker' }), system: raft, label: '', nodes: ['n1'] };
    const beside = (stopsBy: 'suspension' | 'cut') => () =>
      getNemesisKind('pause').validate?.(spec, { ...run, nemeses: [traitsOf(spec), { name: 'other', stopsBy }] });
    expect(beside('suspension')).toThrow('cannot run with other, which suspends whole processes');
    expect(beside('cut')).not.toThrow();
  });

  it.each([
    [withoutUpgrade, '--system ./its.ts has no upgradeTo, which --nemesis upgrade needs'],
    [{ ...withoutUpgrade, upgradeTo: 'raft:2' }, 'cannot be simulated with the nemesis upgrade: upgradeTo is an image'],
  ])('says why an upgrade cannot be simulated (%#)', (definition, message) => {
    const system = { definition, module: './its.ts' };
    expect(() => specOf({ backend: 'sim', nemeses: ['upgrade'], system }, 1)).toThrow(message);
  });
});
