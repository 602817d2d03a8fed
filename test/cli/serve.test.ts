import { expect, it } from 'vitest';
import { freePort, runHere, start, withDirectory } from './command-line.ts';

it('serves what there is, refuses a port that is taken, and ends with Ctrl-C', async () => {
  await withDirectory(async (runs) => {
    const port = await freePort();
    const words = ['serve', '--port', `${port}`, '--runs-dir', runs, '--nights-dir', `${runs}/none`];
    const running = start(words);
    await running.saying('Ctrl-C');
    expect(await (await fetch(`http://127.0.0.1:${port}/`)).text()).toContain('There are none yet');
    const second = await runHere(words);
    expect(second.stderr).toContain(`port ${port} on 127.0.0.1 is already in use`);
    expect(second.status).toBe(255);
    running.kill('SIGINT');
    expect(await running.finished).toMatchObject({ status: 0, stdout: `http://127.0.0.1:${port}/\n` });
  });
});
