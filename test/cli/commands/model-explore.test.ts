import { createServer } from 'node:net';
import { describe, expect, it, type TestOptions } from 'vitest';
import { freePort, runInProcess, start } from '../command-line.ts';

function testServesUntil(cases: readonly NodeJS.Signals[], options: TestOptions): void {
  it.each(cases)('prints its address, serves the requested model, and exits on %s', options, async (signal) => {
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

describe('raft-chaos model explore', () => {
  testServesUntil(['SIGINT'], { tags: 'integration' });
  testServesUntil(['SIGTERM'], { tags: 'slow' });

  it('reports a port that is in use: status 255', { tags: 'integration' }, async () => {
    const port = await freePort();
    const server = createServer().listen(port, '127.0.0.1');
    const { status, stdout, stderr } = await runInProcess(['model', 'explore', '--port', String(port)]);
    server.close();
    expect(stderr).toContain(`port ${port} on 127.0.0.1 is already in use`);
    expect(stderr).toContain('--port 0');
    expect(stderr).not.toMatch(/\n\s+at /);
    expect(stdout).toBe('');
    expect(status).toBe(255);
  });

  it.each([
    [['--port', '70000'], '--port'],
    [['--depth', '0'], '--depth'],
    [['--nodes', '0'], '--nodes'],
  ])('rejects %j: status 254', async (args, problem) => {
    const { status, stderr } = await runInProcess(['model', 'explore', ...args]);
    expect(stderr).toContain(problem);
    expect(status).toBe(254);
  });

  it('explores Raft with the requested scope, symmetry off', { tags: 'slow' }, async () => {
    const port = await freePort();
    const running = start(['model', 'explore', '--nodes', '2', '--crashes', '0', '--port', String(port)]);
    await running.waitForStderr('Ctrl-C');
    const response = (await (await fetch(`http://127.0.0.1:${port}/api/state`)).json()) as {
      actions: { description: string }[];
    };
    expect(response.actions.map(({ description }) => description)).toEqual([
      'n1: election timeout',
      'n2: election timeout',
    ]);
    running.kill('SIGINT');
    expect((await running.finished).status).toBe(0);
  });
});
