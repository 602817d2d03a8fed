import { expect, it } from 'vitest';
import { traitsOf } from '../../../src/nemesis/spec.ts';
import { raft } from '../../../src/node/raft.ts';
import { scenarioSpecs } from '../../../src/runner/many/test-case.ts';
import { runInProcess } from '../../cli/command-line.ts';
import { requestOf } from '../../support/spec.ts';

it.each([
  ['pause:method=thread --backend sim', 'requires --backend docker'],
  ['pause:method=thread --kubernetes context/namespace', 'cannot be injected on Kubernetes'],
  ['pause:method=thread,pause', 'cannot run with pause'],
  ['pause:method=thread,clock', 'cannot run with clock'],
])('refuses --nemesis %s', async (options, problem) => {
  const { stderr } = await runInProcess(['run', '--nemesis', ...options.split(' ')]);
  expect(stderr).toContain(problem);
});

it('keeps a claim about threads for their own scenario', () => {
  const definition = { ...raft, survives: ['partition', 'clock', 'pause:method=thread'] };
  const specs = scenarioSpecs(requestOf({ backend: 'docker', system: { module: '<other>', definition } }));
  expect(specs.filter(({ nemeses }) => nemeses.some((spec) => traitsOf(spec).holdsThread))).toMatchObject([
    { scenario: 'thread-pauses' },
  ]);
});
