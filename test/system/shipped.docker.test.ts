// @module-tag slow

import { expect, it } from 'vitest';
import { run, withDirectory, writeFiles } from '../cli/command-line.ts';
import { needsDocker } from '../support/needs.ts';

it.runIf(await needsDocker())('runs a shipped system by name, and replays it only if it is named again', async () => {
  await withDirectory(async (folder) => {
    const first = await run('run --system etcd --nemesis none --time-limit 5'.split(' '), {}, folder);
    expect(first.stdout, first.stderr).toMatch(/^VALID .*raft-chaos run --system etcd /s);

    const unnamed = await run(['replay', 'runs/latest'], {}, folder);
    expect(unnamed).toMatchObject({ status: 254, stderr: expect.stringContaining('--system etcd') });

    writeFiles(folder, { 'raft-chaos.config.ts': "export default { system: 'etcd' };" });
    const { status, stderr } = await run(['replay', 'runs/latest'], {}, folder);
    expect(status, stderr).toBe(0);
  });
});
