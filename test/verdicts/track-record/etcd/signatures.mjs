// Tells which of etcd's known bugs an invalid run shows. Each exported function takes the result of
// `loadRun`, and returns a sentence of evidence, or undefined. The harness knows none of this.

/** Returns each watch with its `messages`: single events, and notifications. */
function watchesOf({ history, checkers, nodes }) {
  // Once a node has lost or repeated a write, its watchers can show anything.
  if (checkers.watch?.valid !== false || checkers.replicas?.valid === false || nodes.length === 1) {
    return [];
  }
  const watches = [];
  const latest = new Map();
  for (const { type, f, process, node, value, index } of history) {
    if (type === 'invoke' && f === 'watch') {
      watches.push({ ...value, node, messages: [] });
      latest.set(process, watches.at(-1));
    } else if (type === 'ok' && f === 'events') {
      const messages = value.flatMap(
        (response) => response.events?.map(([revision, key]) => ({ revision, key })) ?? response,
      );
      latest.get(process).messages.push(...messages.map((message) => ({ ...message, index })));
    }
  }
  return watches;
}

/** Calls `describe` with each message, its watch and the message before, until it returns a text. */
function findMessage(run, describe) {
  for (const watch of watchesOf(run)) {
    for (const [position, message] of watch.messages.entries()) {
      const problem = describe(message, watch, watch.messages[position - 1] ?? {});
      if (problem) {
        return `a watch from ${watch.from} on ${watch.node} ${problem} (operation #${message.index})`;
      }
    }
  }
  return undefined;
}

const hasInstalledSnapshot = (run, node) => run.logOf(node).includes('restored mvcc store');

export const earlyProgress = (run) =>
  findMessage(
    run,
    ({ revision }, { from }, { progress }) =>
      revision >= from && revision <= progress && `got progress ${progress}, and then revision ${revision}`,
  );

export const progressBeforeStart = (run) =>
  findMessage(run, ({ progress }, { from }) => progress < from - 1 && `got progress ${progress}`);

export const eventBeforeStart = (run) =>
  findMessage(
    run,
    ({ revision }, { from, node }) => revision < from && hasInstalledSnapshot(run, node) && `got revision ${revision}`,
  );

export const repeatedEvents = (run) =>
  findMessage(run, ({ revision }, { from, node }, previous) => {
    const isRepeated = revision >= from && revision < previous.revision;
    return (
      isRepeated && hasInstalledSnapshot(run, node) && `went back from revision ${previous.revision} to ${revision}`
    );
  });

export const droppedDelete = (run) =>
  findDroppedDelete(run, (_, { index }) => !run.crashes.some((crash) => crash.index < index));

export const droppedDeleteAfterCrash = (run) =>
  findDroppedDelete(run, ({ node }, { index }) =>
    run.crashes.some((crash) => crash.node === node && crash.index < index),
  );

function findDroppedDelete(run, isEligible) {
  const compacted = new Set([
    ...run.history.filter(({ f }) => f === 'compact').map(({ value }) => value),
    ...watchesOf(run).map(({ messages }) => messages.at(-1)?.compacted),
  ]);
  const updates = run.history.filter(({ type, f }) => type === 'ok' && f === 'update');
  const changesAt = new Map(
    updates
      .map(({ value }) => [value.revision, Object.entries(value.changes)])
      .filter(([, changes]) => changes.length > 0),
  );

  return findMessage(run, (message, watch) => {
    const { from, prefix, messages } = watch;
    if (!(compacted.has(from) && message.revision >= from && isEligible(watch, message))) {
      return undefined;
    }
    const wasDelivered = (key) => messages.some((event) => event.revision === from && event.key === key);
    const missed = (changesAt.get(from) ?? []).filter(([key]) => key.startsWith(prefix) && !wasDelivered(key));
    const areDeletes = missed.length > 0 && missed.every(([, value]) => value === null);
    return areDeletes && `missed the delete of ${missed[0][0]} at that revision`;
  });
}

export function lostOnSingleNode({ nodes, crashes, anomalies }) {
  // The watches' own bugs can look like lost writes.
  const isLoss = ({ kind, sentence }) =>
    ['lost', 'stale-read', 'incompatible-order'].includes(kind) && !sentence.includes('watcher');
  return nodes.length === 1 && crashes.length > 0 ? anomalies.find(isLoss)?.sentence : undefined;
}

