// The hard cases of replication: logs that lag or diverge, and their repair. Section and figure
// numbers refer to the Raft paper.
// hard-case.ts describes the tools that they use.

import { formatList } from '../../base/format.ts';
import type { ReportedStatus } from '../../cluster/reports.ts';
import { fewWrites, logEndOf } from '../player/watch.ts';
import {
  type CaseContext,
  type CaseFault,
  type CaseResult,
  faultVerbs,
  guessedLeader,
  type HardCase,
  missed,
  noSuccessor,
  noWrites,
  raced,
  reached,
  tookNoSnapshot,
  unmatchedSnapshot,
  unobservable,
  unseenSnapshot,
} from './hard-case.ts';

/**
 * Leaves the smallest possible majority running, with most of its logs out of date. For example,
 * with five nodes and the leader n1:
 *
 * 1. Disable n2 and n3, and let the other three nodes commit writes.
 * 2. Disable n1 and n4, and bring back n2 and n3. Of the remaining nodes, only n5 has the writes.
 * 3. Wait for a new leader to commit, which needs all three remaining nodes.
 *
 * This exposes a system that elects a lagging node, or fails to bring that node up to date.
 */
const bareMajority: HardCase = {
  name: 'bare-majority',
  nemeses: ['partition', 'pause', 'kill'],
  title: 'the leader fails, and the only majority left includes nodes that lag',
  play: async (context) => {
    const { nemesis, leader, followers, minorityCount, watch } = context;
    const lagging = followers.slice(0, minorityCount);
    const lag = await context.disable(...lagging);
    if (!(await watch.forWrites(fewWrites, watch.except(...lagging)))) {
      return noWrites;
    }

    if (watch.hasStatus && !(await watch.status(leader))?.isLeader) {
      return missed(`${leader} lost its leadership too early`);
    }

    const current = [leader, ...followers.slice(minorityCount, 2 * minorityCount - 1)];
    await context.disable(...current);
    await lag.heal();
    const successor = await watch.forLeaderThatCommits(watch.except(...current));
    const recovery = nemesis === 'kill' ? ' and restarted' : '';
    const situation = `${formatList(lagging.toSorted())} had been ${faultVerbs[nemesis]}${recovery}`;
    if (successor === null) {
      return noWrites;
    }
    if (nemesis === 'pause') {
      return {
        kind: 'tried',
        outcome: 'paused nodes may catch up from their socket buffers; only partitions and kills reach this case',
      };
    }
    return watch.knowsLeader
      ? reached(`${situation}; ${successor.node} was elected, and committed new writes`)
      : guessedLeader;
  },
};

/**
 * Gives two former leaders conflicting uncommitted entries (figure 7).
 *
 * 1. Cut off a minority that includes the leader, which keeps appending entries.
 * 2. When the majority has elected a second leader, cut that node off too.
 * 3. Reconnect the minority, and wait for a third leader to commit.
 *
 * This exposes mistakes in truncating conflicting entries. If the second leader is cut off before
 * it replicates anything, the third may inherit the first leader's entries. Committing them by
 * counting replicas is a bug, because the second leader could still overwrite them (figure 8).
 */
const rivalLogs: HardCase = {
  name: 'rival-logs',
  nemeses: ['partition'],
  title: 'two leaders in a row are cut off with conflicting uncommitted entries',
  play: async (context) => {
    const { leader, followers, minorityCount, watch } = context;
    const minority = [leader, ...followers.slice(0, minorityCount - 1)];
    const majority = watch.except(...minority);
    const firstCutNs = watch.nowNs();
    const isolation = await context.disable(...minority);
    const [second, sharedEnd] = await Promise.all([watch.forElected(majority), watch.longestLog(majority)]);
    if (second === null) {
      return noSuccessor(watch);
    }

    // Figure 8 needs a partition at the instant of the election. If elections are only detected by
    // polling, that instant has passed. In that case, let the second leader commit some writes
    // first, so that clients would notice if its entries were lost.
    if (!watch.seesTriggers && !(await watch.forWrites(fewWrites, majority))) {
      return noWrites;
    }
    const secondCutNs = watch.nowNs();
    await context.disable(second);
    const hasFirstDiverged = await hasUncommitted(context, leader, firstCutNs, sharedEnd);
    await isolation.heal();
    const third = await watch.forLeaderThatCommits(watch.except(second));
    if (third === null) {
      return noWrites;
    }

    if (!hasFirstDiverged || !(await hasUncommitted(context, second, secondCutNs))) {
      return noUncommitted(context, hasFirstDiverged ? second : leader);
    }
    const situation = `${leader} was cut off, then ${second}`;
    return (
      explainUnseenEntries(context) ??
      reached(
        minority.includes(third.node)
          ? `${situation}; ${third.node} was elected with the entries of ${leader} (Raft paper, figure 8)`
          : `${situation}; ${third.node} was elected, and committed new writes`,
      )
    );
  },
};

