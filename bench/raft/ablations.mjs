/**
 * The optimizations of the Raft library, each with the text in `dist/raft/` that switches it off. `load` is one of
 * in-memory.mjs, and `metric` the one that gets at least 1.3 times worse. Measured on 24 December 2026: `factor`.
 */
export const ablations = [
  {
    name: 'group commit',
    edits: [['storage/groups.js', 'if (writer.length >= maxGroupBytes)', 'if (true)']],
    load: 'broadcasts',
    metric: 'virtualMs',
    factor: 1.4,
  },
  {
    name: 'reads of one turn share a request',
    edits: [
      [
        'driver/pending-calls.js',
        'this.#nextReads = newGroup();\n        return this.#register(group);',
        `const [first, ...others] = group.waiters;
        this.#nextReads = { requestId: null, waiters: new Set(others) };
        return this.#register({ requestId: null, waiters: new Set([first]) });`,
      ],
      [
        'driver/driver.js',
        'const readId = this.#pendingCalls.takeReads();\n        if (readId !== null)',
        'for (let readId = this.#pendingCalls.takeReads(); readId !== null; readId = this.#pendingCalls.takeReads())',
      ],
    ],
    load: 'reads',
    metric: 'cpuUs',
    factor: 1.7,
  },
  {
    name: 'the leader sends entries while it writes them',
    edits: [
      [
        'protocol/replication.js',
        "context.send(peer, {\n        kind: 'append-entries'",
        "context.sendWhenDurable(peer, {\n        kind: 'append-entries'",
      ],
    ],
    load: 'alone',
    metric: 'virtualMs',
    factor: 1.5,
  },
  {
    name: 'pipelining: several messages in flight per follower',
    edits: [['member.js', 'maxInflightMessages: 16', 'maxInflightMessages: 1']],
    load: 'large',
    metric: 'virtualMs',
    factor: 5.3,
  },
  {
    name: 'snapshot chunks grow',
    edits: [['member.js', '64 * limits.chunkBytes', 'limits.chunkBytes']],
    load: 'snapshot',
    metric: 'virtualMs',
    factor: 2.6,
  },
  {
    name: 'a snapshot continues after a leader change',
    edits: [
      [
        'protocol/snapshots.js',
        "if (role.name !== 'follower' || transfer === null || transfer.from === leader)",
        'if (true)',
      ],
    ],
    load: 'leader-change',
    metric: 'virtualMs',
    factor: 1.5,
  },
  {
    name: 'versions of the log share one array',
    edits: [
      ['protocol/sequence.js', 'isNewest = this.#offset + this.length === this.#shared.length', 'isNewest = false'],
    ],
    load: 'long-log',
    metric: 'cpuUs',
    factor: 12,
  },
];
