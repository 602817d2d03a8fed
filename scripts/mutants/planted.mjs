// Realistic mistakes in the Raft library, and copies of the compiled program that have them.

import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const root = join(import.meta.dirname, '../..');

/**
 * Copies the build to a subfolder of `folder`, plants the mistake there, and returns the copy's
 * `dist`.
 */
export function plant({ name, also, ...change }, folder) {
  const dist = copyBuild(root, join(folder, name));
  for (const { file, ...texts } of also === undefined ? [change] : [change, also]) {
    edit(join(dist, 'raft', `${file}.js`), texts);
  }
  return dist;
}

/** Returns the copy's `dist`. */
export function copyBuild(checkout, copy) {
  for (const part of ['dist', 'package.json']) {
    cpSync(join(checkout, part), join(copy, part), { recursive: true });
  }
  symlinkSync(join(checkout, 'node_modules'), join(copy, 'node_modules'));
  return join(copy, 'dist');
}

/** Replaces a string in a file. It must occur once, or `occurrences` times. */
function edit(path, { from, to, occurrences = 1 }) {
  const parts = readFileSync(path, 'utf8').split(from);
  if (parts.length !== occurrences + 1) {
    throw new Error(`${path} has its text ${parts.length - 1} times: ${from}`);
  }
  writeFileSync(path, parts.join(to));
}

/**
 * A mistake replaces one string, which must occur once, or `occurrences` times. `also` is a second
 * replacement. `like` is a public report of such a mistake.
 */
