// Tells which of etcd's known bugs an invalid run shows. Each exported function takes the result of
// `loadRun`, and returns a sentence of evidence, or undefined. The harness knows none of this.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export function loadRun(folder) {
  const readText = (...path) => readFileSync(join(folder, ...path), 'utf8');
  const history = readText('history.jsonl')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const { anomalies, checkers } = JSON.parse(readText('results.json'));
  const nodeCount = new Set(history.flatMap(({ node }) => node ?? [])).size;
  // Once a node has lost or repeated a write, its watchers can show anything.
  const hasOnlyWatchAnomalies = checkers.watch?.valid === false && checkers.replicas?.valid !== false;
  return {
    history,
    anomalies,
    nodeCount,
    crashes: history.flatMap(crashesOf),
    watches: hasOnlyWatchAnomalies && nodeCount > 1 ? watchesOf(history) : [],
    logOf: (node) => readText('nodes', node, 'stderr.log'),
  };
}

function crashesOf({ type, f, value, index }) {
  if (type === 'invoke' && f === 'final-restart') {
    return value.map((node) => ({ node, index }));
  }
  const { action, strike } = value?.target ?? {};
  const fault = strike?.fault ?? f.replace('start-', '');
  const isCrash = type === 'invoke' && ['kill', 'power'].includes(fault);
  return isCrash ? value.hit.map((node) => ({ node, index, action })) : [];
}

/** Returns each watch with its `messages`: single events, and notifications. */
function watchesOf(history) {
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
function findMessage({ watches }, describe) {
  for (const watch of watches) {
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
    ...run.watches.map(({ messages }) => messages.at(-1)?.compacted),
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

/** The acknowledged changes that have a revision. */
function writesOf({ history }) {
  return history.flatMap(({ type, f, value, version, index }) => {
    if (type === 'ok' && f === 'update' && Object.keys(value.changes).length > 0) {
      return { revision: value.revision, index };
    }
    return type === 'ok' && ['write', 'cas'].includes(f) ? { revision: Number(version), index } : [];
  });
}

export function lostOnSingleNode(run) {
  const earlier = new Map();
  for (const { revision, index } of run.nodeCount === 1 && run.crashes.length > 0 ? writesOf(run) : []) {
    if (earlier.has(revision)) {
      return `operations #${earlier.get(revision)} and #${index} both got revision ${revision}`;
    }
    earlier.set(revision, index);
  }
  return undefined;
}

/**
 * Finds a node that ended above (`sign` 1) or below (-1) another, and whose last crash before the
 * first divergence was inside an action that `accepts`.
 */
function findShiftedNode({ history, crashes }, sign, accepts) {
  const divergence = history.find(({ f, value }) => f === 'divergence' && value?.reports);
  const indexes = history.findLast(({ f }) => f === 'replicas')?.value.indexes ?? {};
  const revisions = Object.values(indexes);
  const isShifted = (node) => revisions.filter((other) => Math.sign(indexes[node] - other) === sign).length >= 2;
  const before = divergence?.index ?? history.length;

  const node = Object.keys(indexes).find(isShifted);
  const crash = crashes.findLast((candidate) => candidate.node === node && candidate.index < before);
  // A node also looks as if it were behind if the others have got ahead, by #14685.
  const mayOthersBeAhead = sign < 0 && crashes.some((other) => other.action === 'defragment');
  if (crash === undefined || !accepts(crash.action) || mayOthersBeAhead) {
    return undefined;
  }
  return `${node} crashed (operation #${crash.index}), and the nodes ended at revisions ${revisions.join(', ')}`;
}

export const reappliedAfterDefragment = (run) => findShiftedNode(run, 1, (action) => action === 'defragment');
export const decreasedAfterCompaction = (run) => findShiftedNode(run, -1, (action) => action === 'compact');
export const skippedEntry = (run) => findShiftedNode(run, -1, (action) => action !== 'compact');

export function unexpectedPage({ anomalies }) {
  return JSON.stringify(anomalies).match(/Page expected to be[^"\\]*/)?.[0];
}

export function staleAfterPause({ anomalies, history }) {
  const wasPaused = (node) => history.some(({ f, value }) => f === 'start-pause' && value.hit?.includes(node));
  const stale = anomalies.find(
    ({ kind, operations }) => kind === 'stale-read' && operations.some((index) => wasPaused(history[index].node)),
  );
  return anomalies.some(({ kind }) => kind === 'diverged') ? undefined : stale?.sentence;
}
