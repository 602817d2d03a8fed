// Tells which known bug of a Raft library an invalid run shows. Each exported function takes the
// result of `loadRun`, and returns a sentence of evidence, or undefined.

const stallKinds = ['no-recovery', 'not-converged'];
const safetyKinds = [
  'lost',
  'diverged',
  'split-brain',
  'wrong-ack',
  'election-safety',
  'log-matching',
  'leader-completeness',
  'commit-majority',
  'state-machine-safety',
];

const anomaliesOf = ({ anomalies }, kinds) => anomalies.filter(({ kind }) => kinds.includes(kind));

/** Returns the sentence of the first anomaly about a node that `accepts` accepts. */
const findAbout = (anomalies, accepts) => anomalies.find(({ nodes = [] }) => nodes.some(accepts))?.sentence;

const stallsOf = (run) => anomaliesOf(run, stallKinds);
const violationsOf = (run) => anomaliesOf(run, safetyKinds);
const memberAnomaliesOf = (run) => anomaliesOf(run, ['membership-change', 'same-members']);

/** A loop that explains a stall must still be running at the end of the log. */
const endOfLog = (run, node) => run.logOf(node).split('\n').slice(-200).join('\n');
const minRepetitions = 3;

export function twoWritersInTerm(run) {
  if (violationsOf(run).length === 0) {
    return undefined;
  }
  const seen = new Map();
  for (const node of run.nodes) {
    for (const [subject, value] of run.traceOf(node).flatMap((line) => claimsOf(node, line))) {
      if (seen.has(subject) && seen.get(subject) !== value) {
        return `${subject} is both ${seen.get(subject)} and ${value}`;
      }
      seen.set(subject, value);
    }
  }
  return undefined;
}

function claimsOf(node, { event, kind, term, index, entries }) {
  if (event === 'append') {
    return entries.map((entry, offset) => [`entry ${index + offset} of term ${entry.term}`, entry.summary]);
  }
  return event === 'send' && kind === 'append-entries' ? [[`the sender of entries in term ${term}`, node]] : [];
}

export const stuckTransfer = (run) =>
  stallsOf(run).find((anomaly) => JSON.stringify(anomaly).includes('leadership transfer in progress'))?.sentence;

export function endlessSnapshots(run) {
  // If the stale log is long, the follower compacts the conflicting entry, and then misses it.
  const isRejection = (text) => {
    const [, previous, last] = /failed to get previous log: previous-index=(\d+) last-index=(\d+)/.exec(text) ?? [];
    return text.includes('previous log term mis-match') || Number(previous) < Number(last);
  };
  return findAbout(stallsOf(run), (node) => {
    const [, ...afterSnapshots] = endOfLog(run, node).split('Installed remote snapshot');
    return afterSnapshots.filter(isRejection).length >= minRepetitions;
  });
}

export const committedWithoutQuorum = (run) =>
  run.nodes.length > 3 && memberAnomaliesOf(run).length === 0 ? violationsOf(run)[0]?.sentence : undefined;

const hasReached = ({ history }, state) => history.some(({ f, value }) => f === 'reached' && value === state);

export const staleMembersAfterSnapshot = (run) =>
  hasReached(run, 'catch-up') ? memberAnomaliesOf(run)[0]?.sentence : undefined;

/** A leader retries about 50 times a second. The final restart ends that, and logs much else. */
const minChunkRetries = 500;

export function repeatedChunk(run) {
  return findAbout(stallsOf(run), (follower) => {
    const error = `remote peer ${follower.slice(1)}: snapshot segment id mismatch`;
    return run.nodes.some((node) => run.logOf(node).split(error).length > minChunkRetries);
  });
}

export function behindPurgedLog(run) {
  // One write cures this bug, and so does the first entry of a new leader. Only a leader that
  // resumes its term after a restart appends none, and yet has to find out where its followers are.
  const isIdle = ({ operations, nodes }) => {
    const before = run.history.slice(0, Math.max(...operations));
    const lastWrite = before.findLastIndex(({ type, f }) => type === 'ok' && f === 'broadcast');
    return run.crashes.some(({ node, index }) => !nodes.includes(node) && lastWrite < index && index < before.length);
  };
  const isPossible = hasReached(run, 'snapshot') && !repeatedChunk(run);
  return isPossible ? anomaliesOf(run, ['not-converged']).find(isIdle)?.sentence : undefined;
}

export function staleMembersAfterRestart(run) {
  // The anomaly's first node is the one that the others contradict.
  const followsRestart = ({ nodes, operations }) =>
    run.crashes.some(({ node, index }) => node === nodes[0] && index < Math.max(...operations));
  return (
    memberAnomaliesOf(run).find(followsRestart)?.sentence ??
    findAbout(run.anomalies, (node) => run.logOf(node).includes('Did you forget to call truncateSuffix'))
  );
}

export const retriedSnapshot = (run) =>
  findAbout(stallsOf(run), (node) => run.logOf(node).includes('interrupted by retry installling request'));

export function staleReadOfOnlyVoter(run) {
  const wasOnlyVoter = ({ node, index }) => {
    const change = run.history.slice(0, index).findLast(({ f }) => f === 'start-membership' || f === 'stop-membership');
    return run.nodes.length === 1 || change?.value?.target?.stages?.some(({ voters }) => voters.join() === node);
  };
  const followsCrash = ({ operations }) =>
    run.crashes.some((crash) => crash.index < Math.max(...operations) && wasOnlyVoter(crash));
  return violationsOf(run).length > 0 ? undefined : anomaliesOf(run, ['stale-read']).find(followsCrash)?.sentence;
}
