// @module-tag slow

import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run, withDirectory } from '../cli/command-line.ts';

it.each(['vendure', 'strapi'])(
  '%s is valid under the default faults, and repeats its history',
  { timeout: 1_200_000 },
  (name) =>
    withDirectory(async (runs) => {
      const cwd = join(import.meta.dirname, '../../examples/services', name, 'app');
      const install = ['install', '--ignore-scripts', '--no-package-lock', '--no-engine-strict'];
      if (!existsSync(join(cwd, 'node_modules'))) {
        execFileSync('npm', install, { cwd });
      }
      const flags = '--backend sim --seed 1 --rate 10 --time-limit 15 --json'.split(' ');
      const simulate = () => run(['run', '--system', join(cwd, '../system.ts'), '--runs-dir', runs, ...flags]);
      const { status, stdout, stderr } = await simulate();
      expect(status, stdout + stderr).toBe(0);
      expect((await simulate()).stdout).toContain(JSON.parse(stdout).historySha256);
    }),
);
