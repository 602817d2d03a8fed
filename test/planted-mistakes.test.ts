import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { withDirectory } from './cli/command-line.ts';
import { needsLinux, needsProgram } from './support/needs.ts';

const root = join(import.meta.dirname, '..');
const load = (name: string) => import(join(root, `scripts/mutants/${name}.mjs`));
const { mistakes } = (await load('planted')) as { readonly mistakes: readonly { readonly name: string }[] };
const { findSite, mutantOf, sitesOf, withSwitches } = await load('switches');
const { Search } = await load('search');

// `npm run mutants` runs only nightly. This notices sooner that the library's text has changed.
it.each(mistakes)('the mistake $name can be switched in the compiled library', (mistake) => {
  expect(sitesOf(root, mutantOf(root, mistake), 0)).not.toEqual([]);
});

it.each([
  ['const o = { n: 1, a() { return this.n; }, b() { return -this.n; } }; out = o.a();', 'o.a', 'o.b'],
  ['const o = null, p = { a: { b: 1 } }; out = o?.a.b;', 'o?', 'p?'],
  ['let other; out = 1;', 'out', 'other'],
  ['const a = 1, b = 2; out = { a };', '{ a }', '{ b }'],
  ['{ out = 1; out += 2; }', 'out = 1;', 'out = 1; out *= 5;'],
  ['{ const a = 1; out = a; }', 'const a = 1;', 'const b = 2; const a = b;'],
  ['switch (1) { case 1: out = 1; break; default: out = 2; }', 'out = 1; break;', ''],
  ['class A { a = false; } out = new A().a;', 'false', '(true)'],
])('a switch selects between the original and the edited %s', (before, from, to) => {
  const run = (code: string, isOn = false) => runInNewContext(`let out; ${code} out`, { isMutantOn: () => isOn });
  const after = before.replace(from, to);
  const switchable = withSwitches(before, [{ ...findSite(before, after), id: 0 }]);
  expect([run(switchable), run(switchable, true)]).toEqual([run(before), run(after)]);
});

describe('mutants that share runs', () => {
  /** Searches ten seeds for eight mutants, of which number 0 changes every history. */
  async function search(outcomeOf: (on: readonly number[], seed: number) => string, maxEvents?: number) {
    const ids = [0, 1, 2, 3, 4, 5, 6, 7];
    const simulate = ({ seed }: { seed: number }, on: readonly number[]) => {
      return { outcome: outcomeOf(on, seed), reached: ids, events: 100, cpuS: 1, historySha256: `${on.includes(0)}` };
    };
    const mutants = ids.map((id) => ({ id, sites: [] }));
    const options = { cpuS: 10, maxEvents, groups: 3, print: () => {} };
    const state = new Search(mutants, { simulate, moduleLevel: [] }, options);
    for (let seed = 1; !state.isOver(); seed++) {
      await state.examine({ seed });
    }
    const finds = ids.flatMap((id) => state.tallies[id].finds.map(({ events }: { events: number }) => [id, events]));
    return { finds: Object.fromEntries(finds), alarms: state.alarms, unattributed: state.unattributed };
  }
  const failsIf = (condition: boolean) => (condition ? 'failed' : 'valid');

  it('are each found in the same run, and are not charged for replays', async () => {
    const { finds } = await search((on, seed) => failsIf(seed === 5 && (on.includes(2) || on.includes(6))));
    expect(finds).toEqual({ 2: 500, 6: 500 });
  });

  it('are searched until their budget of events is spent', async () => {
    const { finds } = await search((on, seed) => failsIf(on.includes(seed)), 500);
    expect(finds).toEqual({ 1: 100, 2: 200, 3: 300, 4: 400, 5: 500 });
  });

  it('are not masked by one that changes every history', async () => {
    const { finds } = await search((on, seed) => failsIf(seed === 7 && on.includes(3) && !on.includes(0)));
    expect(finds).toEqual({ 3: 700 });
  });

  it('are not found if they fail only together', async () => {
    const result = await search((on, seed) => failsIf(seed === 5 && on.includes(2) && on.includes(6)));
    expect(result).toEqual({ finds: {}, alarms: [], unattributed: 1 });
  });

  it('are not found by a seed that fails without them', async () => {
    expect(await search((_, seed) => failsIf(seed === 5))).toEqual({ finds: {}, alarms: [5], unattributed: 0 });
  });

  it.each([
    ['unknown', 'valid'],
    ['too slow', 'valid'],
    ['failed', 'unknown'],
  ])('are not found by a run that is %s with them and %s without', async (outcome, control) => {
    expect((await search((on) => (on.includes(1) ? outcome : control))).finds).toEqual({});
  });
});

describe('subjects', () => {
  it('have edits that still apply to the textbook Raft', async () => {
    const { plant } = await load('subjects/textbook');
    await withDirectory(async (folder) => expect(existsSync(plant(folder))).toBe(true));
  });

  it('have edits that still apply to hashicorp/raft, and compile', { tags: 'slow' }, async ({ skip }) => {
    skip(!needsProgram('go', 'version'));
    const { plant } = await load('subjects/hashicorp');
    await withDirectory(async (folder) => expect(existsSync(await plant(folder))).toBe(true));
  });

  it('are invalid with a mistake, and valid without it', { tags: 'slow' }, ({ skip }) => {
    skip(!needsLinux('/proc'));
    const measure = (...args: readonly string[]) => {
      const command = ['scripts/mutants/main.mjs', '--subject', 'library-app', ...args];
      const { status, stdout, stderr } = spawnSync(process.execPath, command, { cwd: root, encoding: 'utf8' });
      expect(status, stdout + stderr).toBe(0);
      return stdout;
    };
    expect(measure('local-read')).toMatch(/^local-read .*: invalid \(seed .*\n# found 1 of 1$/m);
    expect(measure('none', '--cpu-s', '1')).toMatch(/^none .*: valid \(seed .*\n# found 0 of 0$/m);
  });
});
