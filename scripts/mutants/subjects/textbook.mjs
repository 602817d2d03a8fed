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
