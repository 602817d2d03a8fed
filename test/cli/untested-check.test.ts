// @module-tag integration

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runInProcess, withDirectory } from './command-line.ts';

it('a check that tested nothing is neither ticked nor counted as passed', () =>
  withDirectory(async (directory) => {
    const args = 'run --system test/support/restarted-queue.mjs --backend sim --seed 1 --nemesis none --time-limit 1';
    const { stdout } = await runInProcess([...args.split(' '), '--runs-dir', directory]);
    const files = readdirSync(directory, { recursive: true, encoding: 'utf8' });
    const read = (name: string) => readFileSync(join(directory, files.find((f) => f.endsWith(name)) ?? name), 'utf8');
    expect(stdout).toMatch(/✓ passed: crashes, errors.*\n +– not checked: progress/);
    expect(stdout).toMatch(/not tested: .*availability/);
    expect(read('junit.xml')).toMatch(/skipped="1".*name="check progress"><skipped /s);
    expect(read('summary.md')).toContain('– **progress**');
    expect(read('summary.md')).toContain('### Not tested');
    expect(read('report.html')).toContain('aria-label="untested">–</span> progress');
  }));

it('the report lists a fault that was not tried only once', () =>
  withDirectory(async (directory) => {
    const args = 'run --system test/support/terse-leader.mjs --backend sim --seed 1 --nemesis none --time-limit 1';
    await runInProcess([...args.split(' '), '--runs-dir', directory]);
    const files = readdirSync(directory, { recursive: true, encoding: 'utf8' });
    const report = readFileSync(join(directory, files.find((file) => file.endsWith('report.html')) ?? ''), 'utf8');
    expect(/<h3>Not tested.*?<\/ul>/s.exec(report)?.[0].match(/power/g)).toHaveLength(1);
  }));

it('stores the caveat that `protocol` saw only statuses, because `serve` reads no history', () =>
  withDirectory(async (directory) => {
    const system = join(directory, 'with-terms.mjs');
    writeFileSync(
      system,
      `import base from '${new URL('../support/terse-leader.mjs', import.meta.url)}';
      export default { ...base, status: async (node) => ({ ...(await base.status(node)), term: 1 }) };`,
    );
    const args = 'run --json --backend sim --seed 1 --nemesis none --time-limit 1';
    const { stdout } = await runInProcess([...args.split(' '), '--system', system, '--runs-dir', directory]);
    expect(JSON.parse(stdout).checkers.protocol).toMatchObject({ valid: true, hasCaveat: true });
  }));
