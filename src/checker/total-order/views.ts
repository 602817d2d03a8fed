import { addToList, getOrCreate } from '../../base/multimap.ts';
import { type AnomalyCollector, sortedIndices } from '../verdict.ts';
import type { Log } from './log.ts';
import type { Observations, Read } from './observations.ts';

/** The reads from a single boot of a node, sorted by completion. */
interface View {
  readonly node: string;
  readonly boot: number;
  readonly reads: Read[];
}

/**
 * Checks the sequence of messages that each node delivered between restarts. Reports a sequence
 * that skips positions (`gap`), repeats a message (`duplicated`), or orders two messages
 * differently from another sequence (`reordered`).
 */
export function checkViews(observations: Observations, log: Log, findings: AnomalyCollector): void {
  for (const read of observations.reads) {
    checkResponseGap(read, findings);
  }
  const views = groupViews(observations);
  checkDuplicates(observations, log, new Set(views.values()), findings);

  // If the reads agree on the message at every position, all nodes delivered in the same order, so
  // there is nothing to compare.
  if (log.conflictCount === 0) {
    return;
  }

  const inThisView = new FirstDeliveries(observations);
  const inOtherView = new FirstDeliveries(observations);
  for (const [conflictingView, others] of pairConflictingViews(observations, log, views)) {
    inOtherView.load(conflictingView);
    for (const view of others) {
      inThisView.load(view);
      checkOrder(observations, view, conflictingView, inThisView, inOtherView, findings);
    }
  }
}

function checkResponseGap(read: Read, findings: AnomalyCollector): void {
  const { requestedFrom, from, node } = read;
  // A response may start late if it is empty, or if a snapshot covers what it skips.
  if (requestedFrom === null || from <= requestedFrom || read.ids.length === 0 || from - 1 <= read.restored) {
    return;
  }
  findings.add('gap', read.completed, () => ({
    sentence: `${node} was queried for deliveries from position ${requestedFrom}, but its response starts at position ${from} (operation #${read.completed}).`,
    operations: sortedIndices(read.invoked, read.completed),
    nodes: [node],
    details: { position: requestedFrom, from },
  }));
}

/** Groups the reads by node and boot. */
function groupViews({ reads }: Observations): Map<Read, View> {
  const views = new Map<string, View>();
  const viewOf = new Map<Read, View>();
  for (const read of reads) {
    const { node, boot } = read;
    const name = `${boot} ${node}`;
    const view = getOrCreate(views, name, () => ({ node, boot, reads: [] }));
    view.reads.push(read);
    viewOf.set(read, view);
  }
  return viewOf;
}

/**
 * Finds messages that were delivered at two positions. Either one node delivered the message twice
 * without restarting, or the message appears twice in the log pieced together from all nodes'
 * reads. The second case ignores positions at which nodes delivered different messages, because
 * those are reported as a split brain.
 */
function checkDuplicates(
  observations: Observations,
  log: Log,
  views: ReadonlySet<View>,
  findings: AnomalyCollector,
): void {
  const found = new Set<number>();
  const report = (id: number, first: Delivery, second: Delivery): void => {
    if (found.has(id)) {
      return;
    }
    found.add(id);
    findings.add('duplicated', observations.broadcasts[id]?.invoked ?? second.read.completed, () =>
      duplicate(observations.messages[id]!, first, second),
    );
  };

  duplicatesInViews(observations, views, report);
  duplicatesInLog(observations, log, report);
}

type Report = (id: number, first: Delivery, second: Delivery) => void;

function duplicatesInViews({ messages }: Observations, views: ReadonlySet<View>, report: Report): void {
  // For each message, the number (from 1) of the last view that had it. The next two tables are
  // valid only for that view, so they never need clearing.
  const lastView = new Int32Array(messages.length);
  const positionOf = new Float64Array(messages.length);
  /** For each message, the index of the read that returned it, within the current boot's reads. */
  const readOf = new Int32Array(messages.length);

  let viewId = 0;
  for (const { reads } of views) {
    viewId++;
    reads.forEach((read, readIndex) => {
      const { ids, from } = read;
      for (let offset = 0; offset < ids.length; offset++) {
        const id = ids[offset]!;
        const position = from + offset;
        if (lastView[id] !== viewId) {
          lastView[id] = viewId;
          positionOf[id] = position;
          readOf[id] = readIndex;
        } else if (positionOf[id] !== position) {
          const first = { position: positionOf[id]!, read: reads[readOf[id]!]! };
          report(id, first, { position, read });
        }
      }
    });
  }
}

function duplicatesInLog({ messages, reads }: Observations, log: Log, report: Report): void {
  // For each message, its first entry in the log, or -1.
  const entryOf = new Int32Array(messages.length).fill(-1);
  log.positions.forEach((position, entry) => {
    if (log.hasConflict(position)) {
      return;
    }
    const id = log.ids[entry]!;
    const other = entryOf[id]!;
    if (other < 0) {
      entryOf[id] = entry;
    } else {
      report(id, deliveryOf(reads, log, other), deliveryOf(reads, log, entry));
    }
  });
}

/** A message's position, and the read that returned it. */
interface Delivery {
  readonly position: number;
  readonly read: Read;
}

function deliveryOf(reads: readonly Read[], log: Log, entry: number): Delivery {
  return { position: log.positions[entry]!, read: reads[log.reads[entry]!]! };
}

