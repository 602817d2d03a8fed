import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run, runInProcess, withDirectory } from '../../cli/command-line.ts';

export const compactor = join(import.meta.dirname, '../../verdicts/accuracy/systems/swept-compactor.mjs');

/** The damage shows only if clients write, the action is repeated, and the node restarts. */
export function testLeftovers(backend: 'sim' | 'docker'): void {
  const sweep = (style: string, selection: string) =>
    withDirectory(async (directory) => {
      const options = `--backend ${backend} --option style=${style} --seed 1 --json`.split(' ');
      const args = ['run', '--system', compactor, '--sweep', selection, '--runs-dir', directory, ...options];
      const result = JSON.parse((await (backend === 'sim' ? runInProcess : run)(args)).stdout);
      const history = readFileSync(join(result.folder, 'history.jsonl'), 'utf8');
      return { ...result, history };
    });

  it.each([
    ['ok-plain', 'before=rename /data/log', true],
    ['bad-leftover', 'before=rename /data/log', false],
    ['bad-leftover', 'before=sync /data', true],
  ])('%s, killed %s: valid is %s', async (style, point, isValid) => {
    const { valid, history } = await sweep(style, `cause=action/compact:strike=kill:${point}`);
    expect(history).toContain('"isReached":true');
    expect(history).toContain(
      point.includes('rename') ? 'kill n1, just before n1 renames a file to /data/log' : 'syncs /data"',
    );
    expect(valid).toBe(isValid);
  });

  it('has no verdict if no node reaches the point', async () => {
    const { valid, faults, summary } = await sweep('ok-plain', 'cause=action/compact:strike=kill:before=rename /other');
    expect(faults.filter(({ nemesis }: { nemesis: string }) => nemesis === 'kill')).toEqual([]);
    expect([valid, summary]).toEqual(['unknown', expect.stringContaining('struck no point')]);
  });

  it.each([
    ['ok-plain', true],
    ['bad-rename-anyway', false],
  ])('refuses space to one call of %s: valid is %s', async (style, isValid) => {
    const selection = 'cause=action/compact:strike=full:before=write /data/log.new';
    const { valid, faults } = await sweep(style, selection);
    expect(faults.find(({ nemesis }: { nemesis: string }) => nemesis === 'disk').evidence.join()).toContain(
      'refused 1 of',
    );
    expect(valid).toBe(isValid);
  });
}
