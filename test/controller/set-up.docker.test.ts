// @module-tag slow

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runInProcess, withDirectory } from '../cli/command-line.ts';
import { needsDocker } from '../support/needs.ts';

const sealed = join(import.meta.dirname, '../verdicts/accuracy/systems/sealed.mjs');

function runSealed(flags: string) {
  return withDirectory(async (runs) => {
    const common = ['run', '--system', sealed, '--runs-dir', runs, '--seed', '1', '--rate', '30'];
    const { status, stdout } = await runInProcess([...common, ...flags.split(' ')]);
    const read = (file: string) => readFileSync(join(runs, 'latest', file), 'utf8');
    return { status, verdict: stdout.replace(/\s+/g, ' '), log: read('nodes/n1/stdout.log') };
  });
}

describe('a server that is initialized once, slowly, and unsealed after each start', async () => {
  const backends = (await needsDocker()) ? ['sim', 'docker'] : ['sim'];

  it.each(backends)('is valid in %s, and its key is redacted', async (backend) => {
    const { status, verdict, log } = await runSealed(`--backend ${backend} --nemesis kill:at=1:for=1 --time-limit 5`);
    expect(status, verdict).toBe(0);
    // The starts are the first, the one after the fault, and the final restart.
    expect(log).toBe('unsealed with [redacted]\n'.repeat(3));
  });

  it('is valid if unsealing takes longer than a failover may, but fits `ready.nodeTimeoutMs`', async () => {
    const { status, verdict, log } = await runSealed(
      '--backend sim --option style=ok-slow --nemesis kill:at=1:for=1 --time-limit 90',
    );
    expect(log.match(/unsealed/g)).toHaveLength(3);
    expect(status, verdict).toBe(0);
  });

  it('is invalid if it cannot be unsealed again, and the verdict names the hook', async () => {
    const flags = '--backend sim --option style=bad-new-key --nemesis kill:at=1:for=1 --time-limit 5';
    const { status, verdict } = await runSealed(flags);
    expect(status).toBe(1);
    expect(verdict).toMatch(/`ready.node` has not succeeded since n1 last started: .*status 403, "wrong key"/);
  });
});
