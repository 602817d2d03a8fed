import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Results } from '../../../src/checker/verdict.ts';
import { run, runInProcess, withDirectory } from '../../cli/command-line.ts';

export const compactor = join(import.meta.dirname, '../../verdicts/accuracy/systems/compactor.mjs');
const userNemesis = join(import.meta.dirname, '../../support/crash-in-compaction.mjs');

export function argsOf(backend: string, style: string, nemesis: string, directory: string, seconds = 4): string[] {
  const options = `--backend ${backend} --option style=${style} --seed 1 --rate 20 --time-limit ${seconds} --json`;
  return ['run', '--system', compactor, '--nemesis', nemesis, '--runs-dir', directory, ...options.split(' ')];
}

/** The system loses its data only in a crash between two consecutive calls. */
export function testBreakpoints(backend: 'sim' | 'docker'): void {
  it.each([
    ['action:before=remove */log', true],
    ['action:after=remove */log', false],
    ['action:before=rename /data/log', false],
    ['action:after=rename /data/log', true],
    ['action:fault=pause:before=rename *', true],
    ['action:fault=power:after=log compacted * entries', true],
    [userNemesis, false],
  ])('%s: valid is %s', (nemesis, isValid) =>
    withDirectory(async (directory) => {
      const args = argsOf(backend, 'bad-remove-first', `${nemesis}:at=2:for=0.2`, directory);
      const { stdout, stderr } = await (backend === 'sim' ? runInProcess : run)(args);
      const { valid, faults }: Results = JSON.parse(stdout);
      expect(valid, stderr).toBe(isValid);
      expect(faults.map(({ effective, action }) => effective && action?.reached !== false)).toEqual([true]);
    }),
  );

  // The node goes on serving from memory, so only the final restart shows the loss.
  it.each([
    ['ok-plain', true],
    ['bad-rename-anyway', false],
  ])('a disk that fills while %s compacts: valid is %s', (style, isValid) =>
    withDirectory(async (directory) => {
      const args = argsOf(backend, style, 'action:fault=full:before=write */log.new:at=2:for=0.2', directory);
      const { stdout, stderr } = await (backend === 'sim' ? runInProcess : run)(args);
      const { valid, faults }: Results = JSON.parse(stdout);
      expect(valid, stderr).toBe(isValid);
      expect(faults).toMatchObject([{ effective: true, action: { fault: 'disk', reached: true } }]);
      expect(stdout.includes('After the final restart')).toBe(!isValid);
    }),
  );
}
