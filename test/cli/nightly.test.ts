import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { createTestCase } from '../../src/nightly/plan.ts';
import { run, runInProcess, withDirectory, writeFiles } from './command-line.ts';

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
    expect(stderr).toContain('needs over 5 s');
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

describe('a nightly run without Docker', () => {
  const nightly = (fields: string, ...args: readonly string[]) =>
    withDirectory((directory) => {
      const system = `import { defineSystem, postgres } from 'raft-chaos';
        const set = () => ({ add: async () => {}, read: async () => [] });
        export default defineSystem({ name: 'shop', port: 80, clients: { set }, ${fields} });`;
      writeFiles(directory, { 'system.mjs': system, 'server.js': '' });
      const files = ['--nightly-dir', directory, '--known-failures', join(directory, 'failures.json')];
      const environment = { DOCKER_HOST: 'unix:///no/engine.sock' };
      return run(['nightly', '--system', join(directory, 'system.mjs'), ...files, ...args], environment);
    });

  it('is unknown if its simulations lack PostgreSQL', async () => {
    const fields = "program: './server.js', dependencies: { db: postgres({ server: 'container' }) }";
    const { status, stdout, stderr } = await nightly(fields, '--backend', 'sim');
    expect(stdout, stderr).toMatch(/^UNKNOWN .*postgres.*\n(.*\n)*.*index\.html/);
    expect(status).toBe(2);
  });

  it('lacks nothing if its system can only be simulated', async () => {
    const { stdout, stderr } = await nightly('simulate: () => ({})', '--seed', '1', '--seeds', '1', '--budget', '7');
    expect(stdout, stderr).toContain('index.html');
    expect(stdout + stderr).not.toContain('Docker');
  });
});
