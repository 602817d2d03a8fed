// The hard cases in which a deposed leader is *repaired*: its successor replaces its outdated log,
// by sending entries or a snapshot. Each case then makes the cluster depend on the repaired node
// (`relyOnRepair`), so that clients notice a faulty repair.
//
// A `CaseResult` says only whether the situation was seen. A repair is `reached` once a majority
// that needs the repaired node has committed writes.
//
// `context.leader` remains the old leader's name after it is deposed, and `context.disable` cuts a
// node off. The `watch.for…` methods wait for a condition, and `watch.sleep` takes a number of
// election timeouts. `load.restrict` limits what clients send, and null lifts the limit. During a
// repair, clients send an *idle load*: at most some reads, which append nothing to the log.
//
// The cases combine partitions with other faults, and have one variant for each combination.
// Running them all takes minutes, so they run only if the nemesis option `case=` names them.

import type { ReportedStatus } from '../../cluster/view.ts';
import { fewWrites, logEndOf } from './cluster-watch.ts';
import {
  type CaseContext,
  type CaseFault,
  type CaseResult,
  type HardCase,
  missed,
  noSuccessor,
  noWrites,
  raced,
  tookNoSnapshot,
  unmatchedSnapshot,
  unseenSnapshot,
} from './hard-case.ts';
import {
  awaitRepair,
  farBeyond,
  findIdleLoad,
  membersOf,
  postponeSnapshots,
  relyOnRepair,
  restart,
  snapshotAt,
  stopLoad,
  writeOnce,
  writeUpTo,
} from './repair-steps.ts';

const shared = { nemeses: ['partition'], isRepair: true } as const;

const noSnapshotIndex: CaseResult = { ...unseenSnapshot, kind: 'unreachable' };

/** Cuts off the leader, and calls `step` before the leader can have noticed the partition. */
function isolateAnd<Result>(context: CaseContext, step: () => Promise<Result>): Promise<[CaseFault, Result]> {
  const isolation = context.disable(context.leader);
  // In containers, `disable` resolves long after the links are cut, because it goes on to verify
  // the cut. So call `step` after a tenth of an election timeout at the latest.
  return Promise.all([isolation, Promise.race([isolation, context.watch.sleep(0.1)]).then(step)]);
}

/** Ask the leader to transfer its leadership to the first follower, or to remove that follower. */
const requests = {
  transfer: (context: CaseContext) => {
    stopLoad(context);
    return context.inject('transfer', { nodes: [context.followers[0]], via: context.leader });
  },

  removal: async (context: CaseContext) => {
    // Let some writes precede the removal in the log. Otherwise the removal would have the same
    // index as the successor's first entry. That may be a membership entry too, and overwriting one
    // with the other could hide a failure to undo the removal.
    await context.watch.sleep(0.02);
    stopLoad(context);
    const stage = { voters: context.watch.except(context.followers[0]), learners: [] };
    return context.inject('membership', { shape: 'remove', stages: [stage], via: context.leader });
  },
};

const requestPhrases = { transfer: 'transfers its leadership', removal: 'removes a member' };

/**
 * Makes a leadership transfer fail by cutting off its target, so that the next request runs into
 * any state that the failure has left behind. Resolves to the partition, which is still in place,
 * or to null if the leader refused to begin the transfer.
 */
async function failTransfer(context: CaseContext): Promise<CaseFault | null> {
  const { followers, watch, load } = context;
  const targetIsolation = await context.disable(followers[0]);
  await watch.forWrites(fewWrites, watch.except(followers[0]));
  const transfer = await requests.transfer(context);
  await transfer.heal();
  load.restrict(null);
  return transfer.isEffective ? targetIsolation : null;
}

interface RequestVariant {
  readonly kind: keyof typeof requests;
  readonly bySnapshot: boolean;
  readonly followsFailure?: boolean;
  readonly restarts?: boolean;
}

