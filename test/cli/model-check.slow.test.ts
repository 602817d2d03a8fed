import { describe, expect, it } from 'vitest';
import { start } from './command-line.ts';

describe('model check', () => {
  it.each(['1', '2'])('reports partial results on the first Ctrl-C, with %s workers', async (workers) => {
    const running = start(['model', 'check', '--depth', 'none', '--workers', workers]);
    await running.waitForStderr('Checking.');
    running.kill('SIGINT');
    const { status, stdout } = await running.finished;
    expect(status).toBe(2);
    expect(stdout).toContain('Interrupted.');
  });
});
