// When a generator of unique ids has returned an id twice, this file decides from the history
// whether a restart is to blame. In a run with many faults, some restart lies between almost any
// two operations, so all of these conditions must hold:
//
// - The repeat is the node's first id after the restart. This rules out a counter that wraps
//   around.
// - The node repeats an id of its own. This rules out collisions between different nodes.
// - No id in the run repeats without a restart in between. This rules out races and coarse clocks.

import { formatElapsed, formatList } from '../../base/format.ts';
import { noticedFaults, type Period } from '../../checker/health/excuses.ts';
import { type Request, requestsOf } from '../../checker/health/failed-requests.ts';
import { indexPeriods } from '../../checker/health/timeline.ts';
import { displayValue, type Identity, identityOf } from '../../checker/invariants/values.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import { eventsOf, isEventStart } from '../../history/events.ts';
import { nodesWith } from '../../history/fault-events.ts';
import type { Operation } from '../../history/operation.ts';
import type { DiagramRow } from '../../system/explanation.ts';

/** The old processes of `nodes` ended at some time in this period. */
interface Restart extends Period {
  readonly nodes: readonly string[];
  readonly reason: string;
}

/**
 * Returns a row of the report's explanation that blames a restart for a repeated id, or null if no
 * restart is to blame.
 */
export function repeatedIdRow(
  { kind, details, operations }: Anomaly,
  history: readonly Operation[],
  dependencies: readonly string[],
): DiagramRow | null {
  if (kind !== 'duplicated' || details?.['id'] === undefined) {
    return null;
  }
  const successes = requestsOf(history)
    .filter(({ completion }) => completion.type === 'ok')
    .toArray();
  const originals = findOriginals(successes);
  const repeat = [...originals.keys()].find(({ completion }) => completion.index === operations.at(-1));
  if (repeat === undefined) {
    return null;
  }

  const allRestarts = indexPeriods(restartsOf(history));
  const hitBy = ({ nodes }: Restart, later: Request) =>
    nodes.filter((node) => node === later.node || dependencies.includes(node));
  // Tests for a restart between two requests that hit the later request's node or a dependency.
  const separates = (earlier: Request, later: Request) => (restart: Restart) =>
    earlier.endNs <= later.beginNs &&
    earlier.beginNs < restart.endNs &&
    restart.beginNs < later.endNs &&
    hitBy(restart, later).length > 0;

  const { node } = repeat;
  const original = originals.get(repeat)!;
  const previous =
    successes.findLast((success) => success.node === node && success.endNs <= repeat.beginNs) ?? original;
  const last = previous.beginNs > original.beginNs ? previous : original;
  const restarts = allRestarts
    .overlapping(last.beginNs, repeat.endNs)
    .filter(separates(last, repeat))
    .map((restart) => ({ ...restart, nodes: hitBy(restart, repeat) }));
  const repeatsItself = [...originals].some(
    ([later, earlier]) => later.node === node && earlier.node === node && earlier.endNs <= repeat.beginNs,
  );
  const needsRestart = [...originals].every(([later, earlier]) =>
    allRestarts.findLast(earlier.beginNs, later.endNs, separates(earlier, later)),
  );
  if (restarts.length === 0 || !repeatsItself || !needsRestart) {
    return null;
  }
  const clockFault = noticedFaults(history).find(
    (fault) =>
      fault.startTime < repeat.endNs &&
      original.beginNs < (fault.endTime ?? Infinity) &&
      nodesWith(fault, 'skewed').some((skewed) => [node, original.node, ...dependencies].includes(skewed)),
  );
  const text = describeRepeat(original, repeat, restarts, clockFault?.number);
  const { beginNs, nodes } = restarts[0]!;
  const timeNs = Math.max(beginNs, original.endNs);
  return { timeNs, kind: 'event', nodes, text, priority: 1, isCited: true, isViolation: true };
}

/** Maps each request that repeats an id to the last earlier request that had returned that id. */
function findOriginals(successes: readonly Request[]): Map<Request, Request> {
  const latest = new Map<Identity, Request>();
  const originals = new Map<Request, Request>();
  for (const success of successes) {
    const id = identityOf(success.completion.value);
    const original = latest.get(id);
    if (original !== undefined) {
      originals.set(success, original);
    }
    latest.set(id, success);
  }
  return originals;
}

function restartsOf(history: readonly Operation[]): Restart[] {
  const faults = noticedFaults(history).flatMap((fault) => {
    const { number, nemesis, startTime: beginNs, stopTime = Infinity, endTime = Infinity } = fault;
    const reason = `fault F${number}, ${nemesis}`;
    return [
      { nodes: nodesWith(fault, 'down'), reason, beginNs, endNs: stopTime },
      { nodes: nodesWith(fault, 'restarted'), reason, beginNs, endNs: endTime },
    ];
  });
  const crashes = eventsOf(history, 'node-crash').map(({ time = 0, value }) => ({
    nodes: [value.node],
    reason: 'a crash',
    beginNs: time,
    endNs: time,
  }));
  const finalRestarts = eventsOf(history, 'final-restart').map(({ index, time = 0, value }) => {
    const start = history.findLast((operation) => operation.index < index && isEventStart(operation, 'final-restart'));
    return { nodes: value, reason: "the run's final restart", beginNs: start?.time ?? time, endNs: time };
  });
  return [...faults, ...crashes, ...finalRestarts];
}

function describeRepeat(
  original: Request,
  { node, completion, endNs }: Request,
  restarts: readonly Restart[],
  clockFault: number | undefined,
): string {
  const restarted = formatList([...new Set(restarts.flatMap(({ nodes }) => nodes))]);
  const reasons = restarts.map(({ reason }) => reason).join('; ');
  const loss = `record of used ids does not survive the restart of ${restarted} (${reasons})`;
  return [
    `${original.node} returns id ${displayValue(completion.value)} at ${formatElapsed(original.endNs)}, and ${node} returns it again at ${formatElapsed(endNs)}, as its first id after a restart`,
    'No id repeats without a restart in between',
    clockFault === undefined
      ? `The ${loss}`
      : `Possibly the ${loss}, or the ids depend on a clock that fault F${clockFault} changed`,
  ].join('. ');
}