export const mistakes = [
  {
    name: 'truncates-always',
    what: 'a follower truncates its log after the entries of a message, although nothing conflicts',
    like: 'ktoso/akka-raft#66',
    file: 'protocol/follower',
    from: 'if (matched === entries.length) {',
    to: 'if (matched === entries.length) {\n        const end = prevLogIndex + matched;\n        if (matched > 0 && end < log.last && end >= context.state.commitIndex) context.persistLog(end + 1, []);',
  },
  {
    name: 'learner-campaigns',
    what: 'a node that is not a voter starts elections',
    file: 'protocol/election',
    from: 'if (!isPromotable(context.state)) {',
    to: 'if (false) {',
  },
  {
    name: 'abandoned-request-kept',
    what: 'a follower keeps requests whose callers have given up, which leaks memory',
    file: 'protocol/step',
    from: 'forgetRequests(context, event.requestIds);',
    to: ';',
  },
  {
    name: 'half-is-a-quorum',
    what: 'half of an even number of voters counts as a quorum',
    like: 'andrewjstone/rafter#16',
    file: 'protocol/configuration',
    from: '[values.length >> 1]',
    to: '[Math.max(0, Math.ceil(values.length / 2) - 1)]',
  },
  {
    name: 'one-vote-too-many',
    what: 'a quorum needs one node too many',
    like: 'ben-ng/gaggle#15',
    file: 'protocol/configuration',
    from: '[values.length >> 1]',
    to: '[Math.min(values.length - 1, (values.length >> 1) + 1)]',
  },
  {
    name: 'snapshot-ack-off-by-one',
    what: 'a follower acknowledges a snapshot up to the entry before its last',
    file: 'protocol/snapshots',
    from: 'acceptance(context.state, snapshot.index,',
    to: 'acceptance(context.state, snapshot.index - 1,',
    occurrences: 2,
  },
  {
    name: 'follower-reads-early',
    what: 'a follower serves a linearizable read before it has applied the read index',
    file: 'protocol/step-context',
    from: 'waitingReads.filter(({ index }) => index <= commitIndex)',
    to: 'waitingReads.filter(() => true)',
  },
  {
    name: 'progress-by-list-index',
    what: 'a leader keeps follower progress by list index, which shifts in a membership change',
    file: 'protocol/replication',
    from: 'const index = before.findIndex((member) => member.id === id);',
    to: 'const index = after.findIndex((member) => member.id === id);',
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
    name: 'dedup-only-last',
    what: 'only the last message of a session is deduplicated',
    file: 'protocol/applied',
    from: 'session.delivered.find(({ sequence }) => sequence === stamp.sequence)',
    to: 'session.delivered.slice(-1).find(({ sequence }) => sequence === stamp.sequence)',
  },
  {
    name: 'duplicate-gets-new-position',
    what: 'a duplicate session message gets the current position instead of its original one',
    file: 'protocol/applied',
    from: 'index, duplicate.position)',
    to: 'index, applied.position)',
  },
  {
    name: 'rejects-compacted-append',
    what: 'an append from before the snapshot is rejected instead of acknowledged',
    like: 'scylladb/scylladb#9552',
    file: 'protocol/follower',
    from: 'if (prevLogIndex < state.logStart.index) {\n        return true;',
    to: 'if (prevLogIndex < state.logStart.index) {\n        return false;',
  },
  {
    name: 'new-leader-stays-joint',
    what: 'only the leader that entered a joint configuration can leave it',
    like: 'etcd-io/etcd#12136',
    file: 'protocol/membership',
    from: 'if (isJoint(current)) {',
    to: 'if (isJoint(current) && role.change !== null) {',
  },
  {
    name: 'votes-twice',
    what: 'a node grants several votes in one term',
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
    name: 'vote-ignores-index',
    what: 'a voter ignores the length of the log if the last terms are equal',
    file: 'protocol/election',
    from: ' && request.lastLogIndex >= lastLogIndex',
    to: '',
  },
  {
    name: 'acknowledges-log-end',
    what: 'a follower reports the end of its log as matching',
    file: 'protocol/follower',
    from: 'accept(context, from, append, matchIndex);',
    to: 'accept(context, from, append, context.state.log.last);',
  },
  {
    name: 'commits-old-terms',
    what: 'a leader commits entries of earlier terms by counting (figure 8 of the paper)',
    like: 'logcabin/logcabin#44',
    file: 'protocol/commitment',
    from: 'if (quorumIndex <= state.commitIndex || termAt(state, quorumIndex) !== state.term)',
    to: 'if (quorumIndex <= state.commitIndex || termAt(state, quorumIndex) < 0)',
  },
  {
    name: 'commits-beyond-match',
    what: 'a follower adopts the commit index of the leader beyond the entries known to match',
    like: 'scylladb/scylladb#9965',
    file: 'protocol/follower',
    from: 'Math.min(append.leaderCommit, matchIndex)',
    to: 'Math.min(append.leaderCommit, context.state.log.last)',
  },
  {
    name: 'accepts-before-durable',
    what: 'a follower acknowledges entries before they are durable',
    like: 'tikv/tikv#994',
    file: 'protocol/follower',
    from: 'context.sendWhenDurable(to, acceptance(context.state, matchIndex, round));',
    to: 'context.send(to, acceptance(context.state, matchIndex, round));',
  },
  {
    name: 'leader-counts-undurable',
    what: 'a leader counts itself before its entries are durable',
    like: 'deventlab/d-engine#329',
    file: 'protocol/commitment',
    from: 'id === state.config.id ? state.durableIndex :',
    to: 'id === state.config.id ? state.log.last :',
  },
  {
    name: 'votes-before-durable',
    what: 'a vote is sent before it is durable',
    like: 'tikv/tikv#8381',
    file: 'protocol/election',
    from: "context.sendWhenDurable(from, { kind: 'vote', term: context.state.term, granted });",
    to: "context.send(from, { kind: 'vote', term: context.state.term, granted });",
  },
  {
    name: 'reads-without-round',
    what: 'a leader serves reads without confirming its leadership',
    like: 'deventlab/d-engine#381',
    file: 'protocol/reads',
    from: 'if (role.leaseUntilMs !== null && context.nowMs < role.leaseUntilMs && commitIndex >= role.termStart)',
    to: 'if (commitIndex >= role.termStart)',
  },
  {
    name: 'snapshot-without-sessions',
    what: 'a snapshot omits the sessions, so duplicates are delivered',
    file: 'protocol/snapshots',
    from: 'sessions: applied.sessions,',
    to: 'sessions: [],',
  },
  {
    name: 'snapshot-with-latest-members',
    what: 'a snapshot stores the latest configuration, although it is not committed',
    like: 'canonical/raft#250',
    file: 'protocol/snapshots',
    from: 'present(configurations[0],',
    to: 'present(configurations.at(-1),',
  },
  {
    name: 'new-majority-alone',
    what: 'during joint consensus, only the new voters count',
    like: 'async-raft/async-raft#62',
    file: 'protocol/configuration',
    from: 'if (!isJoint(configuration))',
    to: 'if (true)',
  },
  {
    name: 'counts-stale-responses',
    what: 'a leader counts responses from an earlier term',
    file: 'protocol/acknowledgement',
    from: "if (state.role.name !== 'leader' || response.term !== state.term || !isTrackedPeer(state, from))",
    to: "if (state.role.name !== 'leader' || response.term > state.term || !isTrackedPeer(state, from))",
  },
  {
    name: 'conflict-ignored',
    what: 'a follower keeps its own entries if they conflict, and appends only beyond them',
    like: 'jasonrogena/lightraft#11',
    file: 'protocol/follower',
    from: 'if (log.get(prevLogIndex + matched + 1).term !== entries[matched]?.term)',
    to: 'if (false)',
  },
  {
    name: 'previous-entry-unchecked',
    what: 'a follower appends without checking prevLogTerm',
    file: 'protocol/follower',
    from: 'const matches = termAt(state, prevLogIndex) === prevLogTerm;',
    to: 'const matches = prevLogTerm >= 0;',
  },
  {
    name: 'rejection-hints-last-entry',
    what: 'a rejection hints at the last entry of the follower, and the leader resends the same entries unless the hint is lower',
    like: 'cubefs/cubefs#2428',
    file: 'protocol/follower',
    from: 'reject(context, from, append, lastPossibleMatch(state, prevLogIndex - 1, prevLogTerm, state.commitIndex));',
    to: 'reject(context, from, append, state.log.last, prevLogTerm);',
    also: {
      file: 'protocol/acknowledgement',
      from: 'const next = Math.max(progress.match, possibleMatch) + 1;',
      to: 'if (hintIndex >= prevLogIndex) return;\n    const next = Math.max(progress.match, possibleMatch) + 1;',
    },
  },
  {
    name: 'lost-term-of-snapshot',
    what: 'the log restarts after a snapshot with the wrong term',
    file: 'protocol/snapshots',
    from: 'context.restartLog({ index, term });',
    to: 'context.restartLog({ index, term: term - 1 });',
  },
  {
    name: 'applied-not-restored',
    what: 'a node does not restore its applied position from an installed snapshot',
    file: 'protocol/snapshots',
    from: 'context.update({ commitIndex: index, applied: { position, sessions } });',
    to: 'context.update({ commitIndex: index, applied: { position: Math.min(position, context.state.applied.position + 1), sessions } });',
  },
  {
    name: 'definite-error-on-step-down',
    what: 'a deposed leader reports a definite failure for entries that it has appended',
    like: 'databendlabs/openraft#2100',
    file: 'protocol/step-down',
    from: "({ origin, requestId, reply: indefiniteFailure('leadership-lost') })",
    to: "({ origin, requestId, reply: definiteFailure('leadership-lost') })",
  },
  {
    name: 'window-stays-full',
    what: 'heartbeats do not detect lost messages, so a full in-flight window never drains',
    like: 'etcd-io/etcd#2544',
    file: 'protocol/replication',
    from: 'sendEntries(context, peer, []);\n        return;',
    to: `const prevLogIndex = Math.max(progressOf(state, peer).match, state.logStart.index);
        const { term, commitIndex } = state;
        const previous = { prevLogIndex, prevLogTerm: termAt(state, prevLogIndex), entries: [] };
        context.send(peer, { kind: 'append-entries', term, ...previous, leaderCommit: commitIndex, round: context.leader.round });
        return;`,
  },
  {
    name: 'trim-not-awaited',
    what: 'the log is compacted before the application has called `trim`',
    file: 'local-application',
    from: '() => this.#trimmedPosition >= position || null',
    to: '() => position >= 0 || null',
  },
  {
    name: 'lease-kept-in-transfer',
    what: 'a leader keeps its lease after it has sent TimeoutNow',
    file: 'protocol/requests',
    from: 'timeoutNowSent: true }, leaseUntilMs: null }',
    to: 'timeoutNowSent: true } }',
  },
  {
    name: 'reads-hang-after-snapshot',
    what: 'a waiting read is not woken by a snapshot',
    like: 'ArcadeData/arcadedb#5846',
    file: 'protocol/snapshots',
    from: "context.emit({ type: 'restore', snapshot });\n    serveWaitingReads(context);",
    to: "context.emit({ type: 'restore', snapshot });",
  },
  {
    name: 'stale-log-kept',
    what: 'after a crash between snapshot and log, the old log continues',
    like: 'canonical/raft#199',
    file: 'storage/file-storage',
    from: "mark }, entries === 'stale' ? snapshot : null);",
    to: 'mark }, null);',
  },
  {
    name: 'definite-error-on-stop',
    what: 'a stopping node reports a definite failure for pending requests',
    like: 'databendlabs/openraft#2100',
    file: 'driver/driver',
    from: 'failAll(stoppedError(failure, false))',
    to: 'failAll(stoppedError(failure, true))',
  },
  {
    name: 'snapshot-chunks-mixed',
    what: "chunks of two leaders' snapshots are mixed",
    like: 'databendlabs/openraft#235',
    file: 'protocol/snapshots',
    from: 'return transfer?.from === from && ',
    to: 'return transfer !== null && ',
  },
  {
    name: 'apply-error-swallowed',
    what: 'an exception from the state machine is ignored',
    file: 'driver/guarded-state-machine',
    from: 'guardSync(action, () => this.#machine.apply(message));',
    to: 'guardSync(action, () => { try { return this.#machine.apply(message); } catch {} });',
  },
  {
    name: 'prevote-rejection-term-ignored',
    what: 'a pre-candidate does not adopt the higher term of a node that rejects its pre-vote',
    like: 'databendlabs/openraft#1796',
    file: 'protocol/election',
    from: 'if (!vote.granted && vote.term > context.state.term)',
    to: 'if (false)',
  },
  {
    name: 'restarted-node-votes-within-lease',
    what: 'a node that has just restarted votes at once, although the lease of the leader may depend on its last response',
    like: 'tikv/tikv#15035',
    file: 'protocol/step',
    from: 'lastContactMs: config.leaseMs === null ? null : nowMs,',
    to: 'lastContactMs: null,',
  },
  {
    name: 'late-sync-covers-truncated-entries',
    what: 'a write that was in flight when the log was truncated still marks its old last index as durable when it ends',
    like: 'rabbitmq/ra#637',
    file: 'protocol/step-context',
    from: '            durableIndex: Math.min(durableIndex, lastRetained),\n            unsynced: unsynced.map(({ write, lastIndex }) => ({ write, lastIndex: Math.min(lastIndex, lastRetained) })),',
    to: '            durableIndex: Math.min(durableIndex, lastRetained),',
  },
  {
    name: 'rejection-echoes-earlier-term',
    what: 'a follower rejects a message of an earlier term in its own term and echoes its round, which confirms reads of a re-elected leader',
    file: 'protocol/follower',
    from: '        rejectStaleTerm(context, from);',
    to: '        reject(context, from, append, append.prevLogIndex);',
  },
  {
    name: 'retry-forgets-uncertain-attempt',
    what: 'a retried request fails with the definite error of its last attempt, although an earlier attempt may have taken effect',
    like: 'etcd-io/jetcd#1072',
    file: 'requests/retry',
    from: 'isIndefinite ||= !error.definite;',
    to: 'isIndefinite = !error.definite;',
  },
  {
    name: 'new-leader-reads-before-first-commit',
    what: 'a new leader serves reads at its old commit index before it has committed an entry of its own term',
    like: 'etcd-io/etcd#7331',
    file: 'protocol/reads',
    from: 'const index = Math.max(commitIndex, role.termStart);',
    to: 'const index = commitIndex;',
    also: {
      file: 'protocol/reads',
      from: 'role.reads.length === 0 || commitIndex < role.termStart)',
      to: 'role.reads.length === 0)',
    },
  },
  {
    name: 'snapshot-while-application-lags',
    what: 'a snapshot is taken at the commit index while the application is still restoring or applying, so it lacks messages that it claims to cover',
    like: 'etcd-io/etcd#8091',
    file: 'driver/compactor',
    from: 'this.#application.enqueue(',
    to: '((task) => task())(',
  },
  {
    name: 'snapshot-file-not-synced',
    what: 'a snapshot file gets its final name and replaces the log without having been synced',
    like: 'hashicorp/raft#229',
    file: 'storage/snapshot-writer',
    from: 'await this.#file.sync();',
    to: '',
  },
  {
    name: 'members-survive-truncation',
    what: 'a node keeps using a configuration whose entry was truncated from its log',
    like: 'camunda/camunda#57393',
    file: 'protocol/step-context',
    from: 'this.setConfigurations(remaining);',
    to: ';',
  },
  {
    name: 'failed-log-write-counts-as-durable',
    what: 'an error in writing or syncing the log is ignored, and the entries are reported as durable',
    like: 'deventlab/d-engine#404',
    file: 'storage/segmented-log',
    from: 'this.#fail(outcome.error);',
    to: ';',
  },
  {
    name: 'transfer-never-times-out',
    what: 'a leader never aborts a transfer whose target does not take over, and keeps rejecting writes',
    like: 'databendlabs/openraft#1747',
    file: 'protocol/acknowledgement',
    from: 'abandonTransfer(context, null);',
    to: '',
  },
  {
    name: 'lost-snapshot-chunk-not-resent',
    what: 'a leader waits forever for the acknowledgement of a snapshot chunk that was lost or whose receiver crashed',
    like: 'etcd-io/etcd#10225',
    file: 'protocol/replication',
    from: 'resendLostChunk(context, peer);',
    to: '',
  },
  {
    name: 'silent-connection-kept',
    what: 'an established connection has no idle timeout, so after a partition the peers wait for TCP to retransmit',
    like: 'dgraph-io/dgraph#7906',
    file: 'transport/peer-link',
    from: 'this.#resetIdleTimer(this.#ports.timeouts.idleMs);\n        this.#outage.end();',
    to: 'this.#idleTimer?.cancel();\n        this.#outage.end();',
  },
  {
    name: 'new-member-rejected',
    what: 'a node that missed a membership change rejects the added members, even if one of them is the leader or needs its vote',
    like: 'baidu/braft#209',
    file: 'transport/roster',
    from: '|| isNewer;',
    to: '|| (isNewer && this.#configurationIndex === null);',
  },
  {
    name: 'rightful-leader-rejected',
    what: 'a node with an uncommitted configuration rejects a leader that was added at a lower index in a later term',
    file: 'transport/roster',
    from: 'configurationTerm === this.#configurationTerm',
    to: 'true',
  },
  {
    name: 'change-resolves-early',
    what: 'a node that catches up takes an old configuration in the log for the change that it has asked for',
    file: 'requests/membership',
    from: 'await member.read(remainingMs()).catch(',
    to: `const isShown = () => {
          try {
            const [{ configuration }, next] = state().configurations;
            return next === undefined && sameConfiguration(plan(configuration), configuration);
          } catch { return false; }
        };
        const read = member.read(remainingMs());
        let isReading = !isShown();
        read.catch(() => {}).then(() => { isReading = false; });
        while (isReading) {
          if (isShown()) return;
          await sleep(clock, 0.5);
        }
        await read.catch(`,
  },
  {
    name: 'change-without-precondition',
    what: 'a membership change that was derived from outdated members undoes another',
    like: 'databendlabs/openraft#2008',
    file: 'requests/membership',
    from: '!accepted.some((members) => sameConfiguration(members, current))',
    to: 'false',
  },
  {
    name: 'failed-request-sent-later',
    what: 'a request that has timed out stays in the send queue, and is sent when the link heals',
    like: 'atomix/copycat#177',
    file: 'driver/driver',
    from: 'this.#throttle.isInFlight(requestId)',
    to: 'true',
  },
  {
    name: 'removes-live-majority',
    what: 'a leader changes to voters of which no majority responds',
    like: 'etcd-io/etcd#6156',
    file: 'protocol/membership',
    from: 'progressOf(state, id).round >= round',
    to: 'true',
  },
  {
    name: 'rollback-undetected',
    what: 'a leader takes the rejections of a follower that has gone back in time for late messages',
    file: 'protocol/rollback',
    from: 'rejection.hintIndex >= match ||',
    to: 'true ||',
  },
  {
    name: 'session-acknowledges-open-messages',
    what: 'a session acknowledges all earlier sequence numbers with each message, so messages that are reordered or retried are rejected with an unknown outcome',
    like: 'apache/ratis#942',
    file: 'requests/session',
    from: 'acknowledged: this.#oldestPending() - 1 }',
    to: 'acknowledged: sequence - 1 }',
  },
  {
    name: 'read-during-restore',
    what: 'a read runs although a restore has begun since it was confirmed',
    file: 'local-application',
    from: 'while (!this.#isStateWhole) {',
    to: 'while (false) {',
    // Reading the sessions' results first happens to delay the restore until the read is over.
    also: {
      file: 'local-application',
      from: 'await this.sessionResults.restoreFrom(chunks)',
      to: '(async function* (results) { yield* await results; })(position > this.#stored.position ? this.sessionResults.restoreFrom(chunks).catch(() => []) : await this.sessionResults.restoreFrom(chunks))',
    },
  },
  {
    name: 'payload-views',
    what: "`apply` gets the log's payload, which is a view into a larger buffer on followers",
    file: 'driver/guarded-state-machine',
    from: 'payload: new Uint8Array(payload)',
    to: 'payload: payload',
  },
  {
    name: 'restore-keeps-term',
    what: 'a restored cluster continues from the term of its backup, so fencing tokens go back',
    file: 'recovery',
    from: 'term: recoveryTerm(state.term, clock)',
    to: 'term: state.term',
  },
  {
    name: 'restore-reuses-session-ids',
    what: "a session's ID is its log index, which repeats after a restore",
    file: 'protocol/applied',
    from: 'Math.max(previousId + 1, index, 1000 * (term - 1))',
    to: 'index',
  },
  {
    name: 'session-forgets-attempts',
    what: 'a session message fails definitely, although an earlier call may still deliver it',
    file: 'requests/session',
    from: 'remainingMs, this.#mayBeDelivered)',
    to: 'remainingMs, false)',
  },
  {
    name: 'failover-fails-definitely',
    what: "a client's retry fails definitely, although its attempt on another node may be delivered",
    file: 'raft',
    from: '{ mayBeDelivered: true }',
    to: '{ mayBeDelivered: false }',
  },
  {
    name: 'retry-without-result',
    what: 'sessions keep no results, so a retry gets `result-unknown`',
    file: 'local-application',
    from: 'if (delivery.isInSession) {',
    to: 'if (false) {',
  },
  {
    name: 'snapshot-without-results',
    what: 'a node that restores a snapshot lacks the results of its session messages',
    file: 'session-results',
    from: 'resultsCodec.write(writer, results)',
    to: 'resultsCodec.write(writer, [])',
  },
  {
    name: 'backup-without-read',
    what: 'a backup lacks committed messages that have not reached its node',
    file: 'local-member',
    from: 'await this.read(timeoutMs);\n        return await backUpState',
    to: 'return await backUpState',
  },
  {
    name: 'job-starts-early',
    what: "a leader-only job starts before the earlier leaders' messages are applied",
    file: 'driver/leadership',
    from: 'await this.#waitUntilCaughtUp(catchUp, signal)',
    to: '!signal.aborted',
  },
  {
    name: 'job-not-fenced',
    what: "a deposed job's message is forwarded to the next leader",
    file: 'raft',
    from: 'leaderTerm: term',
    to: 'leaderTerm: undefined',
  },
  {
    name: 'lost-leader-not-announced',
    what: '`onLeaderChange` is not called when a node loses its leader',
    file: 'callbacks',
    from: 'onLeaderChange !== undefined',
    to: 'onLeaderChange !== undefined && change.leader !== null',
  },
  {
    name: 'lost-request-not-retried',
    what: 'a read or session message that was lost on the way to or from the leader is not retried, and waits for its whole timeout',
    like: 'tikv/tikv#6348',
    file: 'requests/retry',
    from: 'let attemptTimeoutMs = isIdempotent ? firstAttemptMs + Math.floor(payloadBytes / slowLinkBytesPerMs) : timeoutMs;',
    to: 'let attemptTimeoutMs = timeoutMs;',
  },
  {
    name: 'transfer-abandons-forwarded',
    what: 'a follower abandons its forwarded requests as soon as a planned transfer starts a new term',
    file: 'protocol/step-down',
    from: 'lastContactMs + config.minElectionTimeoutMs',
    to: '0',
  },
  {
    name: 'removed-leader-names-no-successor',
    what: 'a leader that has removed itself steps down without a transfer, so the others wait for an election timeout',
    file: 'protocol/membership',
    from: 'if (transferee !== undefined &&',
    to: 'if (false &&',
  },
  {
    name: 'torn-tail-kept',
    what: 'recovery does not cut off a torn record, so its remains follow the next records',
    like: 'neo4j/neo4j#8726',
    file: 'storage/log-replay',
    from: 'await file.truncate(end);',
    to: '',
  },
  {
    name: 'recovered-tail-not-synced',
    what: 'recovery treats the last record as durable, although it may be only in the page cache',
    like: 'surrealdb/surrealkv#191',
    file: 'storage/log-replay',
    from: '        if (last !== null) {\n            await file.write(last.start, last.bytes);\n        }\n        await file.sync();\n',
    to: '',
  },
  {
    name: 'segment-name-not-synced',
    what: 'the directory is not synced after a log segment is created, so a power failure can lose the whole segment',
    like: 'ClickHouse/ClickHouse#116316',
    file: 'storage/directory',
    from: 'await this.sync();',
    to: "if (!to.endsWith('.wal')) await this.sync();",
  },
  {
    name: 'replay-skips-early-truncation',
    what: 'replay ignores a truncation that reaches into a deleted segment, so overwritten entries return',
    like: 'etcd-io/etcd#22442',
    file: 'storage/log-replay',
    from: 'const retainedCount = from - 1 - this.start.index;',
    to: 'const retainedCount = from - 1 - this.start.index;\n        if (retainedCount < 0) return;',
  },
  {
    name: 'vote-not-recovered',
    what: 'a restarted node recovers its term, but not its vote',
    like: 'bakwc/PySyncObj#202',
    file: 'storage/file-storage',
    from: 'return { durable: { term, votedFor, snapshot,',
    to: 'return { durable: { term, votedFor: null, snapshot,',
  },
  {
    name: 'counts-stale-votes',
    what: 'a candidate counts a delayed vote from an earlier election',
    like: 'ktoso/akka-raft#46',
    file: 'protocol/election',
    from: 'vote.granted && vote.term === context.state.term)',
    to: 'vote.granted)',
  },
  {
    name: 'leaving-voter-never-campaigns',
    what: 'a node does not campaign once an uncommitted configuration removes it, although only its log can win',
    like: 'databendlabs/openraft#2091',
    file: 'protocol/election',
    from: 'return configurations.some(({ configuration }) => isVoter(configuration, config.id));',
    to: 'return isVoter(latestConfiguration({ configurations }), config.id);',
  },
  {
    name: 'snapshot-members-ignored',
    what: "a follower that installs a snapshot keeps its own configuration instead of the snapshot's",
    like: 'apache/ratis#253',
    file: 'protocol/snapshots',
    from: 'context.setConfigurations([{ index, configuration },',
    to: 'const known = state.configurations[0].configuration;\n    context.setConfigurations([{ index, configuration: known.length > 0 ? known : configuration },',
  },
  {
    name: 'no-apply-backpressure',
    what: 'a leader keeps sending entries to a follower that cannot apply them, whose memory grows',
    like: 'scylladb/scylladb#31402',
    file: 'protocol/replication',
    from: "applyLag?.isFull || mode.name === 'snapshot'",
    to: "mode.name === 'snapshot'",
  },
  {
    name: 'slow-leader-takes-all',
    what: 'a leader keeps accepting messages that it cannot apply',
    file: 'protocol/requests',
    from: 'if (context.state.applyLag?.isFull) {',
    to: 'if (false) {',
  },
  {
    name: 'no-snapshot-while-behind',
    what: 'a node takes no snapshot while messages wait for its state machine, so its log grows',
    file: 'driver/compactor',
    from: '|| this.#isQueued ||',
    to: '|| this.#application.paused ||',
  },
  {
    name: 'lag-ignores-applying',
    what: 'the leader shows no lag for a follower that has stored entries, but not applied them',
    file: 'status',
    from: 'state.log.last - match + unapplied',
    to: 'state.log.last - match',
  },
  {
    name: 'snapshot-loop',
    what: 'the log is not kept for a follower that receives a snapshot, so it needs one after another',
    like: 'hashicorp/consul#9609',
    file: 'storage/file-storage',
    from: 'this.#events?.catchUpIndexes?.() ?? []',
    to: '[]',
  },
  {
    name: 'transfer-to-slow-node',
    what: 'leadership is transferred to a node whose state machine is far behind',
    like: 'apache/ratis#1586',
    file: 'protocol/requests',
    from: 'match >= state.log.last && applyLag === null',
    to: 'match >= state.log.last',
  },
  {
    name: 'stop-picks-slow-node',
    what: 'a stopping leader chooses its successor by the log alone',
    file: 'status',
    from: 'follower.lag < best.lag',
    to: 'follower.match > best.match',
  },
  {
    name: 'segments-never-deleted',
    what: 'log segments stay on disk after a snapshot has covered them',
    file: 'storage/file-storage',
    from: 'this.#log?.dropCovered(retained.index)',
    to: 'this.#log?.dropCovered(0)',
  },
  {
    name: 'followers-not-listed',
    what: "a leader's status lists no followers",
    file: 'status',
    from: 'id === state.config.id || follower === undefined',
    to: 'true',
  },
  {
    name: 'snapshot-offset-never-rewinds',
    what: 'a leader keeps sending from the middle of a snapshot to a follower that has restarted and lost the beginning',
    like: 'logcabin/logcabin#174',
    file: 'protocol/acknowledgement',
    from: 'const hasProgressed = ack.received !== mode.offset;',
    to: 'if (ack.received < mode.offset) return;\n    const hasProgressed = ack.received !== mode.offset;',
  },
  {
    name: 'read-joins-running-round',
    what: 'responses to heartbeats that were sent before a read arrived confirm that read',
    like: 'etcd-io/etcd#20418',
    file: 'protocol/reads',
    from: 'index, round: role.round + 1 };',
    to: 'index, round: role.confirmedRound + 1 };',
  },
];
