import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { withDirectory } from '../cli/command-line.ts';
import { failing } from './action.fixtures.ts';
import { gitLabRecipe, startScript } from './steps.ts';

it('mutation testing lists each mutant in the table, and fails if one survives', async () => {
  await withDirectory(async (directory) => {
    const page = join(directory, 'mistakes.md');
    const plant = (...args: readonly string[]) =>
      spawnSync(process.execPath, ['scripts/mutants/main.mjs', '--first-seeds', '1', '--page', page, ...args], {
        cwd: join(import.meta.dirname, '../..'),
      });
    const found = plant('--cpu-s', '20', 'accepts-before-durable');
    expect(found.status, String(found.stderr)).toBe(0);
    const row = /^\| `accepts-before-durable` \| .* \| 1 of 1 \| [\d,]+ \| [\d.]+ \| \w.* \|$/m;
    expect(readFileSync(page, 'utf8')).toMatch(row);
    // One second may find one of these, but not all.
    const rare = ['snapshot-chunks-mixed', 'new-member-rejected', 'stale-log-kept'];
    expect(plant('--cpu-s', '1', ...rare).status).toBe(1);
    expect(readFileSync(page, 'utf8')).toMatch(row);
    expect(readFileSync(page, 'utf8')).toContain('| 0 of 1 | > ');
  });
});

describe('a nightly run in CI', () => {
  it('works with the GitLab recipe', async () => {
    const { nightly } = parse(gitLabRecipe) as {
      nightly: { script: readonly string[]; cache: { paths: readonly string[] } };
    };
    await withDirectory(async (directory) => {
      writeFileSync(join(directory, 'raft-chaos.config.json'), JSON.stringify({ nightly: { tests: [failing] } }));
      const { status, output } = await startScript(nightly.script.join('\n'), directory, {}).finished;
      expect(status, output).toBe(1);
      for (const path of nightly.cache.paths) {
        expect(readFileSync(join(directory, path), 'utf8')).toContain('lost-ack');
      }
    });
  });
});
