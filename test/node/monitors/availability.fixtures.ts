import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { v8Flags } from '../../support/v8-flags.ts';

interface Mutation {
  readonly name: string;
}

const root = join(import.meta.dirname, '../../..');

const { mistakes, plant } = (await import(join(root, 'scripts/mutants/planted.mjs'))) as {
  readonly mistakes: readonly Mutation[];
  readonly plant: (mutation: Mutation | undefined, folder: string) => string;
};
const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-availability-'));

export function setUp(): void {
  afterAll(() => rmSync(folder, { recursive: true }));
}

export const transfers = 'transfer:every=0.5:for=0.2';
export const removals = 'membership:target=leader:shape=remove:every=1:for=0.5';

export const bugs = [
  ['transfer-abandons-forwarded', transfers, 'spurious-error'],
  ['removed-leader-names-no-successor', removals, 'spurious-election'],
  ['transfer-never-times-out', `${transfers},kill:target=one:every=2:for=1.5`, 'stalled'],
] as const;

export function testBugs(cases: readonly (typeof bugs)[number][]): void {
  it.each(cases)('%s', (name, nemesis, rule) => {
    const dist = plant(
      mistakes.find((mutation) => mutation.name === name),
      folder,
    );
    const options = `--backend sim --seed 1 --time-limit 5 --rate 200 --latency link=1ms..5ms --nemesis ${nemesis}`;
    const args = [join(dist, 'cli/main.js'), 'run', ...options.split(' '), '--runs-dir', join(folder, 'runs')];
    const { stdout, status } = spawnSync(process.execPath, [...v8Flags, ...args], { encoding: 'utf8' });
    expect(stdout).toContain(rule);
    expect(status).toBe(1);
  });
}
