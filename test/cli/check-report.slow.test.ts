import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { historyOf, inDirectory, read, report, textOf, valid, write } from './check-report.fixtures.ts';
import { run, withDirectory } from './command-line.ts';

describe('check --report', () => {
  it('includes the command that reruns the check', async () => {
    await withDirectory(async (directory) => {
      const file = join(directory, 'history.jsonl');
      writeFileSync(file, valid);
      await run(['check', file, '--report', inDirectory(directory)]);
      const page = readFileSync(inDirectory(directory), 'utf8');
      expect(textOf(page)).toMatch(/Reproduce raft-chaos check \S+history\.jsonl /);
    });
  });

  it('stays small with 20,000 operations', async () => {
    const many = Array.from({ length: 10_000 }, (_, value) => write(value)).flat();
    const { page } = await report(historyOf(...many, ...read(7)), inDirectory);
    expect(page).toContain('returned 7');
    expect(page?.length).toBeLessThan(500_000);
  });
});
