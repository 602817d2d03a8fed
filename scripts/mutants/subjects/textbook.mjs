// Plants classic mistakes, and some from public reports, in copies of examples/rafts/textbook.

import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { edit, root } from '../planted.mjs';

const example = join(root, 'examples/rafts/textbook');

/**
 * Each mistake replaces a string that occurs once in its file. `also` lists further replacements,
 * which may name another `file`. `like` is a public report of such a mistake.
 */
export const mistakes = [
  {
    name: 'vote-ignores-index',
    summary: 'a node votes for a shorter log with the same last term',
    file: 'raft.js',
    from: ' && request.index >= lastIndex',
    to: '',
  },
  {
    name: 'votes-twice',
    summary: 'a node votes for several candidates in one term',
    file: 'raft.js',
    from: ' && canVote',
    to: '',
  },
  {
    name: 'vote-not-persisted',
    summary: 'a node forgets its vote when it restarts',
    file: 'storage.js',
    from: '// New records must not follow a torn one.',
    to: 'this.votedFor = null;',
  },
  {
    name: 'commits-old-terms',
    summary: 'a leader commits an entry of an earlier term by counting its replicas',
    file: 'raft.js',
    from: 'this.#storage.termAt(index) === this.#term',
    to: 'true',
  },
  {
    name: 'commits-beyond-match',
    summary: "a follower commits entries that it has not compared with the leader's",
    file: 'raft.js',
    from: 'Math.min(commit, storedIndex)',
    to: 'Math.min(commit, storage.durableIndex)',
  },
  {
    name: 'truncates-always',
    summary: 'a follower truncates its uncommitted entries even without a conflict',
    file: 'raft.js',
    from: 'entries.findIndex((entry, offset) => storage.termAt(prev.index + 1 + offset) !== entry.term)',
    to: 'entries.length > 0 && index >= this.#commitIndex ? 0 : -1',
  },
  {
    name: 'counts-stale-responses',
    summary: 'a leader counts acknowledgements from an earlier term',
    file: 'raft.js',
    from: ' || response.term !== this.#term || response.requestTerm !== this.#term',
    to: '',
  },
  {
    name: 'reads-without-round',
    summary: 'a leader serves reads without confirming that it still leads',
    file: 'raft.js',
    from: ' && this.#isConfirmed(this.#pendingReads[0])',
    to: '',
  },
  {
    name: 'no-fsync',
    summary: 'a node does not sync what it appends to its write-ahead log',
    file: 'storage.js',
    from: 'fsync(sync.file, ',
    to: 'setImmediate(',
    also: [{ from: 'fsyncSync(this.#file);\n  }', to: '}' }],
  },
  {
    name: 'long-log-refuses-snapshot',
    summary: 'a follower refuses a snapshot that ends before its own conflicting log',
    like: 'RedisLabs/raft#49',
    file: 'raft.js',
    from: '// A former leader may have committed entries that it is still syncing.',
    to: "if (index < this.#storage.lastIndex) return respond('chunk-stored', { index, offset: 0 });",
  },
  {
    name: 'build-overwrites-install',
    summary: "a node's own older snapshot replaces one that it installed meanwhile",
    like: 'prisma-risk/tsoracle#426',
    file: 'storage.js',
    from: 'snapshot.index > this.snapshot.index',
    to: 'true',
  },
  {
    name: 'snapshot-behind-two-configs',
    summary: 'a snapshot looks for its members only in the last two configurations',
    like: 'eBay/NuRaft#241',
    file: 'raft.js',
    from: 'this.#isBuildingSnapshot = true;',
    to: `if (storage.configAt(this.#config.index - 1).index > index) throw new Error('no configuration for the snapshot');
      this.#isBuildingSnapshot = true;`,
  },
  {
    name: 'empty-log-votes-for-anyone',
    summary: 'a voter with a fully compacted log takes its last term for 0',
    like: 'eBay/NuRaft#668',
    file: 'raft.js',
    from: 'const { lastIndex, lastTerm } = this.#storage;',
    to: `const { lastIndex } = this.#storage;
      const lastTerm = this.#storage.entryAt(lastIndex)?.term ?? 0;`,
  },
  {
    name: 'unknown-candidate-refused',
    summary: 'a node with outdated members refuses a candidate that it does not know as a voter',
    like: 'apache/ratis#1246',
    file: 'raft.js',
    from: '!hasLeader',
    to: '!hasLeader && this.#voters.includes(candidate)',
  },
  {
    name: 'install-keeps-own-members',
    summary: "an installed snapshot is stored with the follower's members",
    like: 'async-raft/async-raft#133',
    file: 'raft.js',
    from: 'this.#storage.installSnapshot(snapshot);',
    to: `snapshot.config = this.#storage.configAt(Math.min(snapshot.index, this.#storage.lastIndex));
      this.#storage.installSnapshot(snapshot);`,
  },
  {
    name: 'idle-commit-not-reapplied',
    summary: 'a follower that heard of a commit before its own sync ignores the same commit index later',
    like: 'redpanda-data/redpanda#31642',
    file: 'raft.js',
    from: 'this.#commitTo(Math.min(commit, storedIndex));',
    to: `if (entries.length > 0 || commit !== this.heardCommit) this.#commitTo(Math.min(commit, storedIndex));
      this.heardCommit = commit;`,
  },
  {
    name: 'chunk-response-of-removed-peer',
    summary: 'the leader crashes when a removed peer responds to a chunk, which is narrower than the reported bug',
    like: 'etcd-io/etcd#1914',
    file: 'raft.js',
    from: 'progress === undefined',
    to: "progress === undefined && response.kind !== 'chunk-stored'",
  },
  {
    name: 'stale-config-survives-install',
    summary: 'an uncommitted configuration outlives the snapshot that replaced it, if its index is higher',
    like: 'databendlabs/openraft#1808',
    file: 'raft.js',
    from: '// The configuration in use may have gone with the log.',
    to: 'if (this.#storage.configAt(this.#storage.lastIndex).index < this.#config.index) return;',
  },
  {
    name: 'old-vote-counts',
    summary: 'a vote from an earlier term counts',
    like: 'andreev-io/little-raft#44',
    file: 'raft.js',
    from: "'candidate' && term === this.#term",
    to: "'candidate'",
  },

  // The first twelve unseen mistakes, without the two that equal `empty-log-votes-for-anyone` and
  // `old-vote-counts`.
  {
    name: 'snapshot-replaced-while-sent',
    summary: 'a leader reads chunks from its latest snapshot, even if it began to send another',
    like: 'eBay/NuRaft#212',
    file: 'raft.js',
    from: 'const { index, text, offset } = progress.sending;',
    to: `const { index, offset } = progress.sending;
      const text = JSON.stringify(this.#storage.snapshot);`,
  },
  {
    name: 'start-refuses-log-behind-snapshot',
    summary: 'recovery takes a log that ends before the snapshot for corrupt',
    like: 'canonical/raft#199',
    file: 'storage.js',
    from: 'if (!this.has(this.snapshot)) {',
    to: `if (this.lastIndex < this.snapshot.index) throw new Error('the last entry is behind the snapshot');
      if (!this.has(this.snapshot)) {`,
  },
  {
    name: 'writes-kept-after-step-down',
    summary: 'a deposed leader acknowledges its waiting writes when other entries commit at their indexes',
    like: 'databendlabs/openraft#500',
    file: 'raft.js',
    from: '...this.#pendingWrites.values(), ',
    to: '',
    also: [{ from: 'this.#pendingWrites.clear();', to: '' }],
  },
  {
    name: 'chunk-offset-never-rewinds',
    summary: 'a leader does not return to the start of a snapshot when the follower has lost its chunks',
    like: 'databendlabs/openraft#1113',
    file: 'raft.js',
    from: 'offset !== sending.offset',
    to: 'offset > sending.offset',
  },
  {
    name: 'obsolete-snapshot-unanswered',
    summary: 'a follower does not respond to a snapshot that it has already applied',
    like: 'rabbitmq/ra#508',
    file: 'raft.js',
    from: 'index <= Math.min(this.#commitIndex, this.#storage.durableIndex)',
    to: 'false',
  },
  {
    name: 'built-snapshot-not-synced',
    summary: 'a node compacts its log without syncing the contents of its own snapshot',
    like: 'hashicorp/consul#3362',
    file: 'storage.js',
    from: 'fsync(file, ',
    to: 'setImmediate(',
  },
  {
    name: 'install-keeps-conflicting-log',
    summary: 'a follower keeps a log that reaches an installed snapshot, even if the terms conflict',
    like: 'hashicorp/raft#697',
    file: 'storage.js',
    from: 'this.has(snapshot)',
    to: 'this.lastIndex >= snapshot.index',
  },
  {
    name: 'nonvoting-leader-counts-itself',
    summary: 'a leader that is no longer a voter counts its own log toward a commit',
    like: 'RedisLabs/raft#5',
    file: 'raft.js',
    from: 'this.#voters.map(',
    to: '[...new Set([...this.#voters, this.#self])].map(',
    also: [{ from: 'matchIndexes.length', to: 'this.#voters.length' }],
  },
  {
    name: 'transfer-flag-outlives-leadership',
    summary: 'a leader that is deposed during a transfer to a lagging node refuses all writes once re-elected',
    like: 'hashicorp/raft#696',
    file: 'raft.js',
    from: 'this.#role = role;',
    to: `if (this.#transfer && this.#progress.get(this.#transfer.to)?.matchIndex < this.#storage.lastIndex) this.awaitsTarget = true;
      this.#role = role;`,
    also: [
      {
        from: 'this.#transfer !== null) {\n      return done(',
        to: `this.#transfer !== null || (this.awaitsTarget && Object.keys(command).length > 0)) {
      return done(`,
      },
    ],
  },
  {
    name: 'match-kept-across-terms',
    summary: 'a re-elected leader keeps the match indexes of its earlier term',
    like: 'atomix/copycat#29',
    file: 'raft.js',
    from: 'this.#progress = new Map();\n    this.#trackPeers();',
    to: `const known = this.#progress;
      this.#progress = new Map();
      this.#trackPeers();
      for (const [id, progress] of this.#progress) progress.matchIndex = known?.get(id)?.matchIndex ?? 0;`,
  },

  // The second twelve, without the two that equal `stale-config-survives-install` and
  // `commits-beyond-match`.
  {
    name: 'durable-index-survives-truncation',
    summary: 'a node does not lower its durable index when it overwrites entries',
    like: 'rabbitmq/ra#637',
    file: 'storage.js',
    from: 'this.durableIndex = Math.min(this.durableIndex, from - 1);',
    to: '',
  },
  {
    name: 'heartbeat-acks-unsynced',
    summary: 'a follower acknowledges unsynced entries if a request brings no new ones',
    like: 'yugabyte/yugabyte-db#32875',
    file: 'raft.js',
    from: '{ index: storedIndex }',
    to: '{ index }',
  },
  {
    name: 'snapshot-stores-uncommitted-config',
    summary: 'a snapshot stores the latest configuration, even an uncommitted one',
    like: 'canonical/raft#250',
    file: 'raft.js',
    from: 'config: storage.configAt(index)',
    to: 'config: this.#config',
  },
  {
    name: 'read-before-commit-in-term',
    summary: 'a new leader serves reads before it has committed an entry of its term',
    like: 'etcd-io/etcd#7331',
    file: 'raft.js',
    from: 'if (!this.#hasCommittedInTerm)',
    to: 'if (false)',
  },
  {
    name: 'change-before-commit-in-term',
    summary: 'a new leader changes the members before it has committed in its term',
    like: 'atomix/copycat#23',
    file: 'raft.js',
    from: ' || !this.#hasCommittedInTerm) {',
    to: ') {',
  },
  {
    name: 'no-commit-until-next-write',
    summary: 'a new leader does not commit the entries that it inherits until a client writes',
    like: 'jgroups-extras/jgroups-raft#30',
    file: 'raft.js',
    from: 'this.propose({}, () => {});',
    to: 'this.#replicateToAll();',
  },
  {
    name: 'step-down-rolls-back',
    summary: 'a leader that steps down drops the entries after its commit index',
    like: 'microsoft/CCF#5674',
    file: 'raft.js',
    from: '  #become(role) {',
    to: `  #become(role) {
    if (this.#isLeader && this.#storage.lastIndex > this.#commitIndex) {
      this.#role = role;
      this.#trace('role', { role, term: this.#term });
      this.#trace('truncate', { index: this.#commitIndex });
      this.#storage.saveEntries(this.#commitIndex + 1, []);
      this.#adoptLatestConfig();
    }`,
  },
  {
    name: 'vote-cleared-on-learning-leader',
    summary: 'a follower clears its vote when it learns who leads the term',
    like: 'camunda/camunda#5356',
    file: 'raft.js',
    from: 'this.#leader = leader;',
    to: `if (this.#leader !== leader && this.#storage.votedFor !== null) this.#storage.saveVote(this.#term, null);
      this.#leader = leader;`,
  },
  {
    name: 'config-survives-truncation',
    summary: 'a node keeps using a configuration whose entry was truncated',
    like: 'camunda/camunda#57393',
    file: 'raft.js',
    from: 'index <= this.#config.index || ',
    to: '',
  },
  {
    name: 'learner-ignores-vote-requests',
    summary: 'a node that takes itself for a learner ignores requests for votes and pre-votes',
    like: 'tikv/raft-rs#57',
    file: 'raft.js',
    from: 'switch (message.kind) {',
    to: `const isLearner = this.#config.members.some(({ id, role }) => id === this.#self && role === 'learner');
      if (isLearner && ['request-prevote', 'request-vote'].includes(message.kind)) return;
      switch (message.kind) {`,
  },
  {
    name: 'outdated-prevote-dropped',
    summary: 'a node drops a pre-vote request with an outdated term, so its sender does not learn the higher one',
    like: 'etcd-io/etcd#8501',
    file: 'raft.js',
    from: 'const hasLeader =',
    to: `if (request.term <= this.#term) return;
      const hasLeader =`,
  },
  {
    name: 'delayed-response-confirms-read',
    summary: 'a response to a heartbeat that was sent before a read arrived confirms that read',
    like: 'etcd-io/etcd#20418',
    file: 'raft.js',
    from: 'Math.max(progress.round, response.round)',
    to: 'this.#round',
  },
  {
    name: 'log-rename-not-synced',
    summary: 'a node does not sync the folder after it renames its write-ahead log',
    like: 'baidu/braft#254',
    file: 'storage.js',
    from: "this.#rename('wal.new', 'wal');",
    to: "renameSync(this.#folder + '/wal.new', this.#folder + '/wal');",
  },
];

/**
 * Writes a copy of the example to `folder/none`, and an edited one to `folder/NAME` for each of the
 * `variants`. Returns the path of a system whose option `mistake` selects the copy.
 */
export function plant(folder, variants = mistakes) {
  const names = ['none', ...variants.map(({ name }) => name)];
  for (const name of names) {
    cpSync(example, join(folder, name), { recursive: true });
  }
  for (const variant of variants) {
    for (const { file = variant.file, from, to } of [variant, ...(variant.also ?? [])]) {
      edit(join(folder, variant.name, file), { from, to });
    }
  }

  const system = `import example from './none/system.ts';

export default {
  ...example,
  options: {
    ...example.options,
    mistake: { summary: 'the planted mistake', default: 'none', values: ${JSON.stringify(names)} },
  },
  environment: (node, cluster) => ({ ...example.environment(node, cluster), MISTAKE: cluster.options.mistake }),
};
`;
  cpSync(join(example, 'package.json'), join(folder, 'package.json'));
  writeFileSync(join(folder, 'server.js'), "await import('./' + process.env.MISTAKE + '/server.js');\n");
  writeFileSync(join(folder, 'system.ts'), system);
  return join(folder, 'system.ts');
}
