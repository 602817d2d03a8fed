import { afterAll, beforeAll } from 'vitest';
import { RedisNodes } from './redis-nodes.ts';

export let nodes: RedisNodes;

export function setUp(): void {
  beforeAll(async () => {
    nodes = await RedisNodes.start();
  });
  afterAll(() => nodes?.stop());
}
