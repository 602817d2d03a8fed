import { describe, expect, it } from 'vitest';
import { TestedNode } from '../../src/system/tested-node.ts';
import { needsDocker } from '../support/needs.ts';
import { cluster, setUp } from './program-docker.fixtures.ts';

describe.skipIf(!(await needsDocker()))('an unmodified Node.js program in Docker', () => {
  setUp();

  it('finds its packages, its arguments and the other nodes', async () => {
    expect(await new TestedNode('n2', cluster, 2000).get('/others')).toEqual({
      numbers: [0, 0],
      words: ['--name', 'n2'],
      folder: '/app/packages/numbers',
    });
  });

  it('is compiled with its tsconfig.json, and its stacks have the lines of the source', async () => {
    const facts = await new TestedNode('n2', cluster, 2000).get('/facts');
    expect(facts).toEqual(['key', expect.stringContaining('/app/packages/lib/facts.ts:3:')]);
  });

  it('keeps its files in /data when it is killed', async () => {
    const node = new TestedNode('n1', cluster, 2000);
    expect(await node.get('/add')).toBe(1);
    await cluster.kill('n1');
    await expect(node.get('/')).rejects.toThrow(/n1 is not running/);
    await cluster.restart('n1');
    await expect.poll(() => node.get('/').catch(() => null)).toBe(1);
  });
});
