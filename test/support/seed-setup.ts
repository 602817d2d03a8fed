import { drawnSeedVariable, testSeed } from './scale.ts';

/**
 * Draws one seed for all test files, because a test that times out cannot print its own. It is
 * printed first, in case the run is killed, and last, where a cut log still shows it.
 */
export default function setup(): (() => void) | undefined {
  // Each project inherits this setup, and only the first one draws.
  if (process.env[drawnSeedVariable] !== undefined) {
    return undefined;
  }
  process.env[drawnSeedVariable] = String(testSeed());
  const print = () => void process.stdout.write(`RAFT_CHAOS_TEST_SEED=${testSeed()} repeats the random cases.\n`);
  print();
  return print;
}
