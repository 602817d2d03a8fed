// The twelve bugs of the third blind test.
import { blindTest } from '../blind-test.mjs';
import { findStart, hasDiverged, isInconsistent, panicOf, startLine } from '../signatures.mjs';

const versions = [
  { system: 'etcd', version: '3.5.4' },
  { system: 'nats', version: '2.10.22' },
  // Otherwise reads are stale, as documented, and that ends every run at once.
  { system: 'zookeeper', version: '3.9.1', options: ['before=write'] },
];

/** The signature of a bug in a feature that the system's module does not use. */
const outOfReach = () => undefined;

const hasOldDatabase = (log) => log.includes('failed to recover v3 backend from snapshot');

/** Whether a defragmentation and the installation of a snapshot were under way at the same time. */
const hasOverlap = (log) =>
  /"defragmenting"(?:(?!"finished defragmenting directory").)*?"appl(?:ying|ied) snapshot"/s.test(log) ||
  /"applying snapshot"(?:(?!"applied snapshot").)*?"defragmenting"/s.test(log);

/**
 * Finds a server that crashed soon after a sync by DIFF, in a run in which another one then
 * dropped transactions. `isAcknowledged` says whether the leader had ended that sync.
 */
function findCrashInDiff(run, isAcknowledged) {
  const endsInDiff = (log) => {
    const sync = log.slice(log.lastIndexOf('Getting a '));
    const isLast = /^Getting a diff.*received NEWLEADER/s.test(sync) && !/LOOKING|Creating new log file/.test(sync);
    return isLast && sync.includes('received UPTODATE') === isAcknowledged;
  };
  const crashed = run.nodes.find((node) => run.logOf(node).split(startLine).slice(0, -1).some(endsInDiff));
  const truncated = run.nodes.find(
    (node) => node !== crashed && run.logOf(node).includes('Truncating log to get in sync'),
  );
  return (
    isInconsistent(run) && crashed && truncated && `${crashed} crashed in a sync, and ${truncated} truncated its log`
  );
}

const neverTruncated = 'Not reached. A server truncated its log in only one run, and not after such a crash.';

const rows = [
  { ticket: '14382', find: outOfReach, miss: 'Out of reach. The module never lists alarms.' },
  { ticket: '15247', find: outOfReach, miss: 'Out of reach. The module has no leases.' },
  {
    ticket: '20271',
    miss: 'Not reached. In no failed run did a defragmentation overlap the installation of a snapshot.',
    find: (run) =>
      findStart(run, (log, node) => {
        const isDamaged = hasOldDatabase(run.logOf(node)) || /^panic: .*bbolt/ms.test(run.logOf(node));
        return (
          hasOverlap(log) && (isDamaged || isInconsistent(run)) && `${node} defragmented while it installed a snapshot`
        );
      }),
  },
  {
    ticket: '14110',
    find: (run) =>
      findStart(
        run,
        (log, node) =>
          /"unexpected error during txn".*context (canceled|deadline exceeded)/.test(log) &&
          /applyTxn.*\(\*EtcdServer\)\.Txn/s.test(panicOf(log)) &&
          `${node} panicked in a read-only transaction whose context had ended`,
      ),
  },
  {
    ticket: '6053',
    miss: 'Not reached. Servers were stopped cleanly 14 times, and no failed run had that during a catch-up.',
    find: (run) =>
      hasDiverged(run) &&
      findStart(
        run,
        (log, node) =>
          /Initiating Shutdown.*(Error applying entries|Catchup for stream)/s.test(log) &&
          `${node} was stopped cleanly during a catch-up`,
      ),
  },
  {
    ticket: '6061',
    miss: 'Not reached. In no failed run did a clean stop interrupt the setup of a stream.',
    find: (run) =>
      hasDiverged(run) &&
      findStart(
        run,
        (log, node) =>
          /Initiating Shutdown.*JetStream not enabled for account/s.test(log) &&
          `${node} could not set up a stream while it shut down`,
      ),
  },
  { ticket: '6111', find: outOfReach, miss: "Out of reach. The module's streams never delete a message." },
  { ticket: '6469', find: outOfReach, miss: 'Out of reach. The module reads messages directly, without a consumer.' },
  { ticket: 'ZOOKEEPER-4785', find: (run) => findCrashInDiff(run, true), miss: neverTruncated },
  { ticket: 'ZOOKEEPER-4643', find: (run) => findCrashInDiff(run, false), miss: neverTruncated },
  {
    ticket: 'ZOOKEEPER-4394',
    find: (run) =>
      findStart(
        run,
        (log, node) =>
          /NullPointerException.*\n\tat .*Learner\.syncWithLeader/.test(log) &&
          `${node} failed its sync with a NullPointerException`,
      ),
  },
  {
    ticket: 'ZOOKEEPER-4712',
    find: (run) =>
      isInconsistent(run) &&
      findStart(
        run,
        (log, node) =>
          /LOOKING.*\[SyncThread[^\n]*Current zxid \d+ is <= \d+/s.test(log) &&
          `${node} logged transactions out of order after it lost its leader`,
      ),
  },
];

export const thirdRecord = blindTest({ title: 'The third blind test', folder: 'third', versions, rows });
