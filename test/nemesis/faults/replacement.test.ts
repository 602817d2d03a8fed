// @module-tag slow

import { expect, it } from 'vitest';
import { runMirrors } from './mirrors.ts';

const replaceN3 = 'membership:nodes=n3:at=1:for=1';

it('starts a replacement only when it has been added, with its new id, although another fault restarts it', async () => {
  const { valid, evidence } = await runMirrors('replaced', 'ok-plain', `${replaceN3},kill:nodes=n3:at=1.3:for=0.2`);
  expect([valid, evidence]).toEqual([true, expect.stringContaining('has joined')]);
});

it.each([
  ['kill:nodes=n1:at=0.5:for=1', /removeMember failed.*has joined/s],
  ['pause:nodes=n1:at=1.8:for=4', /addMember failed.*has joined/s],
  ['partition:nodes=n3:at=1.8:for=2', /started again.*has joined/s],
])('repeats the step that fails under %s', async (fault, pattern) => {
  const { valid, evidence, warnings } = await runMirrors('replaced', 'ok-plain', `${replaceN3},${fault}`);
  expect(/while it joined/.test(String(warnings?.map(({ sentence }) => sentence)))).toBe(fault.startsWith('partition'));
  expect([valid, evidence]).toEqual([true, expect.stringMatching(pattern)]);
});

it('finishes one replacement before it begins the next', async () => {
  const { valid, faults } = await runMirrors('replaced', 'ok-plain', `${replaceN3},membership:nodes=n2:at=1.2:for=1`);
  expect([valid, ...faults.map(({ effective }) => effective)]).toEqual([true, true, true]);
});

it('finds a new node that lacks old data', async () => {
  const { anomalies } = await runMirrors('replaced', 'bad-no-backfill', replaceN3);
  expect(anomalies[0]).toMatchObject({ kind: 'not-converged', nodes: ['n3'] });
});

it('does not blame the system for an action that never succeeds', async () => {
  const { valid, checkers } = await runMirrors('replaced', 'typo', replaceN3, { rate: 3, recoveryTimeoutMs: 2000 });
  expect([valid, checkers['recovery']?.reason]).toEqual(['unknown', expect.stringContaining('addMember failed')]);
});

it.each([
  ['membership:shape=demote', 3, /changeMembers/],
  ['membership:target=majority', 3, /one node/],
  ['membership', 2, /three nodes/],
])('refuses %s on %i nodes', async (nemesis, nodeCount, pattern) => {
  await expect(runMirrors('replaced', 'ok-plain', nemesis, { nodeCount })).rejects.toThrow(pattern);
});
