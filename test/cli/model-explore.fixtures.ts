import { expect, it } from 'vitest';
import { freePort, start } from './command-line.ts';

export function testServesUntil(cases: readonly NodeJS.Signals[]): void {
  it.each(cases)('prints its address, serves the requested model, and exits on %s', async (signal) => {
    const port = await freePort();
    const running = start([
      'model',
      'explore',
      '--model',
      'examples/models/two-phase-commit.ts',
      '--port',
      String(port),
    ]);
    await running.waitForStderr('Ctrl-C');
    const model = (await (await fetch(`http://127.0.0.1:${port}/api/model`)).json()) as {
      name: string;
      command: string;
    };
    expect(model).toMatchObject({
      name: 'two-phase commit, 3 resource managers',
      command: `raft-chaos model explore --model examples/models/two-phase-commit.ts --port ${port}`,
    });
    running.kill(signal);
    const { status, stdout } = await running.finished;
    expect(stdout).toBe(`http://127.0.0.1:${port}/\n`);
    expect(status).toBe(0);
  });
}
