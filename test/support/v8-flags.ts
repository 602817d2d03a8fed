/**
 * Flags for the processes that run tests and short simulations. V8's defaults spend spare cores on
 * collecting garbage, and a test run has no spare core.
 */
export const v8Flags = ['--single-threaded-gc', '--max-semi-space-size=32'];
