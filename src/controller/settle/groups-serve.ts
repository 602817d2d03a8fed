// Recovery is owed for all the data. Every node may serve a client while one shard is dead, so each
// group must have its leader again, and serve a write. In a system with one group, the probes of
// `nodes-serve.ts` show both.

import { abbreviate, formatList } from '../../base/format.ts';
import { minFailures } from '../../checker/health/liveness.ts';
import type { Group } from '../../cluster/groups.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import type { ClusterView } from '../../cluster/view.ts';
import { isServed, isUnsent } from '../../history/operation-traits.ts';
import type { Completion } from '../../system/tested-node.ts';
import type { KeyProbes } from '../../workload/workload.ts';
import type { Run } from '../run-state.ts';
import { inEachGroup, nameGroups } from './each-group.ts';
import { requireWorkingHarness } from './harness.ts';
import type { Condition, Poll } from './settle.ts';

/**
 * How many keys are tried for each group. If keys are spread evenly, the search misses a group once
 * in 500 million times.
 */
const candidatesPerGroup = 20;
const maxNamedKeys = 3;

/** What must hold of the shards and coordinators once every node serves a client. */
export function groupConditions(run: Run): Condition[] {
  const { isSharded } = run.cluster.groups;
  return [...(run.cluster.groups.hasNamed ? [groupsAreLed(run)] : []), ...(isSharded ? [groupsServe(run)] : [])];
}

/** Each shard and coordinator has a leader or, if it needs none, a quorum of members. */
export function groupsAreLed(run: Run): Condition {
  const isOwed = (name: string) => name !== wholeCluster && owesService(run, run.cluster.groups.get(name));
  const poll = inEachGroup(run, (view) => () => pollLeader(run, view), isOwed);
  return { name: 'leaders', check: 'recovery', timeoutMs: run.options.recoveryTimeoutMs, poll };
}

async function pollLeader({ cluster, options }: Run, view: ClusterView): Promise<Poll> {
  const asked = view.members;
  const statuses = await view.statuses(asked);
  const { hasLeader, quorum, members } = cluster.groups.get(view.group);
  const present = statuses.filter(({ isOutside }) => !isOutside);
  if (hasLeader ? present.some(({ isLeader }) => isLeader) : present.length >= quorum) {
    return { gaps: [] };
  }

  const summary = hasLeader ? 'no member was the leader' : `fewer than ${quorum} members reported the group`;
  const sentence = `after ${options.recoveryTimeoutMs / 1000} s without any fault, ${summary}. Its members are ${formatList(members)}.`;
  const silent = asked.filter((member) => !statuses.some(({ node }) => node === member));
  return {
    gaps: [{ sentence, nodes: members }],
    summary,
    // A member whose status fails may lead all the same.
    doubt: silent.length === 0 ? undefined : `${formatList(silent)} did not report a status`,
    awaited: hasLeader ? 'a leader' : 'a quorum',
  };
}

/** A node may refuse to run on damaged files, and a group that needs it may then stay down. */
function owesService({ cluster }: Run, { members, quorum }: Group): boolean {
  const undamaged = members.filter((member) => cluster.maintenance?.mayExit.has(member) !== true);
  return undamaged.length === members.length || undamaged.length >= quorum;
}

/**
 * Each group with `holds` serves a write. The final reads come later, so it must be one that cannot
 * hide the loss of an earlier write.
 */
function groupsServe(run: Run): Condition {
  const { groups } = run.cluster;
  const { keyProbes } = run.workload;
  let test: { readonly poll: Condition['poll']; readonly untested: readonly string[] } | undefined;

  const start = () => {
    const owing = groups.all.filter((group) => group.holds !== undefined && owesService(run, group));
    const { keys, keyless } = findKeys(owing, keyProbes?.safeKeys() ?? []);
    const served = nameGroups(owing.filter((group) => !keyless.has(group)).map(({ name }) => name));
    const poll = probeKeys(run, keyProbes, keys, `${served} served a write`);
    return { poll, untested: [...keyless].map(({ name }) => name) };
  };
  const poll: Condition['poll'] = async (deadline) => {
    test ??= start();
    const result = await test.poll(deadline);
    const reason = keyProbes === undefined ? 'the workload cannot write a chosen key' : '`holds` accepts no new key';
    const sentence = `no write was aimed at ${nameGroups(test.untested)} after the faults, because ${reason}`;
    return test.untested.length === 0 ? result : { ...result, warnings: [{ topic: 'untested-group', sentence }] };
  };
  return { name: 'groups-serve', check: 'recovery', timeoutMs: run.options.recoveryTimeoutMs, endsItself: true, poll };
}

