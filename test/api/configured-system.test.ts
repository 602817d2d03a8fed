import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { requireExplicitSystem } from '../../src/api/configured-system.ts';
import { nightly, runChaos } from '../../src/index.ts';
import { withDirectory, writeFiles } from '../cli/command-line.ts';

afterEach(() => void vi.unstubAllEnvs());

const withConfig = (config: object, use: () => Promise<void>) =>
  withDirectory((directory) => {
    writeFiles(directory, { 'config.json': JSON.stringify(config) });
    vi.stubEnv('RAFT_CHAOS_CONFIG', join(directory, 'config.json'));
    return use();
  });

it('a call does not test the built-in nodes in place of the configured system', { tags: 'integration' }, () =>
  withConfig({ system: './system.ts' }, async () => {
    for (const call of [runChaos, nightly]) {
      await expect(call({ backend: 'sim' })).rejects.toThrow(/config\.json names a system.*Pass `system`/s);
    }
  }),
);

it.each([
  [{ run: { system: 'etcd' } }, {}, false],
  [{ nightly: { tests: [{ system: ['raft', 'etcd'] }] } }, {}, false],
  [{ system: 'etcd' }, { tests: [{ system: 'etcd' }, { nodes: 3 }] }, false],
  [{ system: 'etcd' }, { tests: [{ system: 'etcd' }] }, true],
  [{ system: 'etcd' }, { system: 'raft' }, true],
  [{ system: 'raft', nodes: 3 }, {}, true],
])('with the configuration %j, the options %j are accepted: %s', (config, options, isAccepted) =>
  withConfig(config, async () => {
    const outcome = expect(requireExplicitSystem(options));
    await (isAccepted ? outcome.resolves.toBeUndefined() : outcome.rejects.toMatchObject({ code: 'bad-option' }));
  }),
);
