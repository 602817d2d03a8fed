// The safety rules that all log checkers share:
//
// - Integrity: a delivered entry was sent, and is in the log only once.
// - Validity: an acknowledged entry is not replaced by another.
// - Total order: all responses agree on the entry at each position.
// - Real-time order: an entry comes after every position that was reached before it was sent.
//
// An entry's `position` comes from the first claim about it, and `claimsOf(entry)` returns its
// claims at that position. `log.conflicts` holds, by position, the claims that contradict an
// earlier claim. The fields `index`, `invoked` and `failed` are history indices, and `none` marks a
// missing index or position.

import { formatList } from '../../base/format.ts';
import { type Claim, claimsOf, type Entry, type Log, none, quote, type Witness } from './log.ts';

/** Reports what is wrong with the claims about a log. Returns the entries reported as lost. */
export function checkOrder(log: Log): Set<Entry> {
  const moved = movedEntries(log);
  const disputes = disputedPositions(log);

  const lost = reportReplaced(log, disputes, moved);
  reportSplitBrains(log, disputes);
  for (const claims of moved.values()) {
    reportMoved(log, claims, disputes);
  }
  for (const entry of log.entries) {
    if (entry.position !== none && checkIntegrity(log, entry)) {
      checkRealtime(log, entry);
    }
  }
  return lost;
}

/** Reports a write whose acknowledgement names a value other than the one written. */
export function reportMismatchedAck(log: Log, entry: Entry, ack: Witness & { value: unknown; position: number }): void {
  log.report('wrong-ack', ack.index, () => ({
    sentence: `The ${log.variant.entry} ${quote(entry.value)} was acknowledged as ${quote(ack.value)} (operation #${ack.index})`,
    operations: [entry.invoked, ack.index],
    nodes: [ack.node],
    details: { message: entry.value, position: ack.position, acknowledged: ack.value },
  }));
}

/** The claims about each position at which several entries were claimed, in the log's order. */
type Disputes = ReadonlyMap<number, readonly Claim[]>;

function disputedPositions(log: Log): Disputes {
  const disputes = new Map<number, readonly Claim[]>();
  for (const [position, conflicts] of [...log.conflicts].sort(([a], [b]) => a - b)) {
    const first = log.at(position)!;
    if (conflicts.some(({ entry }) => entry !== first)) {
      disputes.set(position, first.position === position ? [...claimsOf(first), ...conflicts] : conflicts);
    }
  }
  return disputes;
}

/** The claims about each entry that was claimed at several positions. */
function movedEntries(log: Log): Map<Entry, readonly Claim[]> {
  const moved = [...log.conflicts.values()].flat().filter(({ position, entry }) => position !== entry.position);
  const elsewhere = Map.groupBy(moved, ({ entry }) => entry);
  return new Map([...elsewhere].map(([entry, claims]) => [entry, [...claimsOf(entry), ...claims]]));
}

function isDelivery({ reader }: Claim): boolean {
  return reader !== undefined;
}

/**
 * Reports an acknowledged entry as `lost` if readers got a different entry at its position. Returns
 * the lost entries.
 */
function reportReplaced(log: Log, disputes: Disputes, moved: ReadonlyMap<Entry, unknown>): Set<Entry> {
  const lost = new Set<Entry>();
  for (const [position, claims] of disputes) {
    const deliveries = claims.filter(isDelivery);
    // An entry that turns up at another position is misplaced, but not lost.
    for (const ack of claims.filter((claim) => !isDelivery(claim) && !moved.has(claim.entry))) {
      const replacement = deliveries.find(({ entry }) => entry !== ack.entry)?.entry;
      if (replacement === undefined) {
        continue;
      }

      lost.add(ack.entry);
      log.report('lost', ack.index, () => {
        const { value, delivery } = ack.entry;
        const rivals = onePerNode(deliveries.filter(({ entry }) => entry === replacement));
        const readers = formatList(rivals.map(({ reader }) => reader!));
        const seen =
          delivery === undefined ? '' : ` and delivered by ${delivery.reader} (operation #${delivery.index})`;
        return {
          sentence: `The ${log.variant.entry} ${log.describe(ack)}${seen}, but ${readers} delivered ${quote(replacement.value)} there`,
          operations: [ack.index, delivery?.index ?? none, ...rivals.map(({ index }) => index)],
          nodes: rivals.map(({ node }) => node),
          details: { message: value, position },
        };
      });
    }
  }
  return lost;
}

function onePerNode(claims: readonly Claim[]): Claim[] {
  return claims.filter((claim) => claims.find(({ node }) => node === claim.node) === claim);
}

/**
 * Reports the positions at which two deliveries or two acknowledgements name different entries. (An
 * acknowledgement that differs from a delivery is reported as `lost` or `wrong-ack` instead.) Logs
 * that have diverged usually go on differing, so adjacent positions make one anomaly.
 */