/**
 * Deposes a leader while it handles a leadership transfer or the removal of a member.
 *
 * 1. With `followsFailure`, first make another transfer fail.
 * 2. Cut off the leader, and send it the request, which it cannot complete.
 * 3. Let a successor commit, and repair the old leader with entries, or `bySnapshot`.
 * 4. With `restarts`, restart the old leader.
 * 5. Make it the leader again, and wait for it to commit writes.
 *
 * This exposes state that outlives the request, such as a pending transfer that blocks all writes,
 * or a membership whose entry has been overwritten.
 */
function pendingRequest(variant: RequestVariant): HardCase {
  const { kind, bySnapshot, followsFailure, restarts } = variant;
  const uses = { membership: kind === 'removal', transfer: kind === 'transfer' || followsFailure, kill: restarts };
  return {
    ...shared,
    name: 'pending-request',
    needs: Object.entries(uses).flatMap(([nemesis, isUsed]) => (isUsed ? [nemesis] : [])),
    title: `${followsFailure ? 'after a failed transfer, ' : ''}a leader is cut off while it ${requestPhrases[kind]}`,
    play: async (context) => {
      const { leader, followers, initial, watch } = context;
      if (!watch.hasStatus || (bySnapshot && initial.snapshotIndex === undefined)) {
        return noSnapshotIndex;
      }
      await postponeSnapshots(context);
      const targetIsolation = followsFailure ? await failTransfer(context) : undefined;
      if (targetIsolation === null) {
        return { kind: 'unreachable', outcome: `${leader} refuses to transfer its leadership to an unreachable node` };
      }
      const [isolation, request] = await isolateAnd(context, () => requests[kind](context));
      await targetIsolation?.heal();
      const successor = await watch.forLeader(followers);
      if (successor === null || !(await writeOnce(context, successor.node))) {
        return noSuccessor;
      }
      if (!request.isEffective && !followsFailure) {
        return missed(`${leader} refused the ${kind}`);
      }
      if (membersOf(await watch.status(successor.node)) !== membersOf(initial)) {
        return missed('the membership change was committed despite the partition');
      }
      await request.heal();

      const result = await repairAndElect(context, successor.node, isolation, variant);
      if (!followsFailure || result.kind !== 'reached') {
        return result;
      }
      // Repeat this variant, because timing decides what state the failed transfer leaves behind.
      return request.isEffective ? raced(result) : { kind: 'unreachable', outcome: `${leader} refused the ${kind}` };
    },
  };
}

/** Lets the deposed leader return, and makes it the leader again. */
async function repairAndElect(
  context: CaseContext,
  successor: string,
  isolation: CaseFault,
  { bySnapshot, restarts }: RequestVariant,
): Promise<CaseResult> {
  const { leader, watch } = context;
  const idleLoad = await findIdleLoad(context, successor);
  const staleEnd = logEndOf(await watch.status(leader)) ?? 0;
  // Make the successor's log longer than the old leader's. For a repair by snapshot, go `farBeyond`
  // entries further, so that the successor discards the entries that it would otherwise send.
  if (!bySnapshot) {
    await writeUpTo(context, successor, staleEnd + 1);
  } else if ((await snapshotAt(context, successor, staleEnd + farBeyond)) <= staleEnd) {
    return tookNoSnapshot(successor);
  }
  context.load.restrict(idleLoad);
  await isolation.heal();

  // Restart the node only after a successful repair, because a restart could hide a failed one.
  const isRestarted = restarts && (await awaitRepair(context));
  if (isRestarted) {
    await restart(context, leader);
  }
  const situation = `${leader} rejoined after the new leader had ${bySnapshot ? 'taken a snapshot' : 'appended entries'}`;
  return relyOnRepair(context, 'leader', isRestarted ? `${situation}, and was restarted` : situation);
}

