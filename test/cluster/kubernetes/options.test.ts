import { expect, it } from 'vitest';
import { Kubectl } from '../../../src/cluster/kubernetes/kubectl.ts';
import { resolveSpec } from '../../../src/controller/spec/resolve.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { expandTests } from '../../../src/runner/nightly/plan.ts';
import { runInProcess } from '../../cli/command-line.ts';

const pods = '--system examples/kubernetes/etcd.ts';

it.each([
  [`run ${pods}`, 'the current context is never used'],
  [`run ${pods} --kubernetes test/other`, 'runs in the Kubernetes namespace shop'],
  [`run ${pods} --kubernetes test/shop --nodes 5`, 'are 3 pods of shop'],
  ['run --kubernetes shop', 'expected CONTEXT/NAMESPACE'],
  ['run --kubernetes /shop', 'expected CONTEXT/NAMESPACE'],
  ['run --kubernetes test/shop --system systems/etcd.ts', 'deploys only the built-in nodes'],
  ['run --kubernetes test/shop --nemesis power', 'power cannot be injected on Kubernetes'],
  ['run --kubernetes test/shop --nemesis pause:method=freezer', 'cannot be injected on Kubernetes'],
  ['run --kubernetes test/shop --keep', '--keep cannot be combined'],
  ['run --kubernetes test/shop --backend sim --seeds 5', 'only with `nightly --shards`'],
  ['run --nemesis delete-pod', 'delete-pod requires --kubernetes'],
  [`doctor ${pods}`, '--system requires --kubernetes'],
])('refuses %s', async (command, message) => {
  expect(await runInProcess(command.split(' '))).toMatchObject({
    status: 254,
    stderr: expect.stringContaining(message),
  });
});

it('refuses pods whose data is not declared disposable', async () => {
  const { module, definition } = await loadSystem('examples/kubernetes/etcd.ts');
  const system = { module, definition: { ...definition, image: { kubernetes: 'shop', pods: ['a', 'b', 'c'] } } };
  expect(() => resolveSpec({ backend: 'docker', kubernetes: 'test/shop', system }, 1)).toThrow(
    expect.objectContaining({ code: 'not-disposable' }),
  );
});

it('accepts a context with slashes', () => {
  const context = 'arn:aws:eks:eu-west-1:1:cluster/staging';
  expect(new Kubectl(`${context}/shop`)).toMatchObject({ context, namespace: 'shop' });
});

it('leaves the faults that Kubernetes lacks out of the defaults', async () => {
  const { nemeses } = resolveSpec({ backend: 'docker', kubernetes: 'test/shop', system: await loadSystem() }, 1);
  expect(nemeses.map(({ name }) => name)).toEqual([
    'partition',
    'kill',
    'pause',
    'membership',
    'transfer',
    'network',
    'restart',
  ]);
});

it('gives a nightly run on Kubernetes only the faults that exist there', async () => {
  const nemesesOf = async (overrides: object) =>
    (
      await expandTests(undefined, {
        defaults: {},
        overrides,
        hasDocker: true,
        onUnavailable: () => expect.unreachable(),
      })
    ).flatMap(({ planned = [] }) => planned.map(({ name }) => name));
  expect((await nemesesOf({ kubernetes: 'test/shop' })).join()).not.toMatch(/power|disk|clock/);
  expect(await nemesesOf({ kubernetes: 'test/shop', system: 'examples/kubernetes/etcd.ts' })).toContain('delete-pod');
});
