// Tells the harness how to test the built-in node: its default timeouts, its planted bugs, and how
// to randomize its options in a swarm and simplify them when a failure is shrunk.

import type { SystemOptions, SystemTuning } from '../system/tuning.ts';
import { raftOptions, raftSettings, validateRaftOptions } from './options.ts';
import { plantedBugs } from './program/bugs.ts';
import { randomNodeOptions, randomTiming } from './random-options.ts';

export const raftTuning: SystemTuning = {
  defaults: {
    opTimeoutMs: 5000,
    recoveryTimeoutMs: 30_000,
    clientsPerNode: 3,
  },
  timing: (options) => {
    const { electionTimeoutMs, heartbeatIntervalMs } = raftSettings(options).timing;
    return { electionTimeoutMs, heartbeatIntervalMs };
  },
  validate: validateRaftOptions,
  // These checks only find mistakes in a user's system definition, such as a broken client.
  skipSetupChecks: true,
  bugs: plantedBugs,
  swarm: { randomTiming, randomOptions: randomNodeOptions },
  simplify,
};

/**
 * Lists simpler node options to try when shrinking a failure: the defaults, no snapshots, or more
 * frequent snapshots, so that a shorter run still takes one. Each inner list has the alternatives
 * for one option, the simplest first.
 */
function simplify(options: SystemOptions): readonly (readonly SystemOptions[])[] {
  const changed = (['settings', 'stream-delay', 'application', 'padding', 'apply-delay', 'limits'] as const).filter(
    (name) => options[name] !== raftOptions[name].default,
  );
  const defaults = changed.map((name) => [{ [name]: raftOptions[name].default }]);
  const { compaction } = raftSettings(options);
  if (compaction === null) {
    return defaults;
  }
  const intervals = [2, 5, 10, 20, 50, 100].filter((every) => every < compaction.snapshotEvery);
  return [...defaults, ['never', ...intervals].map((every) => ({ 'snapshot-every': String(every) }))];
}