/**
 * Repairs a log with a *tail* of uncommitted entries (figure 13 of the Raft paper).
 *
 * 1. Cut off the leader, and let clients append the tail to its log.
 * 2. Arrange for the successor's snapshot to end before, inside or beyond the tail's indexes.
 * 3. With `restartsSender`, restart the successor, so that it loses its cached entries and its
 *    knowledge of the followers' logs.
 * 4. Reconnect the old leader while no client writes, and then make commits depend on it.
 *
 * This exposes a node that keeps conflicting entries after it installs a snapshot, and a leader
 * that fails to repair a follower whose log diverges near the snapshot.
 */
function staleTail(place: 'before' | 'inside' | 'beyond', restartsSender = false): HardCase {
  return {
    ...shared,
    name: `snapshot-${place}-tail`,
    needs: restartsSender ? ['kill'] : [],
    title: `an old leader rejoins, and the snapshot ends ${place} its uncommitted entries`,
    play: async (context) => {
      const { leader, followers, initial, watch, load } = context;
      if (initial.snapshotIndex === undefined || initial.lastIndex === undefined) {
        return { kind: 'unreachable', outcome: '`status` needs snapshotIndex and lastIndex to place a snapshot' };
      }
      await postponeSnapshots(context);
      const isolation = await isolateWithTail(context);
      // The tail consists of the entries after `sharedEnd`, up to `staleEnd`.
      const sharedEnd = await watch.longestLog(followers);
      const successor = await watch.forLeader(followers);
      if (successor === null) {
        return noSuccessor;
      }
      const staleEnd = logEndOf(await watch.status(leader)) ?? 0;
      if (staleEnd <= sharedEnd) {
        return missed(`${leader} had no uncommitted entries`);
      }

      const idleLoad = await findIdleLoad(context, successor.node);
      // For `inside`, aim near the end of the tail. Many systems keep some entries from before
      // their snapshot. If those reached back to the start of the tail, the successor would send
      // them instead of the snapshot.
      const goal = place === 'inside' ? staleEnd - Math.ceil((staleEnd - sharedEnd) / 8) : staleEnd + farBeyond;
      const index =
        place === 'before' ? (successor.snapshotIndex ?? 0) : await snapshotAt(context, successor.node, goal);
      if (restartsSender) {
        await restart(context, successor.node);
        await watch.forLeader(followers);
      }
      load.restrict(idleLoad);
      await isolation.heal();

      const situation = `${leader} had the uncommitted entries ${sharedEnd + 1}–${staleEnd}, and the snapshot ended at ${index}`;
      const bounds = { before: [0, sharedEnd], inside: [sharedEnd, staleEnd], beyond: [staleEnd, index] } as const;
      const [after, upTo] = bounds[place];
      if (index <= after || index > upTo) {
        return missed(situation);
      }
      const isSent = place === 'before' || (await awaitSnapshot(context, index));
      const isDoubtful = place !== 'before' && isSent && !(await sharesSnapshot(context));
      const result = await relyOnRepair(context, 'follower', situation);
      if (isDoubtful && result.kind === 'reached') {
        return unmatchedSnapshot;
      }
      return isSent || result.kind === 'stalled'
        ? result
        : missed(`${leader} caught up without a snapshot; make the system keep fewer log entries`);
    },
  };
}

/** Cuts off the leader, lets clients append entries to its log, and stops the load. */
async function isolateWithTail(context: CaseContext): Promise<CaseFault> {
  const { leader, watch, load } = context;
  // Pause the load so that operations queue up. They then start in a burst, and form the tail
  // before the isolated leader steps down.
  stopLoad(context);
  await watch.sleep(0.5);
  const [isolation] = await isolateAnd(context, () => {
    // If no single node acknowledges all writes, followers forward them. Then use only the
    // leader's clients, because a follower could hold a write until the successor is elected,
    // and so lengthen the successor's log.
    load.restrict(watch.soleWriter() === null ? { nodes: [leader] } : null);
    return watch.sleep(0.2);
  });
  stopLoad(context);
  return isolation;
}

