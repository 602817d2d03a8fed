// The ten public bugs of the first blind test, chosen without knowledge of the search.
// Each was verified by reading the source of its version and its fix. None was reproduced first.
//
//   module      the value of `--system`
//   version     the value of `--option version=`
//   fixedIn     the first fixed release
//   control     the first fixed release that the module can install, for the same option
//   needs       what brings the bug about
//   signature   what tells this bug from the others, in words
//   find        the same as a function of an invalid run (signatures.mjs)
//   caveat      what to consider before counting a find or a miss
//   miss        why the first nightly run missed the bug, or why its match does not count
import * as signatures from './signatures.mjs';

const etcd34 = { system: 'etcd', module: 'systems/etcd.ts', version: '3.4.3' };
const etcd35 = { ...etcd34, version: '3.5.1' };
const nats = { system: 'nats', module: 'systems/nats.ts', version: '2.11.4' };
// Its controls still have the bugs of docs/found/pysyncobj.md, and those of later rows. If one of
// them interferes, take the example's `patched` version, which has all fixes.
const pysyncobj = { system: 'pysyncobj', module: 'test/verdicts/track-record/unseen/pysyncobj.mjs', version: '0.3.10' };

export const rows = [
  {
    ...etcd34,
    report: 'https://github.com/etcd-io/etcd/pull/11613',
    title: 'Defragmentation reuses the file of an interrupted one',
    fixedIn: '3.4.4',
    control: '3.4.7',
    needs: 'A crash before `db.tmp` is renamed. Then deletes, a compaction, another defragmentation and a restart.',
    signature:
      'a node starts with a `db.tmp`, and either fails in its next defragmentation, or finishes it, restarts, and has other keys at the same revision',
    find: signatures.reusedDefragmentFile,
    miss: 'Not reached. No node started with a `db.tmp`. The night had no time for the scenario `actions`.',
  },
  {
    ...etcd34,
    report: 'https://github.com/etcd-io/etcd/pull/11888',
    title: 'A follower saves its commit index before the snapshot, and cannot restart',
    fixedIn: '3.4.8',
    control: '3.4.9',
    needs: 'A crash of a follower between saving the hard state and the snapshot that it has received.',
    signature: 'a node crashes after receiving a snapshot, and its next start panics with `state.commit` out of range',
    find: signatures.commitBeforeSnapshot,
    miss: 'Not reached. All 32 installations of a snapshot completed.',
  },
  {
    ...etcd34,
    report: 'https://github.com/etcd-io/etcd/pull/11817',
    title: 'A snapshot that arrives during a compaction deadlocks the follower',
    fixedIn: '3.4.8',
    control: '3.4.9',
    needs: 'A follower that needs a snapshot while it compacts, as when it resumes a compaction after a crash.',
    signature: 'a node stalls, and logs for at least 5 s after `restoring mvcc store` without finishing that',
    find: signatures.deadlockedRestore,
    miss: 'Not reached. Only four starts resumed a compaction, and every restore finished.',
  },
  {
    ...etcd35,
    report: 'https://github.com/etcd-io/etcd/issues/13494',
    title: 'A node that finishes installing a snapshot at its start reads the closed database',
    fixedIn: '3.5.2',
    control: '3.5.2',
    needs: "A crash of a follower after it has saved Raft's snapshot, and before it has replaced its database.",
    signature: 'a node recovers its backend from a snapshot, and panics in `ReadConsistentIndex` under `NewServer`',
    find: signatures.closedBackend,
    miss: 'Not reached. All 16 installations of a snapshot completed.',
  },
  {
    ...nats,
    report: 'https://github.com/nats-io/nats-server/pull/6943',
    title: 'A follower accepts an incomplete catch-up from an old leader',
    fixedIn: '2.11.5',
    control: '2.11.5',
    needs: 'A catch-up by snapshot, whose request reaches a deposed leader that has not yet stepped down.',
    signature:
      'a server ends a catch-up short of the requested sequence, and then another logs `last sequence mismatch`',
    find: signatures.shortCatchUp,
    miss: 'Not reached. All 14 catch-ups by snapshot completed. It probably takes five nodes.',
    caveat: 'The follower resets its log, and may recover before a client notices.',
  },
  {
    ...nats,
    report: 'https://github.com/nats-io/nats-server/pull/7040',
    title: 'A follower that restarts during a catch-up becomes the leader without the messages',
    fixedIn: '2.11.7',
    control: '2.11.7',
    needs: 'A catch-up by snapshot, during which the leader goes down and the follower restarts.',
    signature: 'a server aborts or skips a catch-up, and leads the stream before any catch-up is complete',
    find: signatures.leaderWithoutCatchUp,
    miss: 'Not reached. None of those 14 was interrupted.',
  },
  {
    ...nats,
    report: 'https://github.com/nats-io/nats-server/pull/7095',
    title: 'A follower deletes its whole log instead of truncating it to its snapshot',
    fixedIn: '2.11.7',
    control: '2.11.7',
    needs: 'A follower with a snapshot that it has not applied, and a late or repeated entry right behind it.',
    signature:
      "a server logs `Resetting WAL state` for the stream within 10 s of a catch-up by snapshot, with no error of its log's store",
    find: signatures.resetBehindSnapshot,
    miss: 'Not reached. No server reset its log.',
    caveat: 'Commit d2ae0116, in 2.11.9, fixes another cause of that line. So the control must not log it.',
  },
  {
    ...pysyncobj,
    report: 'https://github.com/bakwc/PySyncObj/pull/161',
    title: "A connection that breaks as it opens kills the library's thread",
    fixedIn: '0.3.11',
    control: '0.3.11',
    needs: 'A reset between the check of a new connection and its first message.',
    signature: 'a node stalls, and has logged that the socket in `__processSend` is None',
    find: signatures.sendWithoutSocket,
    miss: 'Not reached. No log has the error. The example claims no `network` faults, so only kills reset connections.',
  },
  {
    ...pysyncobj,
    report: 'https://github.com/bakwc/PySyncObj/issues/189',
    title: "A late response to a forwarded command kills the library's thread",
    fixedIn: '0.3.15',
    control: '0.3.15',
    needs: 'A follower that has applied an index before the leader names it, as after a reconnection.',
    signature: 'a node stalls, and has failed the assertion `idx > self.__raftLastApplied`',
    find: signatures.lateResponse,
    miss: 'Not counted, although the assertion failed in seven runs. In each, a restarted majority had just reused a term, so #201 is the likely cause.',
    caveat: 'The lost entries of #201 can also lead to this assertion.',
  },
  {
    ...pysyncobj,
    report: 'https://github.com/bakwc/PySyncObj/issues/201',
    title: 'A restart forgets the term and the vote',
    fixedIn: '0.3.16',
    control: '0.3.16',
    needs: 'A restart of a majority. To lose writes, a node that has missed the new entries must then be elected.',
    signature:
      "a restarted node's term goes back, and a rule about terms is violated; or a leader reuses a term, and later operations violate safety",
    find: signatures.forgottenTerm,
  },
];
