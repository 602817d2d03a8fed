import { createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import { freePort, runInProcess } from './command-line.ts';
import { testServesUntil } from './model-explore.fixtures.ts';

describe('raft-chaos model explore', () => {
  testServesUntil(['SIGINT']);

  it('reports a port that is in use: status 255', async () => {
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
    [['--time', 'soon'], 'soon'],
    [['--memory', 'much'], '--memory'],
    [['--nodes', '0'], '--nodes'],
  ])('rejects %j: status 254', async (args, problem) => {
    const { status, stderr } = await runInProcess(['model', 'explore', ...args]);
    expect(stderr).toContain(problem);
    expect(status).toBe(254);
  });
});
