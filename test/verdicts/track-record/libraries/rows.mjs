// Ten public bugs of three Raft libraries. We knew those of hashicorp/raft, and the others were
// chosen without knowledge of the scenarios.
//
//   system      the folder in examples/rafts
//   signature   what tells this bug from the others, in words
//   find        the same as a function of an invalid run (signatures.mjs)
//   miss        for the `first`, `scripted` and `final` nightly run, why it missed the bug
import * as signatures from './signatures.mjs';

/** The `broken` version has all bugs of its library, and the `control` has none of them. */
export const libraries = {
  'hashicorp-raft': { broken: '1.7.3', control: 'patched' },
  openraft: { broken: '0.9.7', control: '0.9.26', newest: '0.10.2' },
  sofajraft: { broken: '1.3.7', control: '1.4.1', newest: '1.4.1', newestBug: 'see docs/found/sofajraft.md' },
};

export const rows = [
  {
    system: 'hashicorp-raft',
    report: 'https://github.com/hashicorp/raft/issues/695',
    title: "A heartbeat races with the leader's loop, and logs diverge",
    signature:
      'safety is violated, and two nodes replicate in one term, or store different entries of one index and term',
    find: signatures.twoWritersInTerm,
    miss: {
      first:
        'Not reached. The traces show no violation. It probably takes a pause of one thread, and ours stopped whole processes.',
    },
  },
  {
    system: 'hashicorp-raft',
    report: 'https://github.com/hashicorp/raft/issues/696',
    title: 'An interrupted leadership transfer never ends',
    signature: 'after all faults, a leader keeps refusing with `leadership transfer in progress`',
    find: signatures.stuckTransfer,
    miss: {
      first:
        'Not reached. Every transfer ended. It takes repeated transfers to a follower that is cut off, and then the leader must be deposed and re-elected.',
    },
  },
  {
    system: 'hashicorp-raft',
    report: 'https://github.com/hashicorp/raft/issues/697',
    title: 'A follower with stale entries installs snapshots for ever',
    signature: 'a follower stays behind, and keeps rejecting the entries after a snapshot that ends inside its log',
    find: signatures.endlessSnapshots,
    miss: {
      first: 'Not reached. Deposed leaders installed snapshots, but none that ended inside their stale entries.',
    },
  },
  {
    system: 'openraft',
    report: 'https://github.com/databendlabs/openraft/issues/1802',
    title: 'A leader commits an entry that no quorum has',
    signature: 'more than three nodes, which agree on the members, lose or replace a committed entry',
    find: signatures.committedWithoutQuorum,
    miss: {
      first: 'Not reached. No run had more than three nodes.',
      scripted:
        'Not reached. By our reading, this version needs more than five voters or a joint configuration, because its leader stores each entry before any follower.',
      final: 'Missed. No run had more than five voters.',
    },
  },
  {
    system: 'openraft',
    report: 'https://github.com/databendlabs/openraft/issues/1808',
    title: 'A snapshot leaves an uncommitted membership in force',
    signature: 'nodes disagree about the members, in a run with a catch-up by snapshot',
    find: signatures.staleMembersAfterSnapshot,
    miss: {
      first: 'Not reached. All three membership changes were committed.',
    },
  },
  {
    system: 'openraft',
    report: 'https://github.com/databendlabs/openraft/commit/fd5c657f2d08844b7917e599badb4d75875a9611',
    title: 'A follower that restarts during a snapshot transfer never catches up',
    signature: 'a follower stays behind, while its leader repeats `snapshot segment id mismatch`',
    find: signatures.repeatedChunk,
    miss: {
      first:
        'Not noticed. In two runs a leader repeated the error, for up to 7 s, but the faults went on and the follower recovered.',
    },
  },
  {
    system: 'openraft',
    report: 'https://github.com/databendlabs/openraft/issues/1828',
    title: 'A follower behind a fully purged log is sent nothing',
    signature:
      'a follower stays behind without that error, after a snapshot, and with no write since another node restarted',
    find: signatures.behindPurgedLog,
    miss: {
      first: 'Not reached. The example kept 20 entries behind each snapshot, and clients kept writing.',
    },
  },
  {
    system: 'sofajraft',
    report: 'https://github.com/sofastack/sofa-jraft/pull/1188',
    title: 'A truncated membership entry returns after a restart',
    signature: 'a restarted node disagrees about the members, or logs `Did you forget to call truncateSuffix`',
    find: signatures.staleMembersAfterRestart,
    miss: {
      first:
        'Not reached. Every node started with the right members. A leader must be deposed during a membership change, and restart soon after its log is repaired.',
    },
  },
  {
    system: 'sofajraft',
    report: 'https://github.com/sofastack/sofa-jraft/issues/605',
    title: 'A retried snapshot request blocks the follower',
    signature: 'a follower stays behind, and has logged `interrupted by retry installling request`',
    find: signatures.retriedSnapshot,
    miss: {
      first:
        'Not reached. None of 77 snapshot requests came during a download. The transfers were short, and no connection was reset in one.',
      scripted:
        'Not reached. The only attempt at a reset came 2 s before the transfer, and hit nothing. Such an attempt is now repeated, and the same run then found the bug. We did not repeat the nightly run.',
    },
  },
  {
    system: 'sofajraft',
    report: 'https://github.com/sofastack/sofa-jraft/issues/1049',
    title: 'The only voter serves a stale read after a restart',
    signature: 'a stale read follows a crash of the only voter, and no write is lost',
    find: signatures.staleReadOfOnlyVoter,
    miss: {
      first:
        'Not reached. The only voter restarted 26 times, but always committed an entry before the server opened its port.',
      scripted:
        'Not reached. It takes a slow disk during the restart of the only voter, which no scenario has. `run --nodes 1 --nemesis kill:target=all:every=write:for=10ms,disk:target=all:fault=slow:delay=500ms:at=1:for=88 --time-limit 90 --rate 300` finds it, and is valid on 1.4.1.',
      final: 'Not reached. The night had no time for the scenario with one node, and the example claims no slow disk.',
    },
  },
];
