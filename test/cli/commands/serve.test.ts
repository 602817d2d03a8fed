// @module-tag integration

import { expect, it } from 'vitest';
import { freePort, runInProcess, start, withDirectory } from '../command-line.ts';

it('serves the run list, reports a port in use, and exits on Ctrl-C', async () => {
  await withDirectory(async (runs) => {
    const port = await freePort();
    const args = ['serve', '--port', `${port}`, '--runs-dir', runs, '--nightly-dir', `${runs}/none`];
    const running = start(args);
    await running.waitForStderr('Ctrl-C');
    expect(await (await fetch(`http://127.0.0.1:${port}/`)).text()).toContain('There are none yet');
    const second = await runInProcess(args);
    expect(second.stderr).toContain(`port ${port} on 127.0.0.1 is already in use`);
    expect(second.status).toBe(255);
    running.kill('SIGINT');
    expect(await running.finished).toMatchObject({ status: 0, stdout: `http://127.0.0.1:${port}/\n` });
  });
});