/** The revisions that all three nodes gave to the same write, and their last ones. */
function revisionSamples({ history }) {
  const byWrite = new Map();
  for (const { f, key, value, node, version, index } of history.filter(({ type }) => type === 'ok')) {
    const events = f === 'events' ? value.flatMap((response) => response.events ?? []) : [];
    const seen = ['read', 'write'].includes(f) ? [[version, key, value]] : events;
    for (const [revision, ...write] of seen.filter((event) => event[2] !== null)) {
      const id = write.join(' ');
      const { revisions = {} } = byWrite.get(id) ?? {};
      if (!(node in revisions)) {
        byWrite.set(id, { index, revisions: { ...revisions, [node]: Number(revision) } });
      }
    }
  }
  const atRest = history
    .filter(({ f, value }) => f === 'settle' && value.condition === 'digests')
    .map(({ index, value }) => ({ index, revisions: value.stats?.indexes ?? {} }));
  return [...byWrite.values(), ...atRest].filter(({ revisions }) => Object.keys(revisions).length === 3);
}

/**
 * Finds the first node that got above (`sign` 1) or below (-1) two others that agree, if `accepts`
 * its last crash.
 */
function findShiftedNode(run, sign, accepts) {
  const samples = revisionSamples(run);
  const position = samples.findIndex(({ revisions }) => new Set(Object.values(revisions)).size > 1);
  const { index, revisions = {} } = samples[position] ?? {};
  const values = Object.values(revisions);
  const node = Object.keys(revisions).find(
    (name) => values.filter((other) => Math.sign(revisions[name] - other) === sign).length === 2,
  );

  const before = Math.min(index, run.history.find(({ f }) => f === 'divergence')?.index ?? index);
  const crashes = run.crashes.filter((crash) => crash.index < before);
  const recent = crashes.filter((crash) => crash.index > (samples[position - 1]?.index ?? 0));
  const last = crashes.findLast((crash) => crash.node === node);
  // A node also looks as if it were behind if the others have got ahead, by #14685.
  const mayOthersBeAhead = sign < 0 && recent.some((crash) => crash.node !== node && crash.action === 'defragment');
  if (last === undefined || new Set(values).size > 2 || !accepts(last) || mayOthersBeAhead) {
    return undefined;
  }
  return `${node} crashed (operation #${last.index}), and then the revisions were ${JSON.stringify(revisions)}`;
}

/** Whether the node finished a compaction when it restarted from this crash. */
function hasResumedCompaction({ crashes, logOf }, crash) {
  const [, , ...restarts] = logOf(crash.node).split('"starting an etcd server"');
  const own = crashes.filter(({ node }) => node === crash.node);
  return restarts[own.indexOf(crash)]?.includes('resume scheduled compaction');
}

export const reappliedAfterDefragment = (run) => findShiftedNode(run, 1, ({ action }) => action === 'defragment');
export const decreasedAfterCompaction = (run) => findShiftedNode(run, -1, (crash) => hasResumedCompaction(run, crash));
export const skippedEntry = (run) =>
  findShiftedNode(run, -1, (crash) => hasResumedCompaction(run, crash) === false && !defragmentedDuringSnapshot(run));

export function defragmentedDuringSnapshot({ anomalies, logOf }) {
  const overlaps = (node) => {
    const steps =
      logOf(node).match(
        /(?<="msg":")(applying snapshot|restored mvcc store|starting defragment|finished defragment)(?=")/g,
      ) ?? [];
    return /applying snapshot,starting|starting defragment,applying/.test(steps.join());
  };
  return anomalies
    .find(({ kind, nodes = [] }) => kind === 'node-crash' && nodes.some(overlaps))
    ?.sentence.slice(0, 400);
}

export function staleAfterPause({ anomalies, history }) {
  const wasPaused = (node) => history.some(({ f, value }) => f === 'start-pause' && value.hit?.includes(node));
  const stale = anomalies.find(
    ({ kind, operations }) => kind === 'stale-read' && operations.some((index) => wasPaused(history[index].node)),
  );
  return anomalies.some(({ kind }) => kind === 'diverged') ? undefined : stale?.sentence;
}
