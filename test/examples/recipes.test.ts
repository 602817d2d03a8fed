import { afterEach, expect, it } from 'vitest';
import { type Recipes, sources } from './recipes.fixtures.ts';

let recipes: Recipes | null = null;
afterEach(async () => {
  await recipes?.stop();
  recipes = null;
});

it('each recipe has a program that is tested', () => {
  expect([...sources.keys()]).toEqual(['config.mjs', 'lock.mjs', 'jobs.mjs', 'ready.mjs', 'sqlite.mjs']);
});
