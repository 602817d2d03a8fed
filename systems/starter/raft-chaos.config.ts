import { defineConfig } from 'raft-chaos';

/**
 * Defaults for the options of all commands, by their long names as in `raft-chaos run --help`.
 * Options on the command line override them.
 */
export default defineConfig({
  system: './system.ts',

  // `raft-chaos nightly` tests as much as its budget allows, and summarizes the results on one
  // page.
  nightly: { budget: '30m' },
});
