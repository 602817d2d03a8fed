import { describe } from 'vitest';
import { testOverflow } from './wide.fixtures.ts';

describe('a model that grows too large', () => {
  testOverflow([['bfs', 2]]);
});
