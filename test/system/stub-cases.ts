import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run, withDirectory } from '../cli/command-line.ts';
import { root } from '../support/pages.ts';

const payments = join(root, 'test/verdicts/accuracy/systems/payments.mjs');

/**
 * The bug shows at only one of the two moments, which proves when the stub has acted.
 */
export function testStubErrors(backend: 'sim' | 'docker'): void {
  it.each([
    ['bad-new-key', 'before', true],
    ['bad-new-key', 'after', false],
  ])('%s with errors %s the stub acts is valid: %s', { timeout: 240_000 }, (style, when, valid) =>
    withDirectory(async (directory) => {
      const options = `--backend ${backend} --option style=${style} --nemesis http-errors:when=${when}:at=1:for=1 --time-limit 4 --rate 40 --seed 1`;
      const { stdout } = await run([
        'run',
        '--system',
        payments,
        ...options.split(' '),
        '--json',
        '--runs-dir',
        directory,
      ]);
      const result = JSON.parse(stdout);
      expect(result).toMatchObject({ valid, faults: [{ nemesis: 'http-errors', effective: true }] });
      const read = (file: string) => readFileSync(join(result.folder, file), 'utf8');
      expect(read('results.json').match(/calls to \S+ failed/g)).toEqual(['calls to telemetry.example failed']);
      // The clients read from the stub throughout the fault.
      expect(read('history.jsonl')).not.toContain('injected by raft-chaos');
      if (backend === 'sim' && when === 'after') {
        expect(read('summary.md')).toContain('POST /charge');
      }
    }),
  );
}
