import type { ExtraNightlyTest, SystemOptions, SystemTuning } from '../system/tuning.ts';
import { raftOptions, raftSettings, validateRaftOptions } from './options.ts';
import { plantedBugs } from './program/bugs.ts';
import { applications } from './program/settings.ts';
import { randomNodeOptions, randomTiming } from './random-options.ts';

/** Every new leader is isolated, and messages are delayed until a later term. This is hard on Raft, and swarms rarely combine the two. */
export const raftStressNemesis = 'network:fault=reorder,partition:shape=isolate-leader:every=election';

/** Only Docker can run `thread: true`. Each application uses other parts of the library, and frequent snapshots cross the threads. */
const threadTests: readonly ExtraNightlyTest[] = [
  ...applications.map(
    (application): ExtraNightlyTest => ({
      backend: 'docker',
      workload: 'append',
      option: { thread: 'true', application, 'snapshot-every': '100' },
    }),
  ),
  { backend: 'docker', workload: 'register', nemesis: 'pause,membership,transfer', option: { thread: 'true' } },
];

export const raftTuning: SystemTuning = {
  defaults: { opTimeoutMs: 5000, recoveryTimeoutMs: 30_000, clientsPerNode: 2 },
  // Leases depend on the rate of clocks, so a node with leases survives only their jumps.
  dockerFaults: (options) => ['power', 'disk', hasLeases(options) ? 'clock:fault=jump' : 'clock'],
  unsafeFaults: (options) => (hasLeases(options) ? ['clock'] : []),
  timing: (options) => {
    const { electionTimeoutMs, heartbeatIntervalMs } = raftSettings(options).timing;
    return { electionTimeoutMs, heartbeatIntervalMs };
  },
  validate: validateRaftOptions,
  skipSetupChecks: true,
  bugs: plantedBugs,
  // No other workload reaches the limit on sessions.
  swarm: { favoredWorkload: 'sessions', randomTiming, randomOptions: randomNodeOptions },
  simplify,
  nightlyTests: (options) => [
    // A planted bug needs its own workload and application.
    ...(raftSettings(options).bug === null ? threadTests : []),
    { backend: 'sim', nemesis: raftStressNemesis },
  ],
};

function hasLeases(options: SystemOptions): boolean {
  return raftSettings(options).timing.leaseClockDrift !== undefined;
}

/** Tries the defaults, and no snapshots. If the failure needs snapshots, tries more frequent ones, so that fewer operations trigger one. */
function simplify(options: SystemOptions): readonly (readonly SystemOptions[])[] {
  const changed = (['application', 'padding', 'limits'] as const).filter(
    (name) => options[name] !== raftOptions[name].default,
  );
  const defaults = changed.map((name) => [{ [name]: raftOptions[name].default }]);
  const { compaction } = raftSettings(options);
  if (compaction === null) return defaults;
  const intervals = [2, 5, 10, 20, 50, 100].filter((every) => every < compaction.snapshotEvery);
  return [...defaults, ['never', ...intervals].map((every) => ({ 'snapshot-every': String(every) }))];
}
