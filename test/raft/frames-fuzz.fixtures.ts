import { afterAll } from 'vitest';
import { testScale } from '../support/scale.ts';

export const tallies: string[] = [];

export function setUp(): void {
  afterAll(() => {
    if (testScale > 1) {
      process.stdout.write(`${tallies.join('\n')}\n`);
    }
  });
}
