// Plants classic mistakes in copies of examples/rafts/textbook.

import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { edit, root } from '../planted.mjs';

const example = join(root, 'examples/rafts/textbook');

/** Each mistake replaces a string that occurs once in its file. */
export const mistakes = [
  {
    name: 'vote-ignores-index',
    summary: 'a node votes for a shorter log with the same last term',
    file: 'raft.js',
    from: ' && request.lastIndex >= lastIndex',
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
    from: 'this.#storage.termAt(index) === this.#term && ',
    to: '',
  },
  {
    name: 'commits-beyond-match',
    summary: "a follower commits entries that it has not compared with the leader's",
    file: 'raft.js',
    from: 'Math.min(leaderCommit, index)',
    to: 'Math.min(leaderCommit, storage.lastIndex)',
  },
  {
    name: 'truncates-always',
    summary: 'a follower truncates its uncommitted entries even without a conflict',
    file: 'raft.js',
    from: 'entries.findIndex((entry, offset) => storage.termAt(prevIndex + 1 + offset) !== entry.term)',
    to: 'entries.length > 0 && index >= this.#commitIndex ? 0 : -1',
  },
  {
    name: 'counts-stale-responses',
    summary: 'a leader counts acknowledgements from an earlier term',
    file: 'raft.js',
    from: ' || acceptance.term !== this.#term',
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
    from: 'fsyncSync(this.#file);\n    }',
    to: '}',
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
  for (const { name, file, from, to } of variants) {
    edit(join(folder, name, file), { from, to });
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
