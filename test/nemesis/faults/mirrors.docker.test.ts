// @module-tag slow

import { describe, expect, it } from 'vitest';
import { runInProcess, withDirectory } from '../../cli/command-line.ts';
import { needsDocker } from '../../support/needs.ts';
import { moduleOf } from './mirrors.ts';

describe.skipIf(!(await needsDocker()))('in Docker', () => {
  it.each([
    ['replaced', 'ok-plain', 'membership:nodes=n3:at=1:for=5,kill:nodes=n3:at=4:for=0.5', /has joined/],
    ['damaged', 'ok-fail-stop', 'disk:files=*.log:fault=bitflip:at=2:for=5', /refuses to start/],
  ] as const)(
    'a correct system is valid if a node is %s',
    (name, style, nemeses, pattern) =>
      withDirectory(async (directory) => {
        const args = `run --backend docker --seed 1 --option style=${style} --nemesis ${nemeses} --time-limit 10 --rate 15 --json`;
        const { stdout } = await runInProcess([
          ...args.split(' '),
          '--system',
          moduleOf(name),
          '--runs-dir',
          directory,
        ]);
        expect([JSON.parse(stdout).valid, stdout]).toEqual([true, expect.stringMatching(pattern)]);
      }),
    240_000,
  );
});
