// The hard cases of replication: logs that lag or diverge, and their repair. Section and figure
// numbers refer to the Raft paper.
//
// Each case's `play` builds a situation, and returns `reached` if it arose, `missed` if it did not,
// `raced` if chance decided which node acted first, or `unreachable` if a retry cannot help.
// Whether the system behaved correctly is left to the checkers. The cases use these tools:
//
// - `disable` cuts nodes off, pauses them or kills them, depending on the nemesis.
// - `separate` cuts only the links among the given nodes.
// - `watch.forWrites`, `watch.forStatus` and the like wait for something, and return false or null
//   on timeout. `watch.sleep(n)` waits for n election timeouts.
// - `watch.seesTriggers` is true if the harness sees events inside the nodes as they happen.
//   Otherwise it polls the system's `status` function, if there is one.
// - `watch.knowsLeader` is false if the harness can only guess which node leads.

import { formatList } from '../../checker/verdict.ts';
import type { ReportedStatus } from '../../cluster/view.ts';
import { fewWrites, logEndOf } from './cluster-watch.ts';
import {
  type CaseContext,
  faultVerbs,
  type HardCase,
  missed,
  noSnapshotIndex,
  noSuccessor,
  noWrites,
  reached,
  tookNoSnapshot,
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

    const current = [leader, ...followers.slice(minorityCount, 2 * minorityCount - 1)];
    await context.disable(...current);
    await lag.heal();
    const successor = await watch.forLeaderThatCommits(watch.except(...current));
    const recovery = { partition: '', pause: ' and resumed', kill: ' and restarted' }[nemesis];
    const situation = `${formatList(lagging.toSorted())} had been ${faultVerbs[nemesis]}${recovery}`;
    return successor === null
      ? noWrites
      : reached(`${situation}; ${watch.nameOf(successor)} was elected, and committed new writes`);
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
    const second = await watch.forElected(majority);
    if (second === null) {
      return noSuccessor;
    }

    // Figure 8 needs a partition at the instant of the election. If elections are only detected by
    // polling, that instant has passed. In that case, let the second leader commit some writes
    // first, so that clients would notice if its entries were lost.
    if (!watch.seesTriggers && !(await watch.forWrites(fewWrites, majority))) {
      return noWrites;
    }
    const secondCutNs = watch.nowNs();
    await context.disable(second);
    const hasFirstDiverged = await hasUncommitted(context, leader, firstCutNs);
    await isolation.heal();
    const third = await watch.forLeaderThatCommits(watch.except(second));
    if (third === null) {
      return missed('no third leader committed a write');
    }

    if (!hasFirstDiverged || !(await hasUncommitted(context, second, secondCutNs))) {
      return missed(`${hasFirstDiverged ? second : leader} had no uncommitted entries`);
    }
    const situation = `${leader} was cut off, then ${second}`;
    if (!watch.knowsLeader) {
      return { kind: 'raced', outcome: `${situation}; the others committed new writes` };
    }
    return reached(
      minority.includes(third.node)
        ? `${situation}; ${third.node} was elected with the entries of ${leader} (Raft paper, figure 8)`
        : `${situation}; ${third.node} was elected, and committed new writes`,
    );
  },
};

/**
 * Whether a leader that was cut off at `sinceNs` has uncommitted entries. If its status reports no
 * log indexes, a write that it has neither acknowledged nor refused counts as such an entry.
 */
async function hasUncommitted({ watch }: CaseContext, node: string, sinceNs: number): Promise<boolean> {
  const { lastIndex, commitIndex } = (await watch.status(node)) ?? {};
  return lastIndex === undefined || commitIndex === undefined
    ? watch.openWrites(node, sinceNs) > 0
    : lastIndex > commitIndex;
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
    await watch.forStatus([leader], ({ isLeader }) => !isLeader, 2.5 * watch.electionMs);
    if (!(await hasUncommitted(context, leader, cutNs))) {
      return missed(`${leader} had no uncommitted entries`);
    }

    await isolation.heal();
    const heir = await watch.forLeaderThatCommits(watch.nodes);
    if (heir === null) {
      return noWrites;
    }
    if (!watch.knowsLeader) {
      return { kind: 'raced', outcome: `${leader} was cut off; the next leader committed new writes` };
    }
    // The term is 0 if the system does not report terms.
    if (heir.term > 0 && heir.term === initial.term) {
      return missed(`the term of ${leader} did not end`);
    }
    return reached(
      `the entries of ${leader} were committed ${heir.term === 0 ? `by ${heir.node}` : `later, in term ${heir.term}`}`,
    );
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
    const { nemesis, leader, followers, watch, random } = context;
    const outage = await context.disable(leader);
    const successor = await watch.forSuccessor(followers);
    if (successor === null) {
      return noSuccessor;
    }

    if (successor.snapshotIndex === undefined) {
      // Snapshots cannot be observed, but a long outage may still make the old leader need one.
      await watch.sleep(watch.longFaultMs / watch.electionMs);
      return noSnapshotIndex;
    }

    // Many systems keep some entries from before their snapshot, and would send those instead. So
    // wait for a snapshot well past `oldEnd`, where the log ended when the successor was elected.
    // The margin is a third of the distance from the successor's snapshot at that time: if that was
    // at index 100, a snapshot at 400 suffices if `oldEnd` is below 300.
    const oldEnd = logEndOf(successor) ?? 0;
    const isCompacted = ({ snapshotIndex = 0 }: ReportedStatus): boolean =>
      snapshotIndex - oldEnd > (snapshotIndex - (successor.snapshotIndex ?? 0)) / 3;
    const compacted = await watch.forStatus([successor.node], isCompacted);
    if (compacted === null) {
      return tookNoSnapshot(successor.node);
    }

    const arrival = watch.forTrigger('catch-up', [leader], ({ snapshotIndex = 0 }) => snapshotIndex > oldEnd);
    const [receiver] = await Promise.all([arrival, outage.heal()]);
    if (receiver === null) {
      return missed('no snapshot was seen to arrive');
    }
    await watch.sleep(0.01 * random.fraction());
    const victim = nemesis === 'kill' ? leader : successor.node;
    await context.disable(victim);
    await watch.forWrites(1, watch.except(victim));
    const moment = `${watch.seesTriggers ? 'as' : 'just after'} the snapshot reached`;
    return reached(
      victim === leader ? `${victim} was killed ${moment} it` : `the sender ${victim} was cut off ${moment} ${leader}`,
    );
  },
};

export const logCases: readonly HardCase[] = [bareMajority, rivalLogs, inheritedEntries, interruptedCatchUp];
