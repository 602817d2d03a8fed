import { describe, expect, it } from 'vitest';
import { parseOptions } from '../../../src/base/options.ts';
import type { Feature } from '../../../src/cluster/features.ts';
import { checkRun } from '../../../src/controller/check/check-run.ts';
import { commandOf, optionsOfCommand, restoreCommand } from '../../../src/controller/spec/command.ts';
import { resolveInRotation, resolveSpec } from '../../../src/controller/spec/resolve.ts';
import { runOptions } from '../../../src/controller/spec/run-options.ts';
import { outcomeOf } from '../../../src/runner/many/record.ts';
import { scenarioSpecs } from '../../../src/runner/many/test-case.ts';
import { loadRequest } from '../../../src/runner/run-seed.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import gossip from '../../support/gossip.ts';
import { nemesesIn, requestOf } from '../../support/spec.ts';

const lacking = (feature: Feature) => [{ feature, reason: 'it is missing' }];

function planWithout(feature: Feature, fields: Partial<SystemDefinition>, scenario = 'standard') {
  const request = requestOf({
    backend: 'docker',
    system: { module: 'system.ts', definition: { ...gossip, ...fields } },
  });
  const { seed } = scenarioSpecs(request).find((spec) => spec.scenario === scenario)!;
  return resolveInRotation(request, seed, lacking(feature));
}

describe('default faults that the machine lacks', () => {
  const links = ['network:fault=delay', 'network:fault=duplicate', 'network:fault=reset-idle'];
  const survives = ['partition', 'kill', 'power', 'disk', 'clock', ...links];

  it.each<[Feature, string[]]>([
    ['launcher', ['power', 'disk', 'clock']],
    ['clocks', ['clock']],
    ['packet-filter', ['partition', 'power', ...links]],
    ['packet-queue', links],
    ['duplication', ['network:fault=duplicate']],
    ['raw-sockets', ['network:fault=reset-idle']],
  ])('are left out and named: %s', (feature, faults) => {
    const spec = planWithout(feature, { survives });
    expect(spec.unavailableFaults).toMatchObject([{ faults }]);
    expect(nemesesIn(spec)).toEqual(survives.filter((fault) => !faults.includes(fault)));
  });

  it('leave actions to run without faults inside them', () => {
    const spec = planWithout('launcher', { actions: { compact: async () => undefined } });
    expect(nemesesIn(spec)).toContain('action:fault=none');
    expect(spec.unavailableFaults).toMatchObject([{ faults: ['faults inside actions'] }]);
  });

  it('leave episodes to crash nodes without breakpoints, even if the user names the fault', () => {
    const plan = (nemesis: string) =>
      resolveSpec(requestOf({ backend: 'docker', scenario: 'random', nemeses: [nemesis] }), 1, lacking('launcher'));
    expect(plan('kill')).toMatchObject({ nemeses: [{ name: 'kill' }], unavailableFaults: [{ feature: 'launcher' }] });
    expect(plan('pause').unavailableFaults).toBeUndefined();
  });

  it('leave crash-points to crash all nodes at once, and say so', () => {
    const request = requestOf({ backend: 'docker', scenario: 'crash-points', nemeses: ['kill'] });
    expect(resolveSpec(request, 1, lacking('launcher')).unavailableFaults).toMatchObject([{ feature: 'launcher' }]);
  });

  it('leave a run unknown if only actions remain', () => {
    const spec = planWithout('launcher', { survives: ['power'], actions: { compact: async () => undefined } });
    expect(nemesesIn(spec)).toEqual(['action:fault=none']);
    expect(checkRun(spec, []).checkers['faults']?.reason).toContain("none of the scenario's faults");
  });

  it('make way for the standard scenario, if a scenario has no others', () => {
    expect(planWithout('launcher', { survives, minNodes: 1 }, 'crash-points')).toMatchObject({
      scenario: 'standard',
      nemeses: expect.arrayContaining([{ name: 'kill', options: {} }]),
    });
    expect(planWithout('launcher', { survives: ['partition', 'power'] }, 'crashes')).toMatchObject({
      scenario: 'standard',
      nemeses: [{ name: 'partition' }],
      unavailableFaults: [{ faults: ['power'] }],
    });
  });

  it('leave a run without any fault unknown, and a nightly run says why', () => {
    const spec = planWithout('launcher', { survives: ['power'] });
    const results = checkRun(spec, []);
    expect(results.checkers['faults']?.valid).toBe('unknown');
    const { warnings } = outcomeOf(spec, results, { signatures: [], loggedErrors: [], milestones: [], rareStates: [] });
    expect(warnings).toEqual([{ sentence: expect.stringMatching(/power.*it is missing/) }]);
  });

  it('are left out again by the command that reproduces the run', async () => {
    const spec = resolveSpec(requestOf({ backend: 'docker' }), 1, lacking('launcher'));
    const command = commandOf(spec);
    const request = await loadRequest(parseOptions(runOptions, optionsOfCommand(command)));
    expect(resolveSpec({ ...request, backend: 'docker' }, 1, lacking('launcher'))).toEqual(spec);
    expect(restoreCommand(spec, command)).toBe(command);
  });
});