function reportSplitBrains(log: Log, disputes: Disputes): void {
  const pairAt = (position: number) => {
    const claims = disputes.get(position) ?? [];
    return differingPair(claims.filter(isDelivery)) ?? differingPair(claims.filter((claim) => !isDelivery(claim)));
  };

  for (const position of disputes.keys()) {
    const pair = pairAt(position);
    if (pair === undefined || pairAt(position - 1) !== undefined) {
      continue;
    }
    const [first, second] = pair;
    log.report('split-brain', Math.max(first.index, second.index), () => {
      let last = position;
      while (pairAt(last + 1) !== undefined) {
        last++;
      }
      const extent = last === position ? '' : `; the logs differ from there to ${log.name(last)}`;
      return {
        sentence: `${log.describe(first)}, but ${log.describe(second)}${extent}`,
        operations: [first.index, second.index],
        nodes: [first.node, second.node],
        details: { position, last, messages: [first.entry.value, second.entry.value] },
      };
    });
  }
}

function differingPair([first, ...others]: readonly Claim[]): readonly [Claim, Claim] | undefined {
  const second = others.find(({ entry }) => entry !== first?.entry);
  return first && second && [first, second];
}

/** Reports an entry that has several positions. `claims` are all about that entry. */
function reportMoved(log: Log, claims: readonly Claim[], disputes: Disputes): void {
  const { entry } = claims[0]!;
  const deliveries = claims.filter(isDelivery);

  // A delivery at a second position is a duplicate, unless its reader has a different entry at the
  // first position. In that case the reader has only one copy, and the disagreement is a split
  // brain.
  const isCopyOf = (original: Claim, copy: Claim): boolean =>
    copy.position !== original.position &&
    !disputes.get(original.position)?.some((claim) => claim.reader === copy.reader && claim.entry !== entry);
  const [original] = deliveries;
  const copy = original && deliveries.find((claim) => isCopyOf(original, claim) && isCopyOf(claim, original));
  if (original && copy) {
    log.report('duplicated', entry.invoked === none ? copy.index : entry.invoked, () => ({
      sentence: `The log has one ${log.variant.entry} twice: ${log.describe(original)}, and ${log.describe(copy)}`,
      operations: [original.index, copy.index, ...(log.attempts.get(entry) ?? [])],
      nodes: [original.node, copy.node],
      details: { message: entry.value, position: copy.position, positions: [original.position, copy.position] },
    }));
  }

  // A claim at a position where no reader got the entry must be a wrong acknowledgement.
  const deliveredAt = new Set(deliveries.map(({ position }) => position));
  const ack = claims.find(({ position }) => !deliveredAt.has(position));
  if (ack !== undefined) {
    const other = claims.find(({ position }) => position !== ack.position)!;
    log.report('wrong-ack', ack.index, () => ({
      sentence: `The ${log.variant.entry} ${log.describe(ack)}, but ${log.describe(other)}`,
      operations: [ack.index, other.index],
      nodes: [other.node],
      details: { message: entry.value, position: ack.position, positions: [ack.position, other.position] },
    }));
  }
}

/**
 * Reports an entry that was delivered although it had not been sent, or its write had failed.
 * Returns true if there is nothing to report.
 */
function checkIntegrity(log: Log, entry: Entry): boolean {
  const { value, position, invoked, failed, delivery } = entry;
  if (delivery === undefined || (failed === none && invoked !== none && invoked < delivery.index)) {
    return true;
  }

  const describe = (problem: string) => () => ({
    sentence: `${log.describe({ ...delivery, entry, position })}, ${problem}`,
    operations: [invoked, failed, delivery.index, ...(log.attempts.get(entry) ?? [])],
    nodes: [delivery.node],
    details: { message: value, position },
  });
  if (invoked === none) {
    log.report('phantom', delivery.index, describe('which nobody had sent'));
  } else if (failed === none) {
    log.report('phantom', delivery.index, describe(`before it was sent (operation #${invoked})`));
  } else {
    log.report('failed-but-delivered', failed, describe(`although it had definitely failed (operation #${failed})`));
  }
  return false;
}

/** Reports an entry at a position that the log had passed before the entry was sent. */
function checkRealtime(log: Log, entry: Entry): void {
  const { value, position, invoked } = entry;
  const reached = log.highWaterMark.before(invoked);
  if (position > reached.position) {
    return;
  }

  const claim = claimsOf(entry)[0]!;
  log.report('realtime', claim.index, () => ({
    sentence: `${log.describe(claim)}, but it was sent (operation #${invoked}) after the log had reached ${log.name(reached.position)} (operation #${reached.index})`,
    operations: [reached.index, invoked, claim.index, ...(log.attempts.get(entry) ?? [])],
    details: { message: value, position, reached: reached.position },
  }));
}