function duplicate(message: string, first: Delivery, second: Delivery) {
  const [low, high] = first.position < second.position ? [first, second] : [second, first];
  const describe = ({ position, read }: Delivery): string =>
    `position ${position} by ${read.node} (operation #${read.completed})`;
  return {
    sentence: `Message ${JSON.stringify(message)} was delivered twice: at ${describe(low)} and at ${describe(high)}.`,
    operations: sortedIndices(low.read.completed, high.read.completed),
    nodes: [...new Set([low.read.node, high.read.node])],
    details: { message, positions: [low.position, high.position] },
  };
}

/**
 * Chooses which pairs of views to compare for reordered messages. A view is what one node delivered
 * between restarts. Comparing all pairs would be quadratic, so each view is compared with at most
 * one other: the view that was first seen with a different message at the position where this view
 * first diverges. That one comparison is enough to explain the divergence. Returns a map from each
 * such view to the views to compare with it.
 */
function pairConflictingViews({ reads }: Observations, log: Log, viewOf: ReadonlyMap<Read, View>): Map<View, View[]> {
  const viewsByConflict = new Map<View, View[]>();
  for (const view of new Set(viewOf.values())) {
    const entry = firstDifference(view, log);
    if (entry === null) {
      continue;
    }
    const conflictingView = viewOf.get(reads[log.reads[entry]!]!)!;
    if (conflictingView === view) {
      continue;
    }
    addToList(viewsByConflict, conflictingView, view);
  }
  return viewsByConflict;
}

/**
 * Compares one node's deliveries with the log pieced together from all reads. Returns the number of
 * the log entry at which they first differ, or null if they agree.
 */
function firstDifference(view: View, log: Log): number | null {
  for (const read of view.reads) {
    for (let offset = 0; offset < read.ids.length; offset++) {
      const entry = log.entryAt(read.from + offset);
      if (log.ids[entry] !== read.ids[offset]) {
        return entry;
      }
    }
  }
  return null;
}

/**
 * The position at which one node, during one boot, first delivered each message. An instance can be
 * reloaded with another boot's deliveries, which avoids allocating new tables.
 */
class FirstDeliveries {
  readonly #positions: Float64Array;
  readonly #reads: (Read | undefined)[];
  /**
   * The IDs of the messages that the node delivered during this boot, in the order in which they
   * were read.
   */
  ids: number[] = [];

  constructor({ messages }: Observations) {
    this.#positions = new Float64Array(messages.length);
    this.#reads = new Array<Read | undefined>(messages.length).fill(undefined);
  }

  load({ reads }: View): void {
    for (const id of this.ids) {
      this.#positions[id] = 0;
    }
    this.ids = [];
    for (const read of reads) {
      read.ids.forEach((id, offset) => {
        if (this.#positions[id] !== 0) {
          return;
        }
        this.#positions[id] = read.from + offset;
        this.#reads[id] = read;
        this.ids.push(id);
      });
    }
  }

  /**
   * Returns the position at which the node first delivered a message during this boot, or 0 if it
   * did not deliver it.
   */
  position(id: number): number {
    return this.#positions[id]!;
  }

  delivery(id: number): Delivery {
    return { position: this.position(id), read: this.#reads[id]! };
  }
}

/** A message that appears in both delivery sequences being compared, with its position in each. */
interface SharedMessage {
  readonly message: string;
  readonly inThisView: Delivery;
  readonly inOtherView: Delivery;
}

/**
 * Finds pairs of messages that two nodes, or two boots of one node, delivered in different orders.
 */
function checkOrder(
  { messages }: Observations,
  view: View,
  conflictingView: View,
  inThisView: FirstDeliveries,
  inOtherView: FirstDeliveries,
  findings: AnomalyCollector,
): void {
  const shared = inThisView.ids.filter((id) => inOtherView.position(id) !== 0);
  shared.sort((a, b) => inThisView.position(a) - inThisView.position(b));
  const sharedOf = (id: number): SharedMessage => ({
    message: messages[id]!,
    inThisView: inThisView.delivery(id),
    inOtherView: inOtherView.delivery(id),
  });

  // Walk in this view's order. `last` is the message so far that the other view delivered latest,
  // so any message that the other view has before it is reordered.
  let last = shared[0];
  for (const next of shared) {
    if (last === undefined || inOtherView.position(next) >= inOtherView.position(last)) {
      last = next;
    } else if (inThisView.position(last) < inThisView.position(next)) {
      const previous = last;
      findings.add('reordered', inThisView.delivery(next).read.completed, () =>
        reordered(view, conflictingView, sharedOf(previous), sharedOf(next)),
      );
    }
  }
}

function reordered(view: View, conflictingView: View, previous: SharedMessage, next: SharedMessage) {
  const x = JSON.stringify(previous.message);
  const y = JSON.stringify(next.message);
  const inThisView = `${viewName(view, conflictingView)} delivered ${x} at position ${previous.inThisView.position} and then ${y} at ${next.inThisView.position}`;
  const inOtherView = `${viewName(conflictingView, view)} delivered ${y} at ${next.inOtherView.position} and then ${x} at ${previous.inOtherView.position}`;
  return {
    sentence: `${inThisView}, but ${inOtherView}.`,
    operations: sortedIndices(
      ...[previous, next].flatMap((shared) => [shared.inThisView.read.completed, shared.inOtherView.read.completed]),
    ),
    nodes: [...new Set([view.node, conflictingView.node])],
    details: { message: next.message, overtaken: previous.message },
  };
}

/**
 * Returns the name to use for a node when two delivery sequences are compared in a message. If both
 * come from the same node, adds the boot number to tell them apart, as in `n1 (boot 2)`.
 */
function viewName(view: View, other: View): string {
  return view.node === other.node ? `${view.node} (boot ${view.boot})` : view.node;
}
