// The hard cases of replication: logs that lag or diverge, and their repair. Sections and figures
// are those of the Raft paper.

import type { ReportedStatus } from '../../cluster/status.ts';
import { logEndOf } from './cluster-watch.ts';
import {
  faultVerbs,
  fewWrites,
  type HardCase,
  missed,
  noIndexes,
  noSuccessor,
  noWrites,
  reached,
} from './hard-case.ts';

/** Of a bare majority, hardly any node has the latest commits, and all are needed for the next. */
const bareMajority: HardCase = {
  name: 'bare-majority',
  nemeses: ['partition', 'pause', 'kill'],
  title: ({ followers, minorityCount, nemesis }) =>
    `${followers.slice(0, minorityCount).join(' ')} ${faultVerbs[nemesis]}, then in a bare majority`,
  play: async (context) => {
    const { leader, followers, minorityCount, watch } = context;
    const lag = await context.disable(...followers.slice(0, minorityCount));
    if (!(await watch.forWrites(fewWrites))) {
      return noWrites;
    }

    const current = [leader, ...followers.slice(minorityCount, 2 * minorityCount - 1)];
    await context.disable(...current);
    await lag.heal();
    const successor = await watch.forLeader(watch.except(...current));
    if (successor === null) {
      return noSuccessor;
    }
    return (await watch.forWrites(fewWrites)) ? reached(`${successor.node} elected, and committed`) : noWrites;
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
  title: ({ leader }) => `${leader} and its successor diverge`,
  play: async (context) => {
    const { leader, followers, minorityCount, watch } = context;
    const minority = [leader, ...followers.slice(0, minorityCount - 1)];
    const majority = watch.except(...minority);
    const election = watch.forStep('elected', majority, ({ isLeader }) => isLeader);
    const [second, isolation] = await Promise.all([election, context.disable(...minority)]);
    if (second === null) {
      return noSuccessor;
    }

    await context.disable(second);
    const old = await watch.status(leader);
    await isolation.heal();
    const third = await watch.forStatus(watch.except(second), ({ isLeader, node, term }) => {
      return isLeader && (node !== leader || term > context.initial.term);
    });
    if (third === null) {
      return missed('no third leader was elected');
    }

    await watch.forWrites(fewWrites);
    if (old?.lastIndex === undefined || old.commitIndex === undefined) {
      return noIndexes;
    }
    if (!hasUncommitted(old) || !hasUncommitted(await watch.status(second))) {
      return missed('one of them had no uncommitted entries');
    }
    const isInherited = minority.includes(third.node);
    return reached(
      isInherited
        ? `${third.node} elected with the older entries, as in figure 8`
        : `${second}, then ${third.node} elected`,
    );
  },
};

/** False if the status does not tell. */
function hasUncommitted(status: ReportedStatus | null): boolean {
  return status?.commitIndex !== undefined && (status.lastIndex ?? 0) > status.commitIndex;
}

/** A leader inherits entries that only a minority has, and must commit them (section 5.4.2). */
const inheritedEntries: HardCase = {
  name: 'inherited-entries',
  nemeses: ['partition'],
  needs: 'lastIndex',
  title: ({ leader }) => `entries of ${leader} outlive its term`,
  play: async (context) => {
    const { leader, followers, initial, watch } = context;
    // Nobody has a majority, so the leader's entries get no rivals.
    const [isolation] = await Promise.all([context.disable(leader), context.separate(...followers)]);
    const old = await watch.forStatus([leader], ({ isLeader }) => !isLeader, 2.5 * watch.electionMs);
    if (!hasUncommitted(old)) {
      return missed(`${leader} did not step down with uncommitted entries`);
    }

    await isolation.heal();
    const heir = await watch.forStatus(watch.nodes, ({ isLeader, term }) => isLeader && term > initial.term);
    if (heir?.node !== leader) {
      return missed(`${leader} was not elected again`);
    }
    return (await watch.forWrites(1)) ? reached(`committed in term ${heir.term}`) : noWrites;
  },
};

/** A former leader needs a snapshot (section 7), and is hit again while it catches up. */
const interruptedCatchUp: HardCase = {
  name: 'interrupted-catch-up',
  nemeses: ['partition', 'kill'],
  needs: 'snapshotIndex',
  title: ({ leader }) => `${leader} catches up by snapshot`,
  play: async (context) => {
    const { nemesis, leader, followers, watch, random } = context;
    const outage = await context.disable(leader);
    const successor = await watch.forLeader(followers);
    if (successor === null) {
      return noSuccessor;
    }

    // Logs keep some entries before their snapshot, so that has to be well beyond the old log.
    const oldEnd = logEndOf(successor) ?? 0;
    const isCompacted = ({ snapshotIndex = 0 }: ReportedStatus): boolean =>
      snapshotIndex - oldEnd > (snapshotIndex - (successor.snapshotIndex ?? 0)) / 3;
    const compacted = await watch.forStatus([successor.node], isCompacted);
    if (compacted === null) {
      return missed(`${successor.node} did not compact its log`);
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
    await watch.forLeader(watch.except(victim));
    return reached(`${victim} ${faultVerbs[nemesis]} ${watch.seesSteps ? 'as' : 'just after'} the snapshot arrived`);
  },
};

export const logCases: readonly HardCase[] = [bareMajority, rivalLogs, inheritedEntries, interruptedCatchUp];
