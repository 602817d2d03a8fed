// The hard cases of replication: logs that lag or diverge, and their repair. Sections and figures
// are those of the Raft paper.

import { formatList } from '../../checker/verdict.ts';
import type { ReportedStatus } from '../../cluster/status.ts';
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

/** Of a bare majority, hardly any node has the latest commits, and all are needed for the next. */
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
    const situation = `${formatList(lagging.toSorted())} had been ${faultVerbs[nemesis]}`;
    return successor === null
      ? noWrites
      : reached(`${situation}; ${watch.nameOf(successor)} was elected, and committed new writes`);
  },
};

/**
 * Two leaders in turn are cut off with uncommitted entries, and a third must repair both logs
 * (figure 7). If the second is cut off before its first entry gets out, the third may inherit the
 * first one's entries, which the second could still overwrite (figure 8).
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

    // A poll is too late for figure 8 anyway, so clients may as well see the second leader commit.
    if (!watch.seesSteps && !(await watch.forWrites(fewWrites, majority))) {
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
 * Whether a leader that was cut off at `sinceNs` has uncommitted entries. Without indexes, the
 * evidence is a write that it has neither acknowledged nor refused.
 */
async function hasUncommitted({ watch }: CaseContext, node: string, sinceNs: number): Promise<boolean> {
  const { lastIndex, commitIndex } = (await watch.status(node)) ?? {};
  return lastIndex === undefined || commitIndex === undefined
    ? watch.openWrites(node, sinceNs) > 0
    : lastIndex > commitIndex;
}

/** A leader inherits entries that only a minority has, and must commit them (section 5.4.2). */
const inheritedEntries: HardCase = {
  name: 'inherited-entries',
  nemeses: ['partition'],
  title: "a partition ends a leader's term while it has uncommitted entries",
  play: async (context) => {
    const { leader, followers, initial, watch } = context;
    // Nobody has a majority, so the leader's entries get no rivals.
    const cutNs = watch.nowNs();
    const [isolation] = await Promise.all([context.disable(leader), context.separate(...followers)]);
    // Its term ends as it steps down, or else as it hears of the followers' campaigns.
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
    // Another node can have won only with the old leader's vote, and so with its entries.
    if (heir.term > 0 && heir.term === initial.term) {
      return missed(`the term of ${leader} did not end`);
    }
    return reached(
      `the entries of ${leader} were committed ${heir.term === 0 ? `by ${heir.node}` : `later, in term ${heir.term}`}`,
    );
  },
};

/** A former leader needs a snapshot (section 7), and is hit again while it catches up. */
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
      await watch.sleep(watch.longFaultMs / watch.electionMs);
      return noSnapshotIndex;
    }

    // Logs keep some entries before their snapshot, so that has to be well beyond the old log.
    const oldEnd = logEndOf(successor) ?? 0;
    const isCompacted = ({ snapshotIndex = 0 }: ReportedStatus): boolean =>
      snapshotIndex - oldEnd > (snapshotIndex - (successor.snapshotIndex ?? 0)) / 3;
    const compacted = await watch.forStatus([successor.node], isCompacted);
    if (compacted === null) {
      return tookNoSnapshot(successor.node);
    }

    const arrival = watch.forStep('catch-up', [leader], ({ snapshotIndex = 0 }) => snapshotIndex > oldEnd);
    const [receiver] = await Promise.all([arrival, outage.heal()]);
    if (receiver === null) {
      return missed('no snapshot was seen to arrive');
    }
    await watch.sleep(0.01 * random.fraction());
    // A crash tests how the receiver stores the snapshot, and a cut how another leader goes on.
    const victim = nemesis === 'kill' ? leader : successor.node;
    await context.disable(victim);
    await watch.forWrites(1, watch.except(victim));
    const moment = `${watch.seesSteps ? 'as' : 'just after'} the snapshot reached`;
    return reached(
      victim === leader ? `${victim} was killed ${moment} it` : `the sender ${victim} was cut off ${moment} ${leader}`,
    );
  },
};

export const logCases: readonly HardCase[] = [bareMajority, rivalLogs, inheritedEntries, interruptedCatchUp];
