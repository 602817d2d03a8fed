import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { createTestCase } from '../../src/nightly/plan.ts';
import { runInProcess } from './command-line.ts';

it('labels a swarm with the faults that it is restricted to', async () => {
  const planned = await createTestCase(
    { backend: 'sim', nemesis: 'network:fault=reorder,partition' },
    { hasDocker: false },
  );
  expect(planned).toMatchObject({ backend: 'sim', nemesis: 'network:fault=reorder,partition', workload: null });
});

describe('a budget too short for a single run', () => {
  it('is rejected before a folder is created', async () => {
    const { status, stderr } = await runInProcess([
      'nightly',
      '--backend',
      'sim',
      '--budget',
      '2',
      '--nightly-dir',
      'never',
    ]);
    expect(status).toBe(254);
    expect(stderr).toContain('--budget 2 is too short');
    expect(stderr).toContain('needs 5 s');
    expect(existsSync('never')).toBe(false);
  });
});

describe('a test without a value', () => {
  it('is rejected with the option name', async () => {
    const { status, stderr } = await runInProcess(['nightly', '--backend', 'sim', '--tests', '[{"workload":[]}]']);
    expect(status).toBe(254);
    expect(stderr).toContain('an empty list for workload');
  });
});

describe('a nightly run of a user-defined system', () => {
  const etcd = join(import.meta.dirname, '../../systems/etcd.ts');

  it('uses Docker, even if no engine responds yet', async () => {
    expect(await createTestCase({ system: etcd }, { hasDocker: false })).toMatchObject({
      backend: 'docker',
      system: 'etcd',
    });
  });

  it('rejects --backend sim', async () => {
    const { status, stderr } = await runInProcess(['nightly', '--backend', 'sim', '--system', etcd]);
    expect(status).toBe(254);
    expect(stderr).toContain('cannot be simulated');
  });
});