/** Returns the result of a case about uncommitted entries if no status shows them, or else null. */
function explainUnseenEntries({ watch, initial }: CaseContext): CaseResult | null {
  if (!watch.knowsLeader) {
    return raced(guessedLeader);
  }
  const missing = (['lastIndex', 'commitIndex'] as const).find((field) => initial[field] === undefined);
  return missing === undefined ? null : unobservable(missing, 'uncommitted entries');
}

/**
 * Whether a leader that was cut off at `sinceNs` has uncommitted entries after `sharedEnd`. If its
 * status reports no log indexes, it may have some if it has left a write unanswered.
 */
async function hasUncommitted({ watch, initial }: CaseContext, node: string, sinceNs: number, sharedEnd = 0) {
  if (!showsUncommitted(initial)) {
    return watch.openWrites(node, sinceNs) > 0;
  }
  const { lastIndex = 0, commitIndex = 0 } = (await watch.status(node)) ?? {};
  return lastIndex > Math.max(commitIndex, sharedEnd);
}

function showsUncommitted({ lastIndex, commitIndex }: ReportedStatus): boolean {
  return lastIndex !== undefined && commitIndex !== undefined;
}

function noUncommitted({ initial }: CaseContext, node: string): CaseResult {
  return missed(`${node} ${showsUncommitted(initial) ? 'had no uncommitted entries' : 'left no write unanswered'}`);
}

/**
 * Makes a leader inherit uncommitted entries from an earlier term (section 5.4.2).
 *
 * 1. Cut all links, so that the leader appends entries that it cannot replicate.
 * 2. Wait for the leader to step down, and reconnect it. The followers stay cut off from each
 *    other, so nobody can be elected without the old leader's vote, and thus without its entries.
 * 3. Wait for the next leader to commit.
 *
 * This exposes a system that never commits such entries, or has told clients that they failed.
 */
const inheritedEntries: HardCase = {
  name: 'inherited-entries',
  nemeses: ['partition'],
  title: "a partition ends a leader's term while it has uncommitted entries",
  play: async (context) => {
    const { leader, followers, initial, watch } = context;
    // No node can reach a majority, so no new leader appends conflicting entries.
    const cutNs = watch.nowNs();
    const [isolation] = await Promise.all([context.disable(leader), context.separate(...followers)]);
    // A leader that does not step down now should do so once it sees the followers' higher terms.
    const steppedDown = await watch.forStatus([leader], ({ isLeader }) => !isLeader, 2.5 * watch.electionMs);
    if (!(await hasUncommitted(context, leader, cutNs))) {
      return noUncommitted(context, leader);
    }

    await isolation.heal();
    const heir = await watch.forLeaderThatCommits(watch.nodes);
    if (heir === null) {
      return noWrites;
    }
    // The term is 0 if the system does not report terms.
    if (heir.term > 0 && heir.term === initial.term) {
      return { kind: 'unreachable', outcome: `the term of ${leader} does not end while no node has a majority` };
    }
    const hasEnded = heir.term > 0 || heir.node !== leader || steppedDown !== null;
    const outcome = `the entries of ${leader} were committed ${heir.term === 0 ? `by ${heir.node}` : `later, in term ${heir.term}`}`;
    return explainUnseenEntries(context) ?? (hasEnded ? reached(outcome) : unobservable('term', 'a new election'));
  },
};

/**
 * Injects a fault while a node catches up from a snapshot (section 7).
 *
 * 1. Disable the leader until its successor has compacted the entries that the old leader lacks.
 * 2. Bring the old leader back, and wait for the snapshot to reach it.
 * 3. Kill the receiver, or cut off the sender, depending on the nemesis.
 *
 * The kill exposes a snapshot that is not stored atomically. The partition exposes a catch-up that
 * the next leader cannot complete.
 */
