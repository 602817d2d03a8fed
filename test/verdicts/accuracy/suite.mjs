import { join, parse } from 'node:path';
import { mistakes as libraryMistakes } from '../../../scripts/mutants/subjects/library-app.mjs';
import { plant as plantTextbook } from '../../../scripts/mutants/subjects/textbook.mjs';
import { root } from '../case.mjs';
import * as npmBugs from '../npm-bugs/suite.mjs';
import { plantLazyRaft } from './lazy-raft.mjs';
import { handlers } from './systems/races-workload.mjs';

const libraryApp = 'scripts/mutants/subjects/library-app/system.mjs';

const brokenTextbook = {
  is: 'broken',
  system: 'runs/planted/textbook/system.ts',
  swarmSize: 30,
  prepare: () => plantTextbook(join(root, 'runs/planted/textbook')),
};

const shop = {
  system: 'examples/services/shop/system.ts',
  packages: { folder: 'examples/services/shop/app', runsScripts: true },
};

/**
 * The systems of the accuracy suite. Each becomes a case for every backend on which it runs.
 *
 * - `is`, `kinds`, `accepts`, `packages`, `prepare`: as in ../case.mjs.
 * - `system`, `option`, `workload`, `bug`, `scenario`: the options of `raft-chaos run` with these names. An
 *   entry cannot set others, so it cannot be tuned.
 * - `swarmSize`: 10, except for the bugs of npm packages, and for those of later scenarios.
 * - `foundBy`: the scenario in the `test.json` of an invalid run, or `any`. It adds a broken system to the
 *   short suite, so most seeds of that scenario should find the bug. This suite ignores it.
 * - `docker`: also run it in Docker. That is a single run, so a bug must not depend on luck.
 *   `'only'` is for a system that cannot be simulated.
 * - `kubernetes`: also run it on Kubernetes, if the suite is given a cluster. The value is its
 *   `--nemesis`, because `delete-pod` is no default.
 */