/** Resolves to whether the deposed leader catches up to `index` by means of a snapshot. */
async function awaitSnapshot({ watch, leader }: CaseContext, index: number): Promise<boolean> {
  const hasSnapshot = ({ snapshotIndex = 0 }: ReportedStatus): boolean => snapshotIndex >= index;
  await watch.forStatus([leader], (status) => hasSnapshot(status) || (status.commitIndex ?? 0) >= index);
  return (await watch.forStatus([leader], hasSnapshot, watch.electionMs / 4)) !== null;
}

/** Whether the deposed leader's snapshot ends where another node's does, as one that was sent. */
async function sharesSnapshot({ watch, leader, followers }: CaseContext): Promise<boolean> {
  const [own, others] = await Promise.all([watch.status(leader), watch.statuses(followers)]);
  return others.some(({ snapshotIndex }) => snapshotIndex === own?.snapshotIndex);
}

/** A snapshot transfer is slowed down to take this long, so that a fault can hit its middle. */
const stretchedMs = 3000;
/** A smaller snapshot has too few packets to be interrupted halfway. */
const minSnapshotBytes = 8000;
/**
 * The bytes on a link are counted only while it has a bandwidth limit. This limit, in kB/s, turns
 * the counting on, and is too high to slow anything down.
 */
const wideBandwidth = 100_000;

const interruptions = { kill: 'killed', pause: 'paused', network: 'disconnected' } as const;

/**
 * Interrupts the transfer of a snapshot, which the same leader must then complete.
 *
 * 1. Rehearse a transfer, and count its bytes on the link, since no status shows its progress.
 * 2. Begin a second transfer over a slow link. The sender of the rehearsal is now the receiver.
 * 3. After half of the bytes, kill or pause the receiver, or reset its connections.
 * 4. Heal that fault, and make commits depend on the receiver.
 *
 * This exposes a sender that never retries, and a receiver that mixes up parts of two attempts.
 */
function interruptedSnapshot(kind: keyof typeof interruptions): HardCase {
  return {
    ...shared,
    name: 'interrupted-snapshot',
    needs: [...new Set(['network', kind])],
    title: `a node is ${interruptions[kind]} while it receives a snapshot`,
    play: async (first) => {
      const { watch } = first;
      const rehearsal = await beginSnapshotTransfer(first, wideBandwidth);
      if ('outcome' in rehearsal) {
        return rehearsal;
      }
      const isSent = await awaitSnapshot(first, rehearsal.index);
      const size = await rehearsal.sentBytes();
      await rehearsal.limit.heal();
      if (!(await awaitRepair(first))) {
        return missed(
          (await first.staysStuck())
            ? `${first.leader} did not catch up, even before any snapshot was interrupted`
            : `${first.leader} was too slow to catch up, even before any snapshot was interrupted`,
        );
      }
      if (!isSent) {
        return {
          kind: 'unreachable',
          outcome: `${first.leader} caught up without a snapshot; make the system keep fewer log entries`,
        };
      }
      if (size < minSnapshotBytes) {
        // Let clients write for a while, so that the next attempt may get a larger snapshot.
        first.load.restrict(null);
        await watch.sleep(2);
        return missed(
          `the snapshot had less than ${minSnapshotBytes / 1000} kB, too little to interrupt; make it larger`,
        );
      }

      const receiver = rehearsal.sender.node;
      const followers = [first.leader, ...watch.except(first.leader, receiver)] as const;
      return interruptSending({ ...first, leader: receiver, followers }, kind, size);
    },
  };
}

