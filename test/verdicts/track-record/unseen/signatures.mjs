// The signatures of the bugs in rows.mjs. Each exported function takes the result
// of `loadRun` for an invalid run, and returns a sentence of evidence, or undefined.

const stallKinds = ['no-recovery', 'no-progress', 'not-converged', 'not-resumed', 'unexplained-timeout', 'stalled'];
const crashKinds = ['node-crash', 'crash', 'assertion'];

const anomaliesOf = ({ anomalies }, kinds) => anomalies.filter(({ kind }) => kinds.includes(kind));
const eventsOf = ({ history }, event) => history.filter(({ type, f }) => type === 'info' && f === event);

/** Returns the first text that `describe` gives for a node with an anomaly of these kinds. */
function findNode(run, kinds, describe) {
  // An anomaly without nodes is about the whole cluster.
  const suspects = anomaliesOf(run, kinds).flatMap(({ nodes = [] }) => (nodes.length > 0 ? nodes : run.nodes));
  return [...new Set(suspects)].map((node) => describe(node)).find(Boolean);
}

/** Returns the lines of a Go log that have a time, in milliseconds. */
function timedLines(log) {
  return log.split('\n').flatMap((text) => {
    const [, day, time] = /(\d{4}[/-]\d\d[/-]\d\d) (\d\d:\d\d:\d\d(?:\.\d{3})?)/.exec(text) ?? [];
    return day ? [{ text, time: Date.parse(`${day.replaceAll('/', '-')}T${time}Z`) }] : [];
  });
}

// etcd

/** The log of each start of a node. */
const bootsOf = (run, node) => run.logOf(node).split(/etcdmain: etcd Version: |"starting an etcd server"/);

