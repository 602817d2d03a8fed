import { describe, expect, it } from 'vitest';
import { serverOf, withService } from '../support/tiny-service.ts';
import { run } from './command-line.ts';

const shortTimeout = { RAFT_CHAOS_YIELD_TIMEOUT: '0.5' };
const onRequest = (code: string) => ({ 'server.cjs': serverOf(`const extra = (n) => { if (n === 5) { ${code} } };`) });
const spinning = onRequest('for (;;);');

describe('a run is aborted with status 2', () => {
  it('if its program spins, and the JSON names the node and the line', () =>
    withService(spinning, async (args) => {
      const { status, stdout } = await run([...args, '--json'], shortTimeout);
      const message = expect.stringMatching(/^n1 did not yield for 0.5 s at \S+server.cjs:1:\d+$/);
      expect(JSON.parse(stdout)).toMatchObject({ status: 2, error: { code: 'did-not-yield', message } });
      expect(status).toBe(2);
    }));
});
