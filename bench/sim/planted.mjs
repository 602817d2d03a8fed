// Realistic mistakes in the Raft library, and copies of the compiled program that have them.
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const root = join(import.meta.dirname, '../..');

/** A copy of the compiled program with the mistake, in a folder of its own within `folder`; its `dist`. */
export function plant({ name, also, ...change }, folder) {
  const copy = join(folder, name);
  for (const part of ['dist', 'package.json']) cpSync(join(root, part), join(copy, part), { recursive: true });
  symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'));
  const dist = join(copy, 'dist');
  for (const { file, ...texts } of also === undefined ? [change] : [change, also])
    edit(join(dist, 'raft', `${file}.js`), texts);
  return dist;
}

/** Replaces a text of a file. It must be there once, or in so many `places`. */
export function edit(path, { from, to, places = 1 }) {
  const pieces = readFileSync(path, 'utf8').split(from);
  if (pieces.length !== places + 1) throw new Error(`${path} has its text ${pieces.length - 1} times: ${from}`);
  writeFileSync(path, pieces.join(to));
}

/**
 * A mistake replaces one text. The text must be there once, or in so many `places`. `also` is a second replacement. `like` is a public report
 * of such a mistake.
 */
export const mistakes = [
  {
    name: 'truncates-always',
    what: 'a follower drops what comes after the entries of a message, though nothing conflicts',
    like: 'ktoso/akka-raft#66',
    file: 'protocol/follower',
    from: 'if (known === entries.length)\n        return;',
    to: 'if (known === entries.length) {\n        const end = prevLogIndex + known;\n        if (known > 0 && end < log.last && end >= context.state.commitIndex) context.persistLog(end + 1, []);\n        return;\n    }',
  },
  {
    name: 'half-is-a-quorum',
    what: 'half of an even number of voters counts as a quorum',
    like: 'andrewjstone/rafter#16',
    file: 'protocol/configuration',
    from: '[numbers.length >> 1]',
    to: '[Math.max(0, Math.ceil(numbers.length / 2) - 1)]',
  },
  {
    name: 'one-vote-too-many',
    what: 'a quorum needs one node too many',
    like: 'ben-ng/gaggle#15',
    file: 'protocol/configuration',
    from: '[numbers.length >> 1]',
    to: '[Math.min(numbers.length - 1, (numbers.length >> 1) + 1)]',
  },
  {
    name: 'snapshot-answer-off-by-one',
    what: 'a follower acknowledges a snapshot up to the entry before its last',
    file: 'protocol/snapshots',
    from: 'matchIndex: snapshot.index, round',
    to: 'matchIndex: snapshot.index - 1, round',
    places: 2,
  },
  {
    name: 'follower-reads-early',
    what: 'a follower answers a linearizable read before it has applied enough',
    file: 'protocol/step-context',
    from: 'waitingReads.filter(({ index }) => index <= commitIndex)',
    to: 'waitingReads.filter(() => true)',
  },
  {
    name: 'progress-by-place',
    what: 'a leader keeps its progress by place in the list of members, which shift',
    file: 'protocol/replication',
    from: 'const place = before.findIndex((member) => member.id === id);',
    to: 'const place = after.findIndex((member) => member.id === id);',
  },
  {
    name: 'uncommitted-leak',
    what: 'the size of uncommitted entries is never reduced, until nothing is accepted',
    like: 'etcd-io/etcd#10199',
    file: 'protocol/commitment',
    from: 'uncommittedBytes: role.uncommittedBytes - committed',
    to: 'uncommittedBytes: role.uncommittedBytes',
  },
  {
    name: 'only-last-repeat',
    what: 'only the last message of a session is recognized if it comes again',
    file: 'protocol/applied',
    from: 'session.delivered.find(({ sequence }) => sequence === stamp.sequence)',
    to: 'session.delivered.slice(-1).find(({ sequence }) => sequence === stamp.sequence)',
  },
  {
    name: 'repeat-answered-anew',
    what: 'a repeated message of a session is answered with the current position',
    file: 'protocol/applied',
    from: 'index, before.position)',
    to: 'index, applied.position)',
  },
  {
    name: 'refuses-what-snapshot-covers',
    what: 'an append from before the snapshot is refused instead of acknowledged',
    like: 'scylladb/scylladb#9552',
    file: 'protocol/follower',
    from: 'if (prevLogIndex < state.logStart.index)\n        return true;',
    to: 'if (prevLogIndex < state.logStart.index)\n        return false;',
  },
  {
    name: 'only-beginner-ends-change',
    what: 'only the leader that began a joint configuration can end it',
    like: 'etcd-io/etcd#12136',
    file: 'protocol/membership',
    from: 'if (isJoint(current)) {',
    to: 'if (isJoint(current) && role.change !== null) {',
  },
  {
    name: 'votes-twice',
    what: 'a node votes for whoever asks, several times a term',
    like: 'camunda/camunda#5356',
    file: 'protocol/election',
    from: 'state.votedFor === null || state.votedFor === from',
    to: 'true',
  },
  {
    name: 'longest-log-wins',
    what: 'voters compare the lengths of logs, and not their last terms',
    like: 'sile/noraft#22',
    file: 'protocol/election',
    from: 'request.lastLogTerm > lastLogTerm || (request.lastLogTerm === lastLogTerm && request.lastLogIndex >= lastLogIndex)',
    to: 'request.lastLogIndex >= lastLogIndex && request.lastLogTerm >= 0 * lastLogTerm',
  },
  {
    name: 'commits-old-terms',
    what: 'a leader commits entries of earlier terms by counting (figure 8 of the paper)',
    like: 'logcabin/logcabin#44',
    file: 'protocol/commitment',
    from: 'if (held <= state.commitIndex || termAt(state, held) !== state.term)',
    to: 'if (held <= state.commitIndex || termAt(state, held) < 0)',
  },
  {
    name: 'commits-beyond-match',
    what: 'a follower commits up to where the leader has, though its log may differ there',
    like: 'scylladb/scylladb#9965',
    file: 'protocol/follower',
    from: 'Math.min(append.leaderCommit, matchIndex)',
    to: 'Math.min(append.leaderCommit, context.state.log.last)',
  },
  {
    name: 'accepts-before-durable',
    what: 'a follower acknowledges entries before they are on its disk',
    like: 'tikv/tikv#994',
    file: 'protocol/follower',
    from: "context.sendWhenDurable(to, { kind: 'append-accepted', term, matchIndex, round });",
    to: "context.send(to, { kind: 'append-accepted', term, matchIndex, round });",
  },
  {
    name: 'leader-counts-undurable',
    what: 'a leader counts itself before its entries are on its disk',
    like: 'deventlab/d-engine#329',
    file: 'protocol/commitment',
    from: 'id === state.config.id ? state.durableIndex :',
    to: 'id === state.config.id ? state.log.last :',
  },
  {
    name: 'votes-before-durable',
    what: 'a vote is sent before it is on the disk',
    like: 'tikv/tikv#8381',
    file: 'protocol/election',
    from: "context.sendWhenDurable(from, { kind: 'vote', term: context.state.term, granted });",
    to: "context.send(from, { kind: 'vote', term: context.state.term, granted });",
  },
  {
    name: 'reads-without-round',
    what: 'a leader serves reads without asking whether it still leads',
    like: 'deventlab/d-engine#381',
    file: 'protocol/reads',
    from: 'if (role.leaseUntilMs !== null && context.nowMs < role.leaseUntilMs && commitIndex >= role.termStart)',
    to: 'if (commitIndex >= role.termStart)',
  },
  {
    name: 'snapshot-without-sessions',
    what: 'a snapshot forgets the sessions, so that repeats are delivered again',
    file: 'protocol/snapshots',
    from: 'sessions: applied.sessions,',
    to: 'sessions: [],',
  },
  {
    name: 'snapshot-with-latest-members',
    what: 'a snapshot has the latest members, though they are not committed',
    like: 'canonical/raft#250',
    file: 'protocol/snapshots',
    from: 'present(configurations[0],',
    to: 'present(configurations.at(-1),',
  },
  {
    name: 'new-majority-alone',
    what: 'during a change of members only the new ones decide',
    like: 'async-raft/async-raft#62',
    file: 'protocol/configuration',
    from: 'if (!isJoint(configuration))\n        return byNewVoters;',
    to: 'return byNewVoters;',
  },
  {
    name: 'counts-old-answers',
    what: 'a leader counts answers to an earlier term of its own',
    file: 'protocol/acknowledgement',
    from: "if (state.role.name !== 'leader' || answer.term !== state.term || !isFollowed(state, from))",
    to: "if (state.role.name !== 'leader' || answer.term > state.term || !isFollowed(state, from))",
  },
  {
    name: 'conflict-ignored',
    what: 'a follower keeps its own entries if they conflict, and appends only beyond them',
    like: 'jasonrogena/lightraft#11',
    file: 'protocol/follower',
    from: 'if (log.get(prevLogIndex + known + 1).term !== entries[known]?.term)\n            break;',
    to: '',
  },
  {
    name: 'previous-entry-unchecked',
    what: 'a follower appends without a look at the term of the entry before',
    file: 'protocol/follower',
    from: 'const agrees = termAt(state, prevLogIndex) === prevLogTerm;',
    to: 'const agrees = prevLogTerm >= 0;',
  },
  {
    name: 'refusal-names-last-entry',
    what: 'a follower that refuses names its last entry, and the leader sends the same again unless that goes back',
    like: 'cubefs/cubefs#2428',
    file: 'protocol/follower',
    from: 'reject(context, from, append, lastPossibleMatch(state, prevLogIndex - 1, prevLogTerm, state.commitIndex));',
    to: 'reject(context, from, append, state.log.last, prevLogTerm);',
    also: {
      file: 'protocol/acknowledgement',
      from: 'const next = Math.max(progress.match, agreed) + 1;',
      to: 'if (hintIndex >= prevLogIndex) return;\n    const next = Math.max(progress.match, agreed) + 1;',
    },
  },
  {
    name: 'lost-term-of-snapshot',
    what: 'the log that goes on after a snapshot has a wrong term before it',
    file: 'protocol/snapshots',
    from: 'context.restartLog({ index, term });',
    to: 'context.restartLog({ index, term: term - 1 });',
  },
  {
    name: 'applied-not-restored',
    what: 'a node counts positions on from its own after it was given a snapshot',
    file: 'protocol/snapshots',
    from: 'context.update({ commitIndex: index, applied: { position, sessions } });',
    to: 'context.update({ commitIndex: index, applied: { position: Math.min(position, context.state.applied.position + 1), sessions } });',
  },
  {
    name: 'deposed-leader-refuses-definitely',
    what: 'a deposed leader says that what it had appended certainly did not happen',
    like: 'databendlabs/openraft#2100',
    file: 'protocol/abandon',
    from: "({ origin, requestId, answer: indefinite('leadership-lost') })",
    to: "({ origin, requestId, answer: definite('leadership-lost') })",
  },
  {
    name: 'window-stays-full',
    what: 'neither heartbeats nor silence show that messages were lost, so a window full of them is never emptied',
    like: 'etcd-io/etcd#2544',
    file: 'protocol/replication',
    from: 'sendEntries(context, peer, []);\n        return;',
    to: `const prevLogIndex = Math.max(progressOf(state, peer).match, state.logStart.index);
        const { term, commitIndex } = state;
        const previous = { prevLogIndex, prevLogTerm: termAt(state, prevLogIndex), entries: [] };
        context.send(peer, { kind: 'append-entries', term, ...previous, leaderCommit: commitIndex, round: context.leader.round });
        return;`,
    also: {
      file: 'protocol/replication',
      from: "const isLost = !progress.answeredHeartbeat && progress.mode.name !== 'snapshot';",
      to: 'const isLost = false;',
    },
  },
  {
    name: 'trim-not-awaited',
    what: 'the log is dropped before the application has called `trim`',
    file: 'local-application',
    from: '() => this.#trimmedPosition >= position || null',
    to: '() => position >= 0 || null',
  },
  {
    name: 'lease-kept-in-transfer',
    what: 'a leader keeps its lease after it has told another node to take over',
    file: 'protocol/requests',
    from: 'told: true }, leaseUntilMs: null }',
    to: 'told: true } }',
  },
  {
    name: 'reads-hang-after-snapshot',
    what: 'a waiting read is not woken by a snapshot',
    like: 'ArcadeData/arcadedb#5846',
    file: 'protocol/snapshots',
    from: "context.effect({ type: 'restore', snapshot });\n    serveWaitingReads(context);",
    to: "context.effect({ type: 'restore', snapshot });",
  },
  {
    name: 'stale-log-goes-on',
    what: 'after a crash between snapshot and log, the old log continues',
    like: 'canonical/raft#199',
    file: 'storage/file-storage',
    from: "mark }, entries === 'stale' ? snapshot : null);",
    to: 'mark }, null);',
  },
  {
    name: 'stopped-said-definitely',
    what: 'a node that stops tells waiting callers that their requests had no effect',
    like: 'databendlabs/openraft#2100',
    file: 'driver',
    from: 'endAll(stoppedError(failure, false))',
    to: 'endAll(stoppedError(failure, true))',
  },
  {
    name: 'snapshot-pieces-mixed',
    what: "pieces of two leaders' snapshots are put together",
    like: 'databendlabs/openraft#235',
    file: 'protocol/snapshots',
    from: 'return begun?.from === from && ',
    to: 'return begun !== null && ',
  },
  {
    name: 'apply-error-swallowed',
    what: 'an error of the state machine is ignored',
    file: 'guarded-machine',
    from: 'called(what, () => this.#machine.apply(message));',
    to: 'called(what, () => { try { return this.#machine.apply(message); } catch {} });',
  },
  {
    name: 'refused-prevote-teaches-no-term',
    what: 'a pre-candidate does not adopt the higher term of a node that refuses its prevote',
    like: 'databendlabs/openraft#1796',
    file: 'protocol/election',
    from: 'if (!vote.granted && vote.term > context.state.term)\n        adoptTerm(context, vote.term, from);\n    else if (vote.granted && vote.term === context.state.term + 1)',
    to: 'if (vote.granted && vote.term === context.state.term + 1)',
  },
  {
    name: 'restarted-node-votes-within-lease',
    what: 'a node that has just restarted votes at once, although the lease of the leader may rest on its last answer',
    like: 'tikv/tikv#15035',
    file: 'protocol/step',
    from: 'heardMs: config.leaseMs === null ? null : nowMs,',
    to: 'heardMs: null,',
  },
  {
    name: 'late-sync-covers-truncated-entries',
    what: 'a write that was under way when the log was truncated still marks its old last index as durable when it ends',
    like: 'rabbitmq/ra#637',
    file: 'protocol/step-context',
    from: '            durableIndex: Math.min(durableIndex, kept),\n            unsynced: unsynced.map(({ write, lastIndex }) => ({ write, lastIndex: Math.min(lastIndex, kept) })),',
    to: '            durableIndex: Math.min(durableIndex, kept),',
  },
];