export function reusedDefragmentFile(run) {
  const hasOrphan = (boot) => /skipped unexpected non snapshot file db\.tmp$/m.test(boot);
  const hasFailed = (boot) =>
    /failed to defragment the storage backend \((invalid database|file size too small|checksum error)/.test(boot) ||
    /^goroutine \d+ \[running\]:\n(.+\n)*.*backend\.\(\*backend\)\.defrag\(/m.test(boot);
  const failure = findNode(
    run,
    [...crashKinds, ...stallKinds],
    (node) => bootsOf(run, node).filter(hasOrphan).some(hasFailed) && `${node} failed to defragment into an old db.tmp`,
  );

  // The known bugs that skip or repeat an entry leave the nodes at different revisions.
  const hasOtherKeys =
    eventsOf(run, 'divergence').length > 0 &&
    !anomaliesOf(run, ['diverged']).some(({ sentence }) => sentence.includes('the run ended with'));
  const divergence = findNode(run, ['diverged'], (node) => {
    const earlierBoots = bootsOf(run, node).slice(0, -1);
    const hasReused = earlierBoots.some((boot) => hasOrphan(boot) && boot.includes('finished defragmenting'));
    return hasOtherKeys && hasReused && `${node} defragmented into an old db.tmp, restarted, and has other keys`;
  });
  return failure ?? divergence;
}

export const commitBeforeSnapshot = (run) =>
  findNode(run, [...crashKinds, ...stallKinds], (node) => {
    const panic = /state\.commit \d+ is out of range \[\d+, \d+\]/;
    const boots = bootsOf(run, node);
    const first = boots.findIndex((boot) => panic.test(boot));
    // A start that was killed before Raft ran has changed nothing.
    const previous = boots.slice(0, Math.max(first, 0)).findLast((boot) => boot.includes('newRaft'));
    return previous?.includes('restored snapshot') && `${node} received a snapshot; then ${panic.exec(boots[first])}`;
  });

const minDeadlockMs = 5000;

export const deadlockedRestore = (run) =>
  findNode(run, [...stallKinds, 'diverged'], (node) => {
    const isStuck = (boot) => {
      const lines = timedLines(boot);
      const last = lines.findLast(({ text }) => text.includes('restoring mvcc store'));
      return last && !last.text.includes('finished') && lines.at(-1).time - last.time >= minDeadlockMs;
    };
    return bootsOf(run, node).some(isStuck) && `${node} never finished restoring its mvcc store`;
  });

export const closedBackend = (run) =>
  findNode(run, [...crashKinds, ...stallKinds], (node) => {
    const panic = /recovered v3 backend from snapshot.*\npanic: .*ReadConsistentIndex\(.*etcdserver\.NewServer\(/s;
    return bootsOf(run, node).some((boot) => panic.test(boot)) && `${node} read a closed database at its start`;
  });

// NATS

/** Returns the matching lines of all servers. */
const linesWith = (run, pattern) =>
  run.nodes.flatMap((node) =>
    timedLines(run.logOf(node))
      .filter(({ text }) => pattern.test(text))
      .map((line) => ({ ...line, node })),
  );

const quote = (line) => line && `${line.node} logged: ${line.text}`;
const isNear = (one, other) => Math.abs(one.time - other.time) <= 10_000;

function earlyLeaders(run) {
  const aborts = linesWith(run, /Error applying entries to .*catchup (aborted, no leader|failed, too many retries)/);
  const completions = linesWith(run, /Catchup for stream '.*' complete/);
  const isStillBehind = (abort, { node, time }) =>
    abort.node === node &&
    abort.time <= time &&
    !completions.some((end) => end.node !== node && abort.time <= end.time && end.time <= time);
  return [
    ...linesWith(run, /Error applying entries to .*raft: already leader/),
    ...linesWith(run, /new stream leader for/).filter((line) => aborts.some((abort) => isStillBehind(abort, line))),
  ];
}

export function leaderWithoutCatchUp(run) {
  const [first] = earlyLeaders(run);
  return first && `with its catch-up unfinished, ${quote(first)}`;
}

export function shortCatchUp(run) {
  const mismatches = linesWith(run, /Error applying entries to .*last sequence mismatch/);
  // After the other two bugs, even a current leader can lack messages.
  const otherCauses = [...earlyLeaders(run), ...linesWith(run, /Resetting WAL state/)];
  const short = linesWith(run, /completed, but requested sequence \d+ was larger/).find(
    ({ node, time }) =>
      mismatches.some((line) => line.node !== node && line.time >= time) &&
      !otherCauses.some((line) => line.node === node && line.time <= time),
  );
  return quote(short);
}

export function resetBehindSnapshot(run) {
  const catchUps = linesWith(run, /Catchup for stream '.*' (complete|stalled)|catchup aborted, no leader/);
  const errors = linesWith(run, /will reset|Snapshot corrupt|Error reading snapshot|Corrupt WAL|Could not load \d+/);
  const reset = linesWith(run, /RAFT \[\S+ - S-\S+\] Resetting WAL state/).find(
    (line) =>
      catchUps.some((catchUp) => isNear(catchUp, line)) &&
      !errors.some((error) => error.node === line.node && isNear(error, line)),
  );
  return quote(reset);
}

// pysyncobj

const findDeadThread = (run, traceback) =>
  findNode(run, [...stallKinds, ...crashKinds], (node) => {
    const [text] = traceback.exec(run.logOf(node)) ?? [];
    return text && `the thread of ${node} died: ${text.replaceAll(/[\s^~]+/g, ' ')}`;
  });

export const sendWithoutSocket = (run) =>
  findDeadThread(run, /in __processSend\n( .*\n)+AttributeError: 'NoneType' object has no attribute 'send'/);

export const lateResponse = (run) => findDeadThread(run, /assert idx > self\.__raftLastApplied[\s^~]+AssertionError/);

export function forgottenTerm(run) {
  const roles = eventsOf(run, 'node-role')
    .map(({ index, value }) => ({ ...value, index }))
    .filter(({ role, term }) => role !== 'silent' && term !== null);
  const hasRestarted = (earlier, { node, index }) =>
    run.crashes.some((crash) => crash.node === node && earlier.index < crash.index && crash.index < index);

  const hasGoneBack = roles.some((role) =>
    roles.some((earlier) => earlier.node === role.node && earlier.term > role.term && hasRestarted(earlier, role)),
  );
  const leaders = roles.filter(({ role }) => role === 'leader');
  const reuse = leaders.find((leader) =>
    leaders.some((earlier) => earlier.term >= leader.term && hasRestarted(earlier, leader)),
  );

  const [rule] = anomaliesOf(run, ['durable-vote', 'one-vote', 'election-safety']);
  if (rule && (rule.kind === 'durable-vote' || hasGoneBack || reuse)) {
    return rule.sentence;
  }
  // The known bugs lose writes too, and any final restart reuses a term.
  const loss = anomaliesOf(run, ['lost', 'split-brain', 'wrong-ack', 'leader-completeness']).find(
    ({ operations }) => reuse && operations.length > 0 && Math.min(...operations) > reuse.index,
  );
  return loss && `${reuse.node} reused term ${reuse.term} (operation #${reuse.index}). ${loss.sentence}`;
}
