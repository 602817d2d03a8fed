import { expect, it } from 'vitest';
import { plannedContainer } from '../../../src/cluster/containers/planned-container.ts';
import { emptySecrets } from '../../../src/system/cluster-info.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';

const node = { name: 'n1', host: '10.0.0.1' };
const other = { name: 'n2', host: '10.0.0.2' };
const plan = {
  id: 'cluster',
  nodes: [node, other],
  seed: 1,
  dependencies: [],
  options: {},
  secrets: emptySecrets(),
};

function planned(functions: object) {
  const system = { name: 'store', image: 'store', port: 80, clients: {}, ...functions } as SystemDefinition;
  return plannedContainer(system, node, plan);
}

it('calls the system definition for each node, and otherwise uses the defaults of the image', () => {
  expect(planned({})).toEqual({ command: undefined, environment: {}, files: {} });
  const command = ({ host }: typeof node, { nodes }: typeof plan) => ['serve', host, String(nodes.length)];
  expect(planned({ command }).command).toEqual(['serve', '10.0.0.1', '2']);
});

it.each([
  ['command', () => 'serve'],
  ['environment', () => ({ PORT: 80 })],
  ['files', () => ({ 'store.conf': '' })],
  [
    'files',
    () => {
      throw new Error('no such template');
    },
  ],
])('reports that %s failed, and why', (field, wrong) => {
  const plan = () => planned({ [field]: wrong });
  expect(plan).toThrow(expect.objectContaining({ code: 'bad-system' }));
  expect(plan).toThrowErrorMatchingSnapshot();
});

it.each([
  ['environment', null],
  ['environment', 'PORT=80'],
  ['environment', ['PORT=80']],
  ['files', null],
])('refuses %s that returns %j instead of an object', (field, result) => {
  expect(() => planned({ [field]: () => result })).toThrow('expected an object of strings');
});

it('gives a program its port and the names of the nodes, unless the system overrides them', () => {
  const program = { program: '/shop/server.ts' };
  expect(planned(program).environment).toEqual({ PORT: '80', NODE_NAME: 'n1', NODES: 'n1,n2' });
  const environment = () => ({ PORT: '8080', DEBUG: 'yes' });
  expect(planned({ ...program, environment }).environment).toMatchObject({
    PORT: '8080',
    DEBUG: 'yes',
    NODES: 'n1,n2',
  });
});

it("adds the probe to the image's NODE_OPTIONS", { tags: 'integration' }, () => {
  const system = { name: 'store', image: 'store', port: 80, clients: {}, raftLibrary: true } as SystemDefinition;
  const { environment } = plannedContainer(system, node, plan, ['NODE_OPTIONS=--import=tsx']);
  expect(environment['NODE_OPTIONS']).toBe('--require "/etc/raft-chaos/probe.cjs" --import=tsx');
});
