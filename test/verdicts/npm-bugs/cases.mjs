import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Publicly reported bugs of npm packages, each rebuilt as a small service. `lib=old` has the bug.
 *
 * - `kinds`: the anomalies that show this bug, and no other.
 * - `control`: the value of `lib` that has the fix or a workaround.
 * - `secondBug`: why the control may be invalid, with the script in services/real/ that confirms it
 *   without the simulator.
 * - `correct`: the value of `lib` that has neither bug, for the accuracy suite.
 */
export const cases = [
  { name: 'knex', report: 'knex#3847', kinds: ['lost'], control: 'fixed' },
  {
    name: 'node-redis',
    report: 'node-redis#3108',
    kinds: ['no-recovery'],
    control: 'fixed',
    secondBug: 'a command gets the reply of the handshake (node-redis-shift.js)',
    correct: 'newest',
  },
  { name: 'drizzle', report: 'drizzle-orm#6023', kinds: ['no-recovery'], control: 'control' },
  {
    name: 'socketio',
    report: 'socket.io-redis-streams-adapter#39',
    workload: 'test/verdicts/npm-bugs/once.mjs',
    kinds: ['twice'],
    control: 'fixed',
    secondBug: 'the client delivers recovered events twice (socketio-twice.js)',
    correct: 'workaround',
  },
  {
    name: 'graphile',
    report: 'graphile/worker#592',
    kinds: ['not-resumed'],
    control: 'fixed',
    secondBug: 'completeJob is not awaited (graphile-rejection.js)',
  },
  { name: 'bullmq', report: 'bullmq#4585', kinds: ['lost'], control: 'newest' },
  {
    name: 'sequelize',
    report: 'sequelize#14902',
    kinds: ['duplicated'],
    control: 'fixed',
    secondBug: "a connection's second error is not handled (sequelize-crash.js)",
    correct: 'guarded',
  },
  { name: 'ioredis', report: 'ioredis#800', kinds: ['lost', 'unexpected', 'stale', 'vanished'], control: 'fixed' },
];

export const moduleOf = (name) => `test/verdicts/npm-bugs/${name}.mjs`;

/**
 * Installs the packages of the services, unless they are there. They are old and many, so `npm ci`
 * of the repository leaves them out.
 */
export function installServices(cwd = join(import.meta.dirname, 'services')) {
  if (existsSync(join(cwd, 'node_modules'))) {
    return;
  }
  // `npm run` passes the repository's `engine-strict` on, and one package asks for a newer Node.js
  // than it needs.
  execFileSync('npm', ['ci', '--no-engine-strict'], { cwd, stdio: ['ignore', 'ignore', 'inherit'] });
}
