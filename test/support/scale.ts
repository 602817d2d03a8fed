// The two variables of random tests: how much they try, and where they start.

/** RAFT_CHAOS_TEST_SCALE: how many times their usual work random tests do. */
export const testScale = readInteger('RAFT_CHAOS_TEST_SCALE', 1) ?? 1;

/**
 * An amount of work that grows with the scale. `max` bounds one that is costly, like a duration.
 */
export function scaled(amount: number, max = Number.POSITIVE_INFINITY): number {
  return Math.min(amount * testScale, max);
}

/** The step of a loop that tries every nth case. It shrinks to 1 as the scale grows. */
export function stride(step: number): number {
  return Math.max(1, Math.floor(step / testScale));
}

/** Carries the default seed from seed-setup.ts to the processes of the tests. */
export const drawnSeedVariable = 'RAFT_CHAOS_DRAWN_SEED';

/** Scaled runs explore new cases. The others judge a commit, so their cases are always the same. */
const defaultSeed = testScale > 1 ? Date.now() % 2 ** 31 : 1_452_207_762;

/** RAFT_CHAOS_TEST_SEED, which repeats a failure. */
export function testSeed(fallback = readInteger(drawnSeedVariable, 0) ?? defaultSeed): number {
  return readInteger('RAFT_CHAOS_TEST_SEED', 0) ?? fallback;
}

function readInteger(name: string, min: number): number | undefined {
  const text = process.env[name];
  if (!text) {
    return undefined;
  }
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < min) {
    throw new Error(`${name} is "${text}". Set it to an integer of at least ${min}.`);
  }
  return value;
}
