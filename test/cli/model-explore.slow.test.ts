import { describe, expect, it } from 'vitest';
import { freePort, start } from './command-line.ts';
import { testServesUntil } from './model-explore.fixtures.ts';

describe('raft-chaos model explore', () => {
  testServesUntil(['SIGTERM']);

  it('explores Raft with the requested scope, symmetry off', async () => {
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
