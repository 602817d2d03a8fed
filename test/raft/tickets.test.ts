// @module-tag slow

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run, withDirectory } from '../cli/command-line.ts';

const example = join(import.meta.dirname, '../../examples/library/tickets');

it('a counter whose clients fail over loses, repeats and withholds no ticket', () =>
  withDirectory(async (directory) => {
    const modules = ['--system', join(example, 'system.ts'), '--workload', join(example, 'workload.ts')];
    const { status, stdout } = await run(['run', ...modules, '--backend', 'sim', '--seed', '1'], {}, directory);
    expect(status, stdout).toBe(0);
  }));
