/**
 * Flags for the processes that run tests and short simulations. V8's defaults spend spare cores on
 * optimizing code and collecting garbage, and a test run has no spare core.
 */
export const v8Flags = [
  '--single-threaded-gc',
  '--max-semi-space-size=32',
  // The optimizing compiler waits for hotter code. Later versions of Node.js refuse this flag.
  ...(process.versions.node.startsWith('20.') ? ['--interrupt-budget=1500000'] : []),
];
