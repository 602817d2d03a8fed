import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { isFull } from '../../support/long.ts';
import { runSimulated } from '../../support/sim-programs.ts';

describe.runIf(isFull)('published packages', () => {
  let folder = '';
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
    cpSync(join(import.meta.dirname, 'programs/packages'), folder, { recursive: true });
    execFileSync('npm', ['install', '--ignore-scripts', '--no-audit', '--prefer-offline'], { cwd: folder });
  }, 600_000);
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  it.each(['hashes.mjs', 'images.mjs', 'logs.mjs'])(
    '%s repeats itself, and prints what it does on Node.js',
    async (name) => {
      const options = { exitsWhenIdle: true, addOns: ['@napi-rs/image'] };
      const lines = await runSimulated({ n1: join(folder, name) }, options);
      expect(lines.at(-1), lines.join('\n')).toContain('status 0');
      expect(await runSimulated({ n1: join(folder, name) }, options)).toEqual(lines);
      expect(existsSync(join(folder, 'output'))).toBe(false);
      const real = execFileSync(process.execPath, [name], { cwd: folder, encoding: 'utf8' });
      rmSync(join(folder, 'output'), { recursive: true, force: true });
      expect(lines.join('\n').match(/> .*/g) ?? []).toEqual(real.match(/> .*/g));
    },
  );
});
