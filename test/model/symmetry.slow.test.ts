import { describe } from 'vitest';
import {
  isQuick,
  mutantNames,
  scopes,
  searches,
  testEnabledEvents,
  testOutcomes,
  testReducedSearches,
  testRenaming,
} from './symmetry.fixtures.ts';

const isSlow = (row: unknown, index: number): boolean => !isQuick(row, index);

describe('a reduced search visits one state per equivalence class', () => {
  testReducedSearches(searches);
});

describe('a node permutation', () => {
  testRenaming(scopes.filter(isSlow));

  testEnabledEvents(scopes.filter(isSlow));
});

describe('a reduced search has the same outcome for each property', () => {
  testOutcomes(mutantNames.filter(isSlow));
});
