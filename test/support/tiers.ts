/** The tiers of tests, fastest first. Each but the first is a vitest tag. */
export const tiers = ['quick', 'integration', 'slow'] as const;

export type Tier = (typeof tiers)[number];

/** A test also has the tags of its suites and of its file. The slowest one decides its tier. */
export function tierOf(tags: readonly string[]): Tier {
  return tiers.findLast((tier) => tags.includes(tier)) ?? 'quick';
}

/** The expression for vitest's `--tags-filter` that selects the tests of one tier. */
export function tagsFilterOf(tier: Tier): string {
  const notSlower = tiers.slice(tiers.indexOf(tier) + 1).map((slower) => `!${slower}`);
  return (tier === 'quick' ? notSlower : [tier, ...notSlower]).join(' && ');
}

/**
 * The tiers that a test file with this source may have tests in. Vitest learns the tags only by
 * loading a file, which is wasted work if it then skips all of its tests.
 */
export function tiersIn(source: string): Tier[] {
  const ofFile = tierOf(tiers.filter((tier) => source.includes(`@module-tag ${tier}`)));
  return tiers.filter((tier) => tier === ofFile || source.includes(`'${tier}'`));
}
