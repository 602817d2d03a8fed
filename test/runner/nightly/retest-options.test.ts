import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createTestCase } from '../../../src/runner/nightly/plan.ts';
import { retestOptions } from '../../../src/runner/nightly/retest-options.ts';
import { withDirectory, writeFiles } from '../../cli/command-line.ts';

const source = `
export default {
  name: 'tags',
  program: './server.js',
  port: 3000,
  nodes: 1,
  clients: { set: () => ({ add: async () => {}, read: async () => [] }) },
  options: {
    program: { default: 'usual', summary: 'the program' },
    sync: { default: 'on', values: ['on', 'off'], summary: 'whether it syncs' },
  },
  tuning: { swarm: { randomTiming: () => ({}), randomOptions: () => ({ program: 'drawn' }) } },
};`;

it("a retest has today's options, and stored ones only if the system supplies them", { tags: 'integration' }, () =>
  withDirectory(async (folder) => {
    writeFiles(folder, { 'system.mjs': source, 'server.js': '', 'package.json': '{}' });
    const shared = { system: join(folder, 'system.mjs'), backend: 'sim' } as const;
    const retest = async (stored: string, today: string[][], configured: string[] = []) => {
      const tests = await Promise.all(
        today.map((option) => createTestCase({ ...shared, option }, { hasDocker: false })),
      );
      return (await retestOptions({ ...shared, seed: 1, option: stored }, configured, tests)).options.option;
    };
    expect(await retest('program=old', [['program=new']])).toEqual({ program: 'new' });
    expect(await retest('program=b', [['program=a'], ['program=b']])).toEqual({ program: 'b' });
    expect(await retest('sync=off', [[]], ['sync'])).toBeUndefined();
    expect(await retest('sync=off', [[]])).toEqual({ sync: 'off' });
    expect(await retest('program=drawn', [[]])).toEqual({ program: 'drawn' });
    await expect(retest('program=planted', [[]])).rejects.toThrow('the ledger sets --option program');
  }),
);
