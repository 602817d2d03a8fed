// @module-tag slow

import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { run, withDirectory } from '../cli/command-line.ts';
import { parseSummary, readJson, sizeOfStored } from '../runner/many/records.ts';

const shop = join(import.meta.dirname, '../../examples/services/shop/app');
const timeoutMs = 1_200_000;

function swarm(mistake: string, seeds: number) {
  return withDirectory(async (runs) => {
    const flags = `--backend sim --seed 1 --seeds ${seeds} --shrink 10m --option mistake=${mistake} --json`.split(' ');
    const { status, stdout, stderr } = await run([
      'run',
      '--system',
      join(shop, '../system.ts'),
      '--runs-dir',
      runs,
      ...flags,
    ]);
    const { shrunk } = parseSummary(stdout);
    return { status, stderr, shrunk: shrunk && { ...readJson(shrunk, 'results.json'), size: sizeOfStored(shrunk) } };
  });
}

describe('the shop', { timeout: timeoutMs }, () => {
  beforeAll(() => {
    if (!existsSync(join(shop, 'node_modules'))) {
      execFileSync('npm', ['ci', '--no-engine-strict'], { cwd: shop });
    }
  }, timeoutMs);

  it.each([
    ['charge', 2, 'more than once'],
    ['outbox', 10, 'every order is mailed'],
  ])('has its mistake %s found and shrunk', async (mistake, seeds, sentence) => {
    const { status, stderr, shrunk } = await swarm(mistake, seeds);
    expect(status, stderr).toBe(1);
    expect(JSON.stringify(shrunk.anomalies)).toContain(sentence);
    expect(shrunk.size.operations).toBeLessThanOrEqual(10);
  });

  it('is valid without a mistake', async () => {
    const { status, stderr } = await swarm('none', 10);
    expect(status, stderr).toBe(0);
  });
});