const systems = [
  { is: 'correct', system: 'raft', docker: true, kubernetes: 'partition,delete-pod' },
  {
    is: 'broken',
    system: 'raft',
    bug: 'stale-read',
    docker: true,
    kubernetes: 'partition,delete-pod',
    foundBy: 'any',
  },
  { is: 'broken', system: 'raft', bug: 'stale-read', workload: 'broadcast:reads=3', foundBy: 'any' },
  { is: 'broken', system: 'raft', bug: 'lost-ack', foundBy: 'any' },
  { is: 'broken', system: 'raft', bug: 'early-ack', foundBy: 'any' },
  { is: 'broken', system: 'raft', bug: 'half-applied', foundBy: 'any' },
  { is: 'broken', system: 'raft', bug: 'blind-retry' },
  { is: 'correct', system: 'raft', workload: 'predicates', docker: true },
  { is: 'broken', system: 'raft', bug: 'phantom', docker: true, foundBy: 'any' },
  { is: 'correct', system: 'raft', scenario: 'random', docker: true },
  { is: 'broken', system: 'raft', bug: 'stale-read', scenario: 'random', foundBy: 'random' },
  { is: 'correct', system: 'raft', scenario: 'sweep', docker: true },

  { is: 'correct', system: 'examples/library/register/system.ts' },
  { is: 'correct', system: libraryApp, option: 'mistake=none' },
  ...libraryMistakes.map(({ name }) => ({
    is: 'broken',
    system: libraryApp,
    option: `mistake=${name}`,
    foundBy: name === 'leader-local-read' ? 'hard-cases' : 'overlap',
  })),
  { is: 'correct', system: 'examples/services/counts/system.ts', option: 'read=for-update' },
  { is: 'broken', system: 'examples/services/counts/system.ts', option: 'read=plain', foundBy: 'races' },
  { is: 'correct', system: 'examples/services/seats/system.ts', option: 'booking=atomic', docker: true },
  { is: 'broken', system: 'examples/services/seats/system.ts', option: 'booking=steps', foundBy: 'races' },
  { is: 'correct', ...shop, option: 'mistake=none' },
  { is: 'broken', ...shop, option: 'mistake=charge' },
  { is: 'broken', ...shop, option: 'mistake=outbox' },

  styled('shop', 'ok-plain', 'requests'),
  styled('shop', 'ok-202', 'requests', { docker: true }),
  styled('shop', 'ok-409', 'requests'),
  styled('shop', 'ok-429', 'requests'),
  styled('shop', 'ok-cache', 'requests'),
  styled('shop', 'ok-graceful', 'requests'),
  styled('shop', 'ok-breaker', 'requests'),
  styled('shop', 'ok-slow-start', 'requests'),
  styled('supervised-shop', 'ok-crash-only', 'requests'),
  styled('shop', 'bad-429', 'requests', { foundBy: 'resets' }),
  styled('shop', 'bad-write-behind', 'requests', { docker: true, foundBy: 'races' }),
  styled('shop', 'bad-resend', 'requests', { foundBy: 'resets' }),
  styled('shop', 'bad-key-first', 'requests', { foundBy: 'resets' }),
  styled('shop', 'bad-one-stale', 'requests', { foundBy: 'races' }),
  styled('shop', 'ok-double-submit', 'requests'),
  styled('shop', 'bad-double-submit', 'requests', { foundBy: 'races' }),

  styled('sealed', 'ok-plain', 'unique-ids', { docker: true }),
  styled('sealed', 'ok-slow', 'unique-ids', {
    accepts: { unknown: 'after a kill, the node is sealed for the rest of a short run' },
  }),
  styled('sealed', 'bad-new-key', 'unique-ids', { foundBy: 'any' }),

  styled('payments', 'ok-plain', 'requests', { docker: true }),
  styled('payments', 'bad-new-key', 'requests', { foundBy: 'http-errors' }),
  styled('payments', 'bad-unchecked', 'requests', { foundBy: 'http-errors' }),

  styled('shop', 'ok-202-bank', 'bank'),
  styled('shop', 'bad-bank-swallow', 'bank', { foundBy: 'resets' }),
  styled('shop', 'bad-bank-stale', 'bank', { foundBy: 'races' }),
  styled('shop', 'ok-overdraft', 'bank'),
  styled('shop', 'bad-overdraft', 'bank', { foundBy: 'races' }),

  styled('shop', 'ok-delayed-queue', 'queue'),
  styled('shop', 'ok-visibility', 'queue', {
    accepts: { unknown: 'a dequeue whose ack timed out may have removed its element' },
  }),
  styled('shop', 'bad-pop', 'queue', {
    accepts: { unknown: 'a dequeue that timed out may have delivered the missing element' },
  }),

  styled('shop', 'ok-plain', 'lock'),
  styled('shop', 'ok-lua-lock', 'lock'),
  styled('shop', 'bad-lock', 'lock', { foundBy: 'races' }),
  styled('shop', 'ok-fencing', 'lock'),
  styled('shop', 'bad-fencing', 'lock', { foundBy: 'races' }),

  styled('counts', 'ok-function', 'counter', { docker: true }),
  styled('counts', 'ok-savepoint', 'counter'),
  styled('counts', 'ok-nested', 'counter'),
  styled('counts', 'bad-plain', 'counter', { docker: true, foundBy: 'races' }),
  styled('counts', 'bad-audit', 'counter', { foundBy: 'races' }),
  styled('counts', 'bad-tenant', 'counter', { foundBy: 'races' }),

  ...handlers.flatMap((handler, index) =>
    ['ok', 'bad'].map((kind) =>
      styled(
        'races',
        `${kind}-${handler}`,
        `${pathOf('races-workload')}:handler=${index + 1}`,
        kind === 'bad' ? { foundBy: 'races' } : {},
      ),
    ),
  ),

  styled('driver', 'ok-plain', 'unique-ids', { docker: true }),
  styled('driver', 'bad-partial', 'unique-ids', { foundBy: 'resets' }),
  styled('driver', 'bad-handshake', 'unique-ids', { foundBy: 'resets' }),
  styled('driver', 'bad-idle', 'unique-ids', { foundBy: 'resets' }),
  styled('driver', 'bad-fin', 'unique-ids', { foundBy: 'resets' }),
  styled('driver', 'ok-graceful', 'unique-ids'),
  styled('driver', 'bad-leak', 'unique-ids', { foundBy: 'resets' }),
  styled('dropped-commits', 'ok-savepoint', 'counter'),
  styled('dropped-commits', 'bad-retry-transaction', 'counter', { foundBy: 'mixed' }),

  { is: 'correct', system: 'examples/rafts/textbook/system.ts', swarmSize: 30, docker: true },
  {
    is: 'correct',
    system: 'runs/planted/lazy-raft/system.ts',
    prepare: () => plantLazyRaft(join(root, 'runs/planted/lazy-raft')),
  },
  { ...brokenTextbook, option: 'mistake=vote-ignores-index', foundBy: 'overlap' },
  { ...brokenTextbook, option: 'mistake=votes-twice', foundBy: 'random' },
  { ...brokenTextbook, option: 'mistake=install-keeps-own-members', foundBy: 'random' },
  { ...brokenTextbook, option: 'mistake=change-before-commit-in-term', foundBy: 'random' },
  { ...brokenTextbook, option: 'mistake=no-commit-until-next-write', foundBy: 'random' },
  { ...brokenTextbook, option: 'mistake=no-fsync', foundBy: 'overlap' },
  styled('raft-status', 'ok-stale-role', 'broadcast'),
  styled('raft-status', 'bad-two-leaders', 'broadcast', { foundBy: 'overlap' }),

  styled('feed', 'ok-plain', 'log', { docker: true }),
  // A log that has lost its end gives out lower offsets again, which may fall into its old holes.
  styled('feed', 'bad-write-behind', 'log', {
    kinds: ['lost', 'inconsistent-offsets', 'nonmonotonic-send'],
    foundBy: 'hard-cases',
  }),
  styled('feed', 'bad-no-reconnect', 'log', { kinds: ['not-converged'], foundBy: 'hard-cases' }),
  styled('feed', 'bad-dense-offsets', 'log', { kinds: ['nonmonotonic-poll'], foundBy: 'hard-cases' }),
  styled('feed', 'ok-plain', 'watch', { docker: true }),
  styled('feed', 'bad-tombstone', 'watch', { kinds: ['gap', 'fractured-revision'], foundBy: 'hard-cases' }),
  styled('feed', 'bad-early-progress', 'watch', { kinds: ['gap', 'went-back'], foundBy: 'hard-cases' }),
  styled('feed', 'bad-split-revision', 'watch', { kinds: ['fractured-revision'], foundBy: 'hard-cases' }),

  styled('topics', 'ok-plain', 'log'),
  styled('topics', 'bad-read-uncommitted', 'log', { foundBy: 'mixed' }),
  styled('topics', 'bad-forgotten-sends', 'log', { foundBy: 'mixed' }),

  styled('transfers', 'ok-ordered', 'bank'),
  styled('transfers', 'bad-deadlock', 'bank', { foundBy: 'races' }),
  styled('transfers', 'bad-hidden-deadlock', 'bank', { foundBy: 'races' }),
  styled('deployed', 'ok-draining', 'unique-ids'),
  styled('deployed', 'ok-graceful', 'unique-ids'),
  styled('deployed', 'ok-abrupt', 'unique-ids'),
  styled('deployed', 'bad-errors', 'unique-ids', { foundBy: 'resets' }),
  styled('deployed', 'bad-early-exit', 'unique-ids', { foundBy: 'deployment' }),
  styled('deployed', 'bad-pool-first', 'unique-ids', { foundBy: 'deployment' }),
  styled('deployed', 'bad-no-exit', 'unique-ids', { foundBy: 'resets' }),
  styled('cached', 'ok-fallback', 'unique-ids', { swarmSize: 17 }),
  styled('cached', 'bad-no-fallback', 'unique-ids', { swarmSize: 17, foundBy: 'optional-outage' }),
  styled('cached', 'bad-no-timeout', 'unique-ids', { swarmSize: 17, foundBy: 'optional-outage' }),
  styled('cached', 'bad-warm-once', 'unique-ids', { swarmSize: 17, foundBy: 'optional-outage' }),
  styled('cached', 'bad-script-once', 'unique-ids', { swarmSize: 17, foundBy: 'optional-outage' }),

  styled('degraded', 'ok-plain', 'register', { docker: true }),
  styled('degraded', 'ok-backoff', 'register'),
  styled('degraded', 'bad-reads', 'register', { foundBy: 'mixed' }),
  styled('degraded', 'bad-cas', 'register', { docker: true, foundBy: 'mixed' }),
  styled('degraded', 'bad-one-in-ten', 'unique-ids', { foundBy: 'mixed' }),
  styled('degraded', 'bad-leaked-pool', 'unique-ids', { foundBy: 'mixed' }),
  styled('degraded', 'bad-partition', 'log', { foundBy: 'mixed' }),
  styled('slow-reads', 'ok-hung-reads', 'register'),
  styled('slow-reads', 'bad-hung-writes', 'register'),
  styled('slow-reads', 'bad-hung-cas', 'register'),
  styled('degraded', 'ok-slow-cas', 'register', { accepts: { unknown: 'cas takes longer than --op-timeout' } }),
  styled('degraded', 'ok-slow-at-times', 'register', {
    accepts: { unknown: 'some operations take longer than --op-timeout' },
  }),
  styled('degraded', 'bad-stalled-cas', 'register', { foundBy: 'mixed' }),

  styled('worker', 'ok-backoff', 'requests'),
  styled('worker', 'bad-gives-up', 'requests', { foundBy: 'random' }),
  styled('starting', 'ok-lazy', 'unique-ids'),
  styled('starting', 'ok-exits', 'unique-ids'),
  styled('starting', 'ok-waits', 'unique-ids'),
  styled('starting', 'bad-lazy', 'unique-ids', { foundBy: 'random' }),

  styled('ids', 'ok-plain', 'unique-ids'),
  styled('ids', 'bad-second-start', 'unique-ids', { foundBy: 'resets' }),
  styled('ids', 'bad-third-start', 'unique-ids', { foundBy: 'resets' }),
  styled('ids', 'bad-log-line', 'unique-ids', { foundBy: 'resets' }),
  styled('logged-ids', 'ok-plain', 'unique-ids', { docker: 'only' }),
  styled('logged-ids', 'bad-stale-counter', 'unique-ids', { docker: 'only' }),
  styled('replicas', 'ok-plain', 'set'),
  styled('replicas', 'bad-vote', 'set', { foundBy: 'hard-cases' }),
  styled('shards', 'ok-plain', 'register', { docker: true }),
  styled('shards', 'bad-no-failover', 'register', { docker: true, kinds: ['no-progress'], foundBy: 'any' }),
  styled('opaque-owners', 'ok-plain', 'register'),
  styled('opaque-owners', 'bad-frozen', 'register'),
  styled('coordinated', 'ok-plain', 'unique-ids', { docker: true }),
  styled('coordinated', 'bad-first-member', 'unique-ids', { docker: true, kinds: ['no-progress'], foundBy: 'any' }),
  styled('replaced-mirrors', 'ok-plain', 'set', { docker: true }),
  styled('replaced-mirrors', 'bad-no-backfill', 'set', { foundBy: 'overlap' }),
  styled('erased-relays', 'ok-plain', 'set', { docker: true }),
  styled('erased-relays', 'bad-cursor', 'set', { docker: true, foundBy: 'overlap' }),
  styled('upgraded-relays', 'ok-plain', 'set', { docker: 'only' }),
  styled('upgraded-relays', 'bad-wire', 'set', { docker: 'only' }),
  styled('upgraded-relays', 'bad-format', 'set', { docker: 'only' }),
  styled('damaged-mirrors', 'ok-plain', 'set', { docker: true }),
  styled('damaged-mirrors', 'ok-fail-stop', 'set'),
  styled('damaged-mirrors', 'bad-no-checksum', 'set', { foundBy: 'damaged-files' }),
  styled('followers', 'ok-slow', 'broadcast'),
  styled('followers', 'bad-stuck', 'broadcast', { foundBy: 'overlap' }),
  styled('followers', 'ok-slow', 'unique-ids'),
  styled('followers', 'bad-stuck', 'unique-ids', { foundBy: 'overlap' }),
  styled('followers', 'bad-digest', 'unique-ids', { foundBy: 'overlap' }),
  styled('followers', 'bad-unapplied', 'unique-ids', { foundBy: 'overlap' }),
  styled('stuck', 'ok-plain', 'unique-ids'),
  styled('stuck', 'ok-late', 'unique-ids', { swarmSize: 40 }),
  styled('stuck', 'ok-declining', 'unique-ids'),
  styled('stuck', 'ok-no-snapshots', 'unique-ids'),
  styled('stuck', 'bad-snapshot', 'unique-ids', { swarmSize: 40, foundBy: 'long-outage' }),
  styled('stuck', 'bad-behind-once', 'unique-ids', { foundBy: 'long-outage' }),
  styled('stuck', 'bad-members-once', 'unique-ids', { foundBy: 'long-outage' }),
  styled('stuck', 'bad-refusing-once', 'unique-ids', { foundBy: 'long-outage' }),
  styled('compactor', 'ok-plain', 'set', { docker: true }),
  styled('compactor', 'bad-remove-first', 'set', { foundBy: 'actions' }),
  styled('swept-compactor', 'ok-plain', 'set', { scenario: 'sweep' }),
  styled('swept-compactor', 'bad-leftover', 'set', { scenario: 'sweep', docker: true, foundBy: 'sweep' }),
  styled('full-compactor', 'ok-plain', 'set', { docker: true }),
  styled('full-compactor', 'bad-rename-anyway', 'set', { foundBy: 'actions' }),
  styled('files', 'ok-plain', 'set'),
  styled('files', 'bad-no-sync', 'set', { foundBy: 'mixed' }),
  styled('journal', 'ok-plain', 'set'),
  styled('journal', 'bad-unreadable', 'set', { foundBy: 'mixed' }),
  styled('journal', 'bad-skipped', 'set', { foundBy: 'mixed' }),
  styled('journal', 'bad-flush-at-exit', 'set', { foundBy: 'mixed' }),
  styled('durable-journal', 'ok-synced', 'set', { docker: true }),
  styled('durable-journal', 'bad-idle-sync', 'set', { docker: true, foundBy: 'mixed' }),
  styled('leader-only', 'ok-hint', 'register'),
  styled('leader-only', 'ok-no-hint', 'set'),
  styled('leader-only', 'bad-deposed', 'register', { foundBy: 'hard-cases' }),
  styled('leader-only', 'bad-zombie', 'register', { foundBy: 'overlap' }),
  styled('operated', 'ok-plain', 'set', { swarmSize: 20 }),
  styled('operated', 'bad-transfer', 'set', { swarmSize: 20, foundBy: 'random' }),
  styled('operated', 'bad-members', 'set', { foundBy: 'random' }),
  styled('snapshots', 'ok-plain', 'set', { swarmSize: 20 }),
  styled('snapshots', 'bad-stale-tail', 'set', { swarmSize: 20, foundBy: 'hard-cases' }),
  styled('snapshots', 'bad-resume', 'set', { swarmSize: 20, foundBy: 'random' }),
  styled('two-ports', 'ok-plain', 'register', { docker: true }),
  styled('two-ports', 'bad-ping', 'register', { docker: true }),
  styled('parted-roles', 'ok-plain', 'unique-ids', { docker: true }),
  styled('parted-roles', 'bad-first-member', 'unique-ids', { docker: true, kinds: ['no-progress'] }),
  styled('disconnected', 'ok-plain', 'set', { docker: true }),
  styled('disconnected', 'bad-resend', 'set', { docker: true, kinds: ['duplicated'] }),
  { is: 'correct', system: pathOf('import-method') },
  { is: 'correct', system: pathOf('shared-prototype') },
  { is: 'correct', system: pathOf('memory'), workload: 'bank' },
  { is: 'broken', system: pathOf('forgetful'), workload: 'register', foundBy: 'mixed' },

  ...npmBugs.bugs.flatMap(({ name, workload, control, correct = control }) => {
    const shared = {
      system: npmBugs.moduleOf(name),
      workload,
      swarmSize: npmBugs.swarmSize,
      packages: npmBugs.packages,
    };
    return [
      { is: 'broken', option: 'lib=old', ...shared },
      { is: 'correct', option: `lib=${correct}`, ...shared },
    ];
  }),
  ...['expiry=5', 'expiry=900'].map((option) => ({
    is: 'correct',
    system: npmBugs.moduleOf('pg-boss'),
    option,
    packages: npmBugs.packages,
  })),

  maelstrom('correct', 'ok-gossip'),
  maelstrom('broken', 'bad-send-once'),
];

