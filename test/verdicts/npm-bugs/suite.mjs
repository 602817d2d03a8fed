// Measures how many public bugs of npm packages a default swarm finds. A swarm ends at its first
// failure, as a user's does, so a bug that another failure hides counts as missed.
import { isFind } from '../case.mjs';

const firstSeeds = [1, 1001, 2001];
const maxMissesPerSeed = 1;
export const swarmSize = 60;

/** They are old and many, so `npm ci` of the repository leaves them out. */
export const packages = { folder: 'test/verdicts/npm-bugs/services' };

/**
 * Publicly reported bugs of npm packages, each rebuilt as a small service. `lib=old` has the bug.
 *
 * - `kinds`: the anomalies that show this bug, and no other.
 * - `control`: the value of `lib` that has the fix or a workaround.
 * - `secondBug`: why the control may be invalid, with the script that confirms it without the
 *   simulator: a file in services/real/, or a page that has it.
 * - `correct`: the value of `lib` that has neither bug, for the accuracy suite.
 */
export const bugs = [
  { name: 'knex', report: 'knex#3847', kinds: ['lost'], control: 'fixed' },
  {
    name: 'node-redis',
    report: 'node-redis#3108',
    kinds: ['no-recovery'],
    control: 'fixed',
    secondBug: 'a command gets the reply of the handshake (node-redis-shift.js)',
    correct: 'newest',
  },
  { name: 'graceful-server', report: 'graceful-server#32', kinds: ['dropped-request'], control: 'control' },
  { name: 'drizzle', report: 'drizzle-orm#6023', kinds: ['no-recovery'], control: 'control' },
  {
    name: 'socketio',
    report: 'socket.io-redis-streams-adapter#39',
    workload: 'test/verdicts/npm-bugs/once.mjs',
    kinds: ['twice'],
    control: 'fixed',
    secondBug: 'the client delivers recovered events twice (docs/found/npm.md)',
    correct: 'workaround',
  },
  {
    name: 'graphile',
    report: 'graphile/worker#592',
    kinds: ['not-resumed'],
    control: 'fixed',
    secondBug: 'completeJob is not awaited (docs/found/npm.md)',
  },
  {
    name: 'bullmq',
    report: 'bullmq#4585',
    kinds: ['lost'],
    control: 'newest',
    secondBug: 'ioredis waits on a half-open connection in its handshake (ioredis-handshake.js)',
    correct: 'guarded',
  },
  {
    name: 'sequelize',
    report: 'sequelize#14902',
    kinds: ['duplicated'],
    control: 'fixed',
    secondBug:
      "a connection's second error is not handled (sequelize-crash.js), and ioredis hangs (ioredis-reconnect.js)",
    correct: 'guarded',
  },
  {
    name: 'ioredis',
    report: 'ioredis#800',
    kinds: ['lost', 'unexpected', 'stale', 'vanished'],
    control: 'fixed',
    secondBug: 'commands never settle if the reconnect fails too (ioredis-reconnect.js)',
    correct: '620',
  },
  { name: 'ioredis-hang', report: 'ioredis#2193', kinds: ['hang'], control: 'fixed' },
  { name: 'kysely', report: 'kysely#1990', kinds: ['no-recovery'], control: 'fixed' },
  {
    name: 'connect-redis',
    report: 'connect-redis#328',
    workload: 'test/verdicts/npm-bugs/logout.mjs',
    kinds: ['alive-after-logout'],
    control: 'control',
  },
];

export const moduleOf = (name) => `test/verdicts/npm-bugs/${name}.mjs`;

export default { cases: bugs.flatMap(casesOf), finish };

function casesOf({ name, workload, kinds, control, secondBug }) {
  const system = `--system ${moduleOf(name)}${workload === undefined ? '' : ` --workload ${workload}`}`;
  const swarm = (lib) => ({
    command: `raft-chaos run ${system} --option lib=${lib} --backend sim --seeds ${swarmSize} --shrink 0`,
    backend: 'sim',
    seeds: firstSeeds,
    packages,
  });
  const accepts = { invalid: secondBug, unknown: 'a control must only raise no false alarm' };
  return [
    { name: `${name}/bug`, is: 'broken', kinds, ...swarm('old') },
    { name: `${name}/control`, is: 'correct', accepts, ...swarm(control) },
  ];
}

function finish(results) {
  const broken = results.filter(({ testCase }) => testCase.is === 'broken');
  return firstSeeds.flatMap((seed, index) => {
    const missed = broken.filter(({ testCase, runs }) => !isFind(testCase, runs[index]));
    const names = missed.map(({ testCase }) => testCase.name);
    return missed.length > maxMissesPerSeed ? [`the swarms from seed ${seed} miss ${names.join(', ')}`] : [];
  });
}