const interruptedCatchUp: HardCase = {
  name: 'interrupted-catch-up',
  nemeses: ['partition', 'kill'],
  title: 'a second fault hits while an old leader catches up from a snapshot',
  play: async (context) => {
    const { leader, followers, watch } = context;
    const outage = await context.disable(leader);
    const successor = await watch.forSuccessor(followers);
    if (successor === null) {
      return noSuccessor(watch);
    }

    if (successor.snapshotIndex === undefined) {
      // Snapshots cannot be observed, but a long outage may still make the old leader need one.
      await watch.sleep(watch.longFaultMs / watch.electionMs);
      return unseenSnapshot;
    }

    // Many systems keep some entries from before their snapshot, and would send those instead. So
    // wait for a snapshot well past `oldEnd`, where the log ended when the successor was elected.
    // The margin is a third of the distance from the successor's snapshot at that time: if that was
    // at index 100, a snapshot at 400 suffices if `oldEnd` is below 300.
    const oldEnd = logEndOf(successor) ?? 0;
    const isCompacted = ({ snapshotIndex = 0 }: ReportedStatus): boolean =>
      snapshotIndex - oldEnd > (snapshotIndex - (successor.snapshotIndex ?? 0)) / 3;
    if ((await watch.forStatus([successor.node], isCompacted)) === null) {
      return tookNoSnapshot(successor.node);
    }

    // A partition may only delay the entries that the successor has sent. If they arrive, the old
    // leader takes a snapshot of its own, which polling cannot tell from one that was sent. So keep
    // the successor away, and let a node that has sent no entries take over.
    const replacesSender = context.nemesis === 'partition' && !watch.seesTriggers;
    if (replacesSender) {
      await watch.until(async () => (await watch.statuses(followers)).every(isCompacted), watch.longFaultMs);
    }
    const statuses = await watch.statuses(followers);
    if (replacesSender && statuses.some(({ term }) => term > successor.term)) {
      return missed(`${successor.node} lost its leadership too early`);
    }
    const absence = replacesSender ? await context.disable(successor.node) : undefined;
    const [arrival] = await Promise.all([awaitArrival(context, statuses.filter(isCompacted), oldEnd), outage.heal()]);
    return arrival === null
      ? missed('no snapshot was seen to arrive from a leader')
      : interrupt(context, arrival, absence);
  },
};

interface Arrival {
  readonly sender: string;
  /** False if the old leader may have caught up by entries, and taken the snapshot itself. */
  readonly isSent: boolean;
}

/**
 * Waits for the old leader to have a snapshot beyond `oldEnd`. Resolves to null on timeout, or if
 * no node leads by then. A polled snapshot counts as sent only if the sender is among those that
 * had `compacted` their logs, and has had a snapshot with the same index.
 */
async function awaitArrival(
  { watch, leader, followers }: CaseContext,
  compacted: readonly ReportedStatus[],
  oldEnd: number,
): Promise<Arrival | null> {
  const indexes = new Map(compacted.map(({ node, snapshotIndex }) => [node, new Set([snapshotIndex])]));
  let received = 0;
  const watched = watch.seesTriggers ? [leader] : watch.nodes;
  const receiver = await watch.forTrigger('catch-up', watched, ({ node, snapshotIndex = 0 }) => {
    indexes.get(node)?.add(snapshotIndex);
    received = node === leader ? snapshotIndex : received;
    return node === leader && received > oldEnd;
  });
  // The old leader's return may have caused an election.
  const sender = receiver === null ? null : await watch.forLeader(followers, 0);
  return (
    sender && { sender: sender.node, isSent: watch.seesTriggers || indexes.get(sender.node)?.has(received) === true }
  );
}

/** Step 3 of `interruptedCatchUp`. It ends the `absence` of another node, to leave a majority. */
async function interrupt(context: CaseContext, { sender, isSent }: Arrival, absence?: CaseFault): Promise<CaseResult> {
  const { nemesis, leader, watch, random } = context;
  await watch.sleep(0.01 * random.fraction());
  const victim = nemesis === 'kill' ? leader : sender;
  await context.disable(victim);
  await absence?.heal();
  await watch.forWrites(1, watch.except(victim));
  if (!isSent) {
    return raced(unmatchedSnapshot);
  }
  const moment = `${watch.seesTriggers ? 'as' : 'just after'} the snapshot reached`;
  return reached(
    victim === leader ? `${victim} was killed ${moment} it` : `the sender ${victim} was cut off ${moment} ${leader}`,
  );
}

export const logCases: readonly HardCase[] = [bareMajority, rivalLogs, inheritedEntries, interruptedCatchUp];