export default { cases: systems.flatMap(casesOf) };

function casesOf(entry) {
  const { is, kinds, accepts, packages, prepare, foundBy, docker, kubernetes, swarmSize = 10 } = entry;
  const options = ['system', 'option', 'workload', 'bug', 'scenario'].filter((key) => entry[key] !== undefined);
  const command = `raft-chaos run ${options.map((key) => `--${key} ${entry[key]}`).join(' ')}`;

  const backendArgs = {};
  if (docker !== 'only') {
    backendArgs.sim = `--backend sim --seeds ${swarmSize} --shrink 0`;
  }
  if (docker) {
    backendArgs.docker = '--backend docker';
  }
  if (kubernetes) {
    backendArgs.kubernetes = `--nemesis ${kubernetes}`;
  }

  const shared = { is, kinds, accepts, packages, prepare, seeds: [1] };
  return Object.entries(backendArgs).map(([backend, args]) => {
    const name = `${nameOf(entry)}/${backend}`;
    const swarm = backend === 'sim' ? { swarmSize, foundBy } : {};
    return { name, ...shared, command: `${command} ${args}`, backend, ...swarm };
  });
}

function nameOf({ system, option, workload, bug, scenario }) {
  const systemName = parse(system.replace('/system.ts', '')).name;
  return [systemName, option?.replace(/^style=/, ''), workload && parse(workload).name, bug, scenario]
    .filter(Boolean)
    .join('/');
}

/**
 * Returns the entry for a style of a system in systems/. Styles whose name starts with `ok-` are
 * correct.
 */
function styled(name, style, workload, more = {}) {
  const is = style.startsWith('ok-') ? 'correct' : 'broken';
  return { is, system: pathOf(name), option: `style=${style}`, workload, ...more };
}

function maelstrom(is, program) {
  const option = `program=test/verdicts/accuracy/maelstrom/${program}.mjs`;
  return { is, system: 'systems/maelstrom.ts', option, workload: 'broadcast', docker: 'only' };
}

function pathOf(name) {
  return `test/verdicts/accuracy/systems/${name}.mjs`;
}
