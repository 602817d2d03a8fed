import { describe, expect, it } from 'vitest';
import { fastPathMutants, readCompiled, searchMutants, setUp, testFastPathMutants } from './mutants.fixtures.ts';

setUp();

describe('a bug in a fast path does not change the verdict', () => {
  testFastPathMutants(fastPathMutants.slice(-1));
});

// Most mutants run only in the slow tier. This notices sooner that a refactoring has broken one.
describe('the text that a mutant replaces occurs exactly once', () => {
  it.each([...searchMutants, ...fastPathMutants])('$fault', ({ file, from }) => {
    const occurrences = readCompiled(file).split(from).length - 1;
    expect(occurrences, `"${from}" in ${file}`).toBe(1);
  });
});
