import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { nodeNemesisKinds } from '../../src/nemesis/spec.ts';

describe('a run with real time, randomness and I/O trapped', () => {
  interface Trapped {
    readonly seed: number;
    readonly nemeses: readonly string[];
    readonly timeLimitMs: number;
    readonly leak?: string;
  }
  /** All runs share one process, because the first run costs as much as the next four. */
  function trapped(runs: readonly Trapped[]): { readonly historySha256: string; readonly caught: readonly string[] }[] {
    const args = [join(import.meta.dirname, 'trapped-run.mjs'), JSON.stringify(runs)];
    const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    const lines = stdout.trimEnd().split('\n');
    expect(lines, stderr).toHaveLength(runs.length);
    return lines.map((line) => JSON.parse(line));
  }

  it('completes deterministically under every fault', () => {
    const nemeses = nodeNemesisKinds.map(({ name }) => `${name}:every=6:for=3`);
    const [first, other, second] = trapped([7, 8, 7].map((seed) => ({ seed, nemeses, timeLimitMs: 6000 })));
    expect(first).toEqual({ historySha256: expect.stringMatching(/^[0-9a-f]{64}$/), caught: [] });
    expect(second).toEqual(first);
    expect(other?.historySha256).not.toBe(first?.historySha256);
  });

  it('is caught if a node that is started again calls the real world, though the node only seems to die of it', () => {
    const leaks = ['now', 'random', 'readFileSync', 'getRandomValues', 'setTimeout', 'nextTick', 'Date'];
    // The leak triggers as soon as a node restarts.
    const runs = trapped(leaks.map((leak) => ({ seed: 7, nemeses: ['kill:every=2:for=1'], timeLimitMs: 4000, leak })));
    expect(runs.map(({ caught }) => caught)).toEqual(leaks.map((leak) => [leak]));
  });
});