/** Steps 2 to 4 of `interruptedSnapshot`. `size` is the number of bytes sent in the rehearsal. */
async function interruptSending(context: CaseContext, kind: keyof typeof interruptions, size: number) {
  const { leader: receiver, watch } = context;
  const transfer = await beginSnapshotTransfer(context, Math.ceil(size / stretchedMs));
  if ('outcome' in transfer) {
    return transfer;
  }
  const hasArrived = async () => ((await watch.status(receiver))?.snapshotIndex ?? 0) >= transfer.index;
  const isHalfSent = async () => (await transfer.sentBytes()) >= size / 2;
  await watch.until(async () => (await isHalfSent()) || hasArrived(), watch.reactionTimeoutMs);
  if (!(await isHalfSent()) || (await hasArrived())) {
    return missed('the snapshot was never seen half sent');
  }

  const fault = await (kind === 'network'
    ? context.inject(kind, { fault: 'drop-responses', nodes: [receiver], percent: 100 })
    : context.stop(kind, receiver));
  await watch.sleep({ kill: 0, network: 0.2, pause: 1 }[kind]);
  const isLate = kind === 'network' && (await hasArrived());
  await fault.heal();
  // Keep the link slow for a while, so that a retry can overlap with the interrupted attempt.
  await watch.until(hasArrived, stretchedMs);
  await transfer.limit.heal();

  const sender = await watch.status(transfer.sender.node);
  const situation = `${receiver} was ${interruptions[kind]} halfway through a snapshot of about ${Math.round(size / 1000)} kB`;
  const result = await relyOnRepair(context, 'follower', situation);
  const hasStayed = sender?.isLeader && sender.term === transfer.sender.term;
  if (isLate || !fault.isEffective) {
    return missed(isLate ? 'the snapshot arrived before the interruption' : 'the interruption had no effect');
  }
  return hasStayed || result.kind === 'stalled' ? result : missed('the sender of the snapshot lost its leadership');
}

interface Transfer {
  readonly sender: ReportedStatus;
  /** The last log index that the snapshot covers. */
  readonly index: number;
  /** The fault that limits the receiver's bandwidth. */
  readonly limit: CaseFault;
  sentBytes(): Promise<number>;
}

/**
 * Starts a snapshot transfer. Cuts off the leader until its successor has taken a snapshot, and
 * reconnects it with a bandwidth of `kilobytes` per second. Cutting off a follower would not work,
 * because it could catch up from the entries that are buffered in its old connection.
 */
async function beginSnapshotTransfer(context: CaseContext, kilobytes: number): Promise<Transfer | CaseResult> {
  const { leader, followers, initial, watch } = context;
  if (initial.snapshotIndex === undefined) {
    return noSnapshotIndex;
  }
  stopLoad(context);
  const isolation = await context.disable(leader);
  const sender = await watch.forLeader(followers);
  if (sender === null) {
    return noSuccessor;
  }
  if (!(await writeOnce(context, sender.node))) {
    return noWrites;
  }
  const idleLoad = await findIdleLoad(context, sender.node);
  const oldEnd = logEndOf(sender) ?? 0;
  const index = await snapshotAt(context, sender.node, oldEnd + farBeyond);
  if (index <= oldEnd) {
    return tookNoSnapshot(sender.node);
  }

  context.load.restrict(idleLoad);
  const limit = await context.inject('network', { fault: 'bandwidth', nodes: [leader], kilobytes });
  const before = await watch.bulkBytes(sender.node, leader);
  await isolation.heal();
  return { sender, index, limit, sentBytes: async () => (await watch.bulkBytes(sender.node, leader)) - before };
}

export const repairCases: readonly HardCase[] = [
  ...(['transfer', 'removal'] as const).flatMap((kind) =>
    [false, true].flatMap((bySnapshot) => [
      pendingRequest({ kind, bySnapshot }),
      pendingRequest({ kind, bySnapshot, restarts: true }),
      pendingRequest({ kind, bySnapshot, followsFailure: true }),
    ]),
  ),
  staleTail('before'),
  staleTail('inside'),
  staleTail('beyond'),
  staleTail('beyond', true),
  interruptedSnapshot('kill'),
  interruptedSnapshot('pause'),
  interruptedSnapshot('network'),
];