function findKeys(groups: readonly Group[], candidates: Iterable<string>) {
  const keyless = new Set(groups);
  const keys: string[] = [];
  for (const key of Iterator.from(candidates).take(candidatesPerGroup * groups.length)) {
    const holders = [...keyless].filter(({ holds }) => holds?.(key));
    for (const group of holders) {
      keyless.delete(group);
    }
    if (holders.length > 0) {
      keys.push(key);
    }
  }
  return { keys, keyless };
}

/**
 * The keys that were left dead serve a write. This needs no `status`. It follows the first final
 * reads, and is left out if `status` shows that all keys are in one group, or if nodes are down.
 */
export function deadKeysAreServed(run: Run): Condition[] {
  const { groups } = run.cluster;
  const { keyProbes } = run.workload;
  const whole = groups.view(wholeCluster);
  const isOneGroup = whole.hasStatus && !groups.isSharded && !whole.hasSeveralLeaders;
  if (isOneGroup || keyProbes === undefined || run.recoveredNodes.length < whole.members.length) {
    return [];
  }
  let probe: Condition['poll'] | undefined;
  const poll: Condition['poll'] = (deadline) => {
    probe ??= probeKeys(run, keyProbes, run.deadKeys.all, 'so were the keys whose last writes had failed');
    return probe(deadline);
  };
  return [{ name: 'keys-serve', check: 'recovery', timeoutMs: run.options.recoveryTimeoutMs, endsItself: true, poll }];
}

interface Failure {
  readonly node: string;
  readonly completion: Completion;
}

/**
 * Each poll writes the keys that have not been served yet, each on another node than last time. The
 * gaps stand after `minFailures` polls, the last of which has begun too late.
 */
function probeKeys(
  run: Run,
  probes: KeyProbes | undefined,
  keys: readonly string[],
  success: string,
): Condition['poll'] {
  const failuresByKey = new Map<string, Failure[]>(keys.map((key) => [key, []]));
  let round = 0;

  const probeOn = async (node: string, assigned: readonly string[]): Promise<void> => {
    for (const key of assigned.values().filter(() => !run.interrupt.requested)) {
      const invocation = probes!.probe(key, node);
      const completion = await run.perform(node, invocation);
      if (isServed(run.traits.outcomeOf({ ...completion, f: invocation.f }))) {
        failuresByKey.delete(key);
      } else {
        failuresByKey.get(key)!.push({ node, completion });
      }
    }
  };

  return async (deadline) => {
    const nodes = run.recoveredNodes;
    if (keys.length === 0 || nodes.length === 0) {
      return { gaps: [] };
    }
    const isLate = deadline.isExpired();
    const open = keys.entries().filter(([, key]) => failuresByKey.has(key));
    const byNode = Map.groupBy(open, ([index]) => nodes[(index + round) % nodes.length]!);
    round++;
    await Promise.all(
      [...byNode].map(([node, entries]) =>
        probeOn(
          node,
          entries.map(([, key]) => key),
        ),
      ),
    );
    if (failuresByKey.size === 0) {
      return { gaps: [], summary: success };
    }

    const isLast = (isLate && round >= Math.max(minFailures, nodes.length)) || run.hasWorkloadFailed;
    if (isLast) {
      await requireWorkingHarness(run);
    }
    return { ...describeDeadKeys(run, failuresByKey), isLast };
  };
}

function describeDeadKeys({ cluster, options }: Run, failuresByKey: ReadonlyMap<string, readonly Failure[]>): Poll {
  const keys = [...failuresByKey.keys()];
  const failures = [...failuresByKey.values()].flat();
  const groups = cluster.groups.all.filter(({ holds }) => keys.some((key) => holds?.(key))).map(({ name }) => name);
  const where = groups.length === 0 ? '' : ` in ${nameGroups(groups)}`;
  const subject = `${formatList(abbreviate(keys, maxNamedKeys, String))}${where}`;
  const summary = `no write of ${subject} succeeded in ${options.recoveryTimeoutMs / 1000} s without faults`;
  const error = failures.at(-1)?.completion.error?.message;
  const sentence = `Although other keys were served, ${summary}. The last error: ${error}.`;
  const isMostlyUnsent = failures.filter(({ completion }) => isUnsent(completion)).length > failures.length / 2;
  return {
    gaps: [{ sentence, nodes: [...new Set(failures.map(({ node }) => node))].sort(), details: { keys, groups } }],
    summary,
    doubt: isMostlyUnsent ? 'clients were not connected, so most operations were never sent' : undefined,
    evidence: 'last-failures',
    awaited: `a write of ${subject} to succeed`,
  };
}
