// The steps that the hard cases in repair-cases.ts share. `context.leader` is the node that led
// when the case began. It is deposed, and then repaired.
//
// The load is stopped between the steps. Further writes would trigger another snapshot, and
// installing that snapshot would overwrite the repaired node's state, and so hide most bugs in the
// repair.
//
// `context.followers` are all the other nodes. `context.watch` polls the nodes' statuses, and its
// methods such as `forLeader` wait for a condition. `context.load` limits what the clients send.

import type { ReportedStatus } from '../../cluster/view.ts';
import type { LoadLimit } from '../nemesis.ts';
import { fewWrites, logEndOf } from './cluster-watch.ts';
import { type CaseContext, type CaseResult, missed, reached } from './hard-case.ts';

/**
 * Once the leader's snapshot is this many entries past the end of a follower's log, the leader
 * should have discarded the entries that the follower needs next.
 */
export const farBeyond = 120;

export function stopLoad({ load }: CaseContext): void {
  load.restrict({ nodes: [] });
}

/** How long `findIdleLoad` waits for three reads. It is ample unless the clients are blocked. */
const maxReadTrialMs = 1500;

/**
 * Returns the load to apply during a repair. It tries three reads first. If they append nothing to
 * the log, the load is a few reads a second, and otherwise there is no load. Reads make the leader
 * contact the node that it repairs. Otherwise that node may campaign, and a new leader would start
 * the repair afresh.
 */
export async function findIdleLoad(context: CaseContext, leader: string): Promise<LoadLimit> {
  const { watch, load } = context;
  const reads: LoadLimit = { nodes: [leader], onlyReads: true };
  const end = logEndOf(await watch.status(leader));
  load.restrict(reads);
  const before = load.requestCount(leader);
  const hasRead = await watch.until(async () => load.requestCount(leader) > before + 2, maxReadTrialMs);
  stopLoad(context);
  return hasRead && end !== undefined && logEndOf(await watch.status(leader)) === end ? reads : { nodes: [] };
}

/**
 * Runs the system's actions on all nodes, to make them take a snapshot now. That postpones their
 * next automatic snapshot, which is then unlikely to happen during the case.
 */
export function postponeSnapshots(context: CaseContext): Promise<void> {
  return context.runActions(context.watch.nodes, context.leader);
}

/** Lets clients write until the log of `node` ends at about `index`. */
export async function writeUpTo(context: CaseContext, node: string, index: number): Promise<void> {
  const { watch, load } = context;
  await watch.until(async () => {
    const missing = index - (logEndOf(await watch.status(node)) ?? index);
    // Reads may append entries too, so allow only half of the missing writes at a time, to avoid
    // overshooting `index`.
    load.restrict({ nodes: [node], maxWrites: Math.ceil(missing / 2) });
    return missing <= 0;
  }, watch.reactionTimeoutMs);
  stopLoad(context);
}

/** Lets clients send one write to `node`. Resolves to whether a write was acknowledged. */
export async function writeOnce({ watch, load }: CaseContext, node: string): Promise<boolean> {
  load.restrict({ nodes: [node], maxWrites: 1 });
  return watch.forWrites(1, watch.nodes);
}

/**
 * Makes all nodes except the deposed leader take a snapshot at about `index`. If no action of the
 * system takes snapshots, this relies on automatic ones. Resolves to the snapshot index of
 * `successor`.
 */
export async function snapshotAt(context: CaseContext, successor: string, index: number): Promise<number> {
  await writeUpTo(context, successor, index - 1);
  // Take two snapshots, because some systems compact their log only up to the previous snapshot.
  await context.runActions(context.followers, successor);
  await writeOnce(context, successor);
  await context.runActions(context.followers, successor);
  // An action may respond before its snapshot is stored.
  const { watch } = context;
  await watch.forStatus([successor], ({ snapshotIndex = index }) => snapshotIndex >= index, watch.electionMs / 2);
  return (await watch.status(successor))?.snapshotIndex ?? 0;
}

export async function restart(context: CaseContext, node: string): Promise<void> {
  await (await context.stop('kill', node)).heal();
  await context.watch.forStatus([node], () => true);
}

export function membersOf(status: ReportedStatus | null): string | undefined {
  return status?.members
    ?.map(({ id, role }) => `${id} ${role}`)
    .sort()
    .join();
}

/** Waits until the deposed leader has the commit index and the members of the current one. */
export function awaitRepair({ watch, leader }: CaseContext): Promise<boolean> {
  return watch.until(async () => {
    const statuses = await watch.statuses(watch.nodes);
    const own = statuses.find(({ node }) => node === leader);
    const [current, rival] = statuses.filter(({ isLeader }) => isLeader);
    if (own === undefined || current === undefined || rival !== undefined) {
      return false;
    }
    const members = new Set([own, current].flatMap((status) => membersOf(status) ?? []));
    const committed = own.commitIndex ?? Number.POSITIVE_INFINITY;
    return members.size <= 1 && own.term === current.term && committed >= (current.commitIndex ?? 0);
  }, 2 * watch.longFaultMs);
}

/**
 * Waits for the repair, and then makes the cluster depend on the repaired node in the given role.
 * For example, if n1 was repaired and n2 leads:
 *
 * 1. Cut off n3, so that n2 cannot commit without n1. For the role `follower`, that is all.
 * 2. Cut off n2, and reconnect n3. Only n1 can be elected, because n3 lacks the latest entries.
 *
 * `situation` is the text with which the result's `outcome` begins.
 */
export async function relyOnRepair(
  context: CaseContext,
  role: 'follower' | 'leader',
  situation: string,
): Promise<CaseResult> {
  const { leader: repaired, followers, minorityCount, watch, load } = context;
  const stalled = (problem: string): CaseResult => ({ kind: 'stalled', outcome: `${situation}; ${problem}` });
  if (!(await awaitRepair(context)) && (await context.staysStuck())) {
    return stalled(`${repaired} never agreed with a leader on the term, the commit index and the members`);
  }
  const current = await watch.forLeader(watch.nodes);
  if (current === null) {
    return stalled('no leader was elected');
  }

  const absent = followers.filter((node) => node !== current.node).slice(0, minorityCount);
  const absence = await context.disable(...absent);
  load.restrict(null);
  if (!(await watch.forWrites(fewWrites, watch.except(...absent)))) {
    return stalled(`a majority that needed ${repaired} committed nothing`);
  }
  if (role === 'follower' || current.node === repaired) {
    return reached(`${situation}; a majority that needed ${repaired} then committed writes`);
  }

  const rest = [current.node, ...watch.except(repaired, current.node, ...absent)].slice(0, minorityCount);
  await context.disable(...rest);
  await absence.heal();
  const next = await watch.forLeaderThatCommits(watch.except(...rest));
  if (next === null) {
    return stalled(`nothing was committed when ${repaired} should have become leader again`);
  }
  return next.node === repaired
    ? reached(`${situation}; ${repaired} later became leader again, and committed writes`)
    : missed(`${next.node} was elected instead of ${repaired}`);
}
