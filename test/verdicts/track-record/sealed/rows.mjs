// The twelve bugs of the second blind test.
import { blindTest } from '../blind-test.mjs';
import { findStart, hasDiverged, isInconsistent, panicOf, startLine } from '../signatures.mjs';
import { shortCatchUp } from '../unseen/signatures.mjs';

const versions = [
  { system: 'etcd', version: '3.5.6' },
  { system: 'nats', version: '2.10.16' },
  // Otherwise reads are stale, as documented, and that ends every run at once.
  { system: 'zookeeper', version: '3.6.2', options: ['before=write'] },
];

/** Returns the signature of a divergence after a catch-up of NATS that ended with `error`. */
const divergesAfter = (error) => (run) => {
  const reset = new RegExp(`Error applying entries to .*${error}[^]*Resetting stream cluster state`);
  return hasDiverged(run) && findStart(run, (log, node) => reset.test(log) && `${node} logged "${error}", and reset`);
};

const rows = [
  {
    ticket: 'etcd-io/etcd#14891',
    find: (run) =>
      findStart(
        run,
        (log, node) =>
          /nil pointer dereference.*warnOfExpensiveReadOnlyTxnRequest.*\(\*EtcdServer\)\.Txn/s.test(panicOf(log)) &&
          `${node} dereferenced nil in warnOfExpensiveReadOnlyTxnRequest`,
      ),
    miss: 'Not reached. It takes a slow transaction that is cancelled while it reads. 19 were slow, and another was cancelled.',
  },
  {
    ticket: 'etcd-io/etcd#15068',
    find: (run) =>
      findStart(run, (log, node) => {
        const [, error] = /"level":"fatal".*(wal: max entry size limit exceeded[^"]*)/.exec(log) ?? [];
        return error && `${node} could not start: ${error}`;
      }),
  },
  {
    ticket: 'etcd-io/etcd#18810',
    find: (run) =>
      findStart(
        run,
        (log, node) =>
          log.includes('failed to defragment') &&
          /nil pointer dereference.*bbolt\.\(\*Tx\).*mvcc\/backend/s.test(panicOf(log)) &&
          `${node} failed to defragment, and then used a nil transaction`,
      ),
    miss: 'Not reached. No disk was ever full, and no defragmentation failed.',
  },
  {
    ticket: 'etcd-io/etcd#17081',
    find: (run) =>
      findStart(
        run,
        (log, node) =>
          // Only a member that joins has no log of its own that could have been damaged.
          log.includes('"member-initialized":false') &&
          /tocommit\(\d+\) is out of range.*commitTo.*handleHeartbeat/s.test(panicOf(log)) &&
          `${node} joined as a new member, and panicked at a heartbeat`,
      ),
    miss: 'Not reached. In 49 replacements, no new member got a heartbeat for its predecessor. No link was ever slow.',
  },
  {
    ticket: 'nats-io/nats-server#5536',
    find: (run) =>
      !run.history.some(({ f }) => f === 'start-disk') &&
      findStart(
        run,
        (log, node) =>
          /index out of range \[7\] with length [0-7]\b.*readTermVote.*startRaftNode/s.test(panicOf(log)) &&
          `${node} could not start: index out of range in readTermVote`,
      ),
  },
  {
    ticket: 'nats-io/nats-server#5939',
    find: divergesAfter('too many retries'),
    miss: 'Not reached. It takes two stalls of 30 s in one catch-up. Leaders served 87 catch-ups, and three stalled once.',
  },
  {
    ticket: 'nats-io/nats-server#5986',
    find: divergesAfter('aborted, no leader'),
    miss: 'Not reached. No catch-up was aborted. No link was ever slow.',
  },
  {
    ticket: 'nats-io/nats-server#6943',
    find: shortCatchUp,
    miss: 'Not reached. 24 runs logged a sequence mismatch. But outdated servers answered only three catch-ups, each after the leader.',
  },
  {
    ticket: 'ZOOKEEPER-4269',
    find: (run) =>
      findStart(run, (log, node) => {
        const [error] = /The current epoch, \w+, is older than the last zxid(?=.*\n.*loadDataBase)/.exec(log) ?? [];
        return error && `${node} could not start: ${error}`;
      }),
  },
  {
    ticket: 'ZOOKEEPER-2332',
    find: (run) =>
      findStart(
        run,
        (log, node) =>
          /Unable to load database on disk\n.*EOFException\n(?:\tat .*\n)*?.*inStreamCreated/.test(log) &&
          `${node} could not start: EOFException in the header of a transaction log`,
      ),
    miss: 'Not reached. No node started with an empty log. Of 231 crashes before a sync or a rename, none was at a log file.',
  },
  {
    ticket: 'ZOOKEEPER-3911',
    find: (run) => {
      // A follower creates no log file and logs nothing else until it has logged the diff.
      const stopsAfterDiff = (log) => {
        const sync = log.slice(log.lastIndexOf('Getting a '));
        return /^Getting a diff.*received NEWLEADER/s.test(sync) && !/Creating new log file|LOOKING/.test(sync);
      };
      const stopped = run.nodes.filter((node) => run.logOf(node).split(startLine).slice(0, -1).some(stopsAfterDiff));
      const isQuorum = stopped.length > run.nodes.length / 2;
      return isInconsistent(run) && isQuorum && `${stopped.join(' and ')} stopped right after a diff`;
    },
    miss: 'Not reached. In none of the ten inconsistent runs did a majority stop right after a diff.',
  },
  {
    ticket: 'ZOOKEEPER-3642',
    find: (run) =>
      isInconsistent(run) &&
      findStart(
        run,
        (log, node) =>
          /Getting a snapshot from leader(?:(?!received NEWLEADER|Getting a ).)*Getting a diff/s.test(log) &&
          `${node} got a diff on top of a snapshot that it had not saved`,
      ),
    miss: 'Not reached. All 992 syncs by snapshot got as far as NEWLEADER.',
  },
];

export const sealedRecord = blindTest({ title: 'The second blind test', folder: 'sealed', versions, rows });
