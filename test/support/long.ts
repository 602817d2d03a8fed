/**
 * Whether to run the long form of tests, as `npm run check:long` does. Tests that only exist in
 * this form use `it.runIf(isLong)`.
 */
export const isLong = process.env['RAFT_CHAOS_LONG'] === 'true';

/**
 * Whether all long tests run, as in the nightly and release workflows. Tests that take minutes do
 * not fit the shard that `.ci/run` has time for.
 */
export const isFull = isLong && process.env['RAFT_CHAOS_TEST_SHARD'] === undefined;
