// @module-tag slow

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { type SimulationOptions, simulateRun } from '../../../src/controller/simulation.ts';
import { defaultLatencyUs } from '../../../src/controller/spec/run-options.ts';
import { definitionsOf, loadCode } from '../../../src/controller/spec/user-module.ts';
import { withDirectory } from '../../cli/command-line.ts';
import { specOf } from '../../support/spec.ts';

const probeUrl = new URL('../../../scripts/mutants/subjects/textbook-probe.mjs', import.meta.url);
const { plantProbed, probedCases, probeRun } = await import(probeUrl.href);
const { edit } = await import(new URL('../planted.mjs', probeUrl).href);

/** This is correct too, and what etcd's raftexample does. An old leader then goes on leading. */
const ignoresOldTerms = {
  name: 'ignores-old-terms',
  file: 'raft.js',
  from: 'switch (message.kind) {',
  to: 'if (message.term < this.#term) return;\nswitch (message.kind) {',
};

/** The scenario would otherwise draw these from the seed. */
const fixed = {
  nodeCount: 3,
  workload: 'broadcast',
  latencyUs: defaultLatencyUs,
  rate: 40,
  concurrency: { perNode: 6 },
};

/** Resolves to the attempts at `outdated-candidate` on three nodes of the textbook Raft. */
function attemptsOn(variant: string, ...otherNemeses: string[]) {
  return withDirectory(async (folder) => {
    const { system } = await loadCode({ system: plantProbed(folder, [ignoresOldTerms]) });
    const nemeses = ['partition:case=outdated-candidate', ...otherNemeses];
    const load = { ...fixed, timeLimitMs: 12_000 };
    const systemOptions = { mistake: variant, traces: 'no' };
    const spec = specOf({ ...load, backend: 'sim', finalRestart: 'none', system, nemeses, systemOptions }, 1);
    const run = await probeRun((hooks: SimulationOptions) =>
      simulateRun(spec, { ...definitionsOf({ system }), ...hooks }),
    );
    expect(run.valid).toBe(true);
    const attempts: { name: string; reached: boolean; isConfirmed: boolean }[] = run.attempts;
    return attempts.filter(({ name }) => name === 'outdated-candidate');
  });
}

it.each([
  ['a voter deposes it', 'none', []],
  ['it must be restarted', ignoresOldTerms.name, ['kill:case=bare-majority']],
])('an old leader really campaigns whenever the case is reached, if %s', async (_, variant, nemeses) => {
  const claims = (await attemptsOn(variant, ...nemeses)).filter(({ reached }) => reached);
  expect(new Set(claims.map(({ isConfirmed }) => isConfirmed))).toEqual(new Set([true]));
});

it('does not count the election of a candidate whose log is as long as those of the voters', () =>
  withDirectory(async (folder) => {
    // The mistake lets the candidate win, but every node's status has the same end of its log.
    const { mistake } = probedCases.partition['lagging-candidate'];
    const { system } = await loadCode({ system: plantProbed(folder, [mistake]) });
    edit(join(folder, mistake.name, 'raft.js'), { from: 'lastIndex: this.#storage.lastIndex,', to: 'lastIndex: 1,' });
    const load = { ...fixed, nodeCount: 5, timeLimitMs: 6000 };
    const systemOptions = { mistake: mistake.name, traces: 'no' };
    const nemeses = ['partition:case=lagging-candidate'];
    const spec = specOf({ ...load, backend: 'sim', finalRestart: 'none', system, nemeses, systemOptions }, 1);
    const { attempts } = await probeRun((hooks: SimulationOptions) =>
      simulateRun(spec, { ...definitionsOf({ system }), ...hooks }),
    );
    expect(attempts[0]).toMatchObject({
      reached: false,
      outcome: expect.stringContaining("was not shorter than a voter's"),
    });
  }));

it('says after one attempt what it needs to depose an old leader', async () => {
  expect(await attemptsOn(ignoresOldTerms.name)).toMatchObject([
    { reached: false, outcome: expect.stringContaining('use --nodes 5, or add the nemesis kill') },
  ]);
});
