// Tests that every node serves clients while no fault is active: before the first fault, after the
// last one, and after the final restart. The workload's `probe` operation is sent to each node
// until it succeeds. Each node has its own retries, so that one that hangs does not delay the
// others.

import { UsageError } from '../../base/errors.ts';
import { formatList } from '../../base/format.ts';
import { type Deadline, pollUntil, sleep } from '../../base/ports/clock.ts';
import { redact } from '../../base/secrets/secrets.ts';
import { lastOutputLine } from '../../checker/verdict.ts';
import { servingNodes } from '../../cluster/cluster.ts';
import { areAllVoters, restoreMembership } from '../../cluster/membership.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import { isUnsent } from '../../history/operation-traits.ts';
import type { UnfinishedReplacement } from '../../nemesis/faults/replacement.ts';
import type { Completion } from '../../system/tested-node.ts';
import { clientBugCode, typeErrorCode } from '../../workload/client-bugs.ts';
import { type CrashState, survivorTimeoutMs } from '../monitors/crash-monitor.ts';
import type { Run } from '../run-state.ts';
import { groupsAreLed } from './groups-serve.ts';
import { findDownLinks, requireWorkingHarness } from './harness.ts';
import { describeOutage, type SilentNode } from './outage.ts';
import { type Condition, inDoubt, type Poll } from './settle.ts';

const probeIntervalMs = 100;

/**
 * Rejects with `no-operation-succeeds` unless every node serves a client before the first fault.
 */
export async function requireWorkingClients(run: Run, deadline: Deadline): Promise<void> {
  const nodes = servingNodes(run.cluster);
  const probes = await Promise.all(nodes.map((node) => probe(run, node, deadline, run.crashes.track(node, deadline))));
  const index = probes.findIndex((completions) => completions.at(-1)!.type !== 'ok');
  if (index < 0) {
    return;
  }

  // A bug in the user's code cuts the probes short.
  await run.rethrowWorkloadFailure();
  const last = probes[index]!.at(-1)!;
  const reason = formatError(last);
  const patience = last.error?.code === 'timeout' ? ' If the operation is slow by design, raise --op-timeout.' : '';
  const message = `no operation succeeded on ${nodes[index]} before the first fault. Last error: ${reason}`;
  throw new UsageError('no-operation-succeeds', message, {
    remedy: `Check the client in the system's module. If only the leader accepts requests, throw \`new NotLeader(hint)\` on the other nodes.${patience}`,
  });
}

/**
 * Every node completes an operation, stays up, and after the `faults` is made a voter again. After
 * the `restart`, the nodes must recover the membership from their disks. `unreplaced` is a node
 * whose replacement could not be finished. Sets `run.recoveredNodes`.
 */
export function nodesServe(run: Run, after: 'faults' | 'restart', unreplaced: string | undefined): Condition {
  const poll = (deadline: Deadline) => new Recovery(run, run.crashes.shortenIfDead(deadline), after, unreplaced).poll();
  return { name: 'nodes-serve', subject: after, check: 'recovery', timeoutMs: run.options.recoveryTimeoutMs, poll };
}

/**
 * Makes the verdict unknown. The mistake may be in the system's definition: in its membership
 * actions, or in the command that starts a joining node.
 */
export function replacementFailed({ node, reason }: UnfinishedReplacement): Condition {
  const poll = async () => ({ ...inDoubt(`${node} could not be replaced: ${reason}`), isLast: true });
  return { name: 'replacement', check: 'recovery', timeoutMs: 0, poll };
}

class Recovery {
  readonly #run: Run;
  readonly #deadline: Deadline;
  readonly #after: 'faults' | 'restart';
  readonly #unreplaced: string | undefined;
  readonly #startNs: number;
  readonly #crashStates: ReadonlyMap<string, () => Promise<CrashState>>;

  /** How long each node took to respond, or null if it never did. */
  readonly #answeredAfterMs: Record<string, number | null>;
  readonly #silent: SilentNode[] = [];
  /** These nodes declined every probe, as with "sold out". They may be right, or be stuck. */
  readonly #declining: string[] = [];
  /** These nodes only redirected the probe to the leader, and report no commit index. */
  readonly #redirecting: string[] = [];

  constructor(run: Run, deadline: Deadline, after: 'faults' | 'restart', unreplaced: string | undefined) {
    const { cluster, crashes } = run;
    this.#run = run;
    this.#deadline = deadline;
    this.#after = after;
    this.#unreplaced = unreplaced;
    this.#startNs = cluster.clock.nowNs();
    this.#crashStates = new Map(cluster.nodes.map((node) => [node, crashes.track(node, deadline)]));
    this.#answeredAfterMs = Object.fromEntries(servingNodes(cluster).map((node) => [node, null]));
  }

  async poll(): Promise<Poll> {
    const run = this.#run;
    const { cluster } = run;
    const nodes = servingNodes(cluster);
    // If the network between the machines is down now, the cluster does not get its full time.
    const initialDownLinks = findDownLinks(cluster).catch(() => []);

    const [membersAfterMs] = await Promise.all([
      this.#awaitVoters(),
      ...nodes.map((node) => this.#awaitResponse(node)),
    ]);
    const endStates = await Promise.all(cluster.nodes.map((node) => this.#awaitStable(node)));
    const crashLooping = cluster.nodes.filter((_, index) => endStates[index] === 'crash-loop');
    run.recoveredNodes = nodes.filter((node) => this.#answeredAfterMs[node] !== null && !crashLooping.includes(node));
    const lacksVoters = membersAfterMs === null;
    if (crashLooping.length > 0 || lacksVoters || this.#silent.length > 0) {
      await requireWorkingHarness(run, await initialDownLinks);
    }

    const allSilent = nodes.flatMap((node) => this.#silent.filter((each) => each.node === node));
    const silent = allSilent.filter(({ node }) => run.requiredNodes.includes(node) || node === this.#unreplaced);
    const warnings = allSilent
      .filter((each) => !silent.includes(each))
      .map((each) => ({ topic: 'damage', sentence: describeDamage(each) }))
      .concat(await this.#describeFailedHooks());
    const exited = allSilent.filter(({ hasExited }) => hasExited).map(({ node }) => node);
    const stats = { answeredAfterMs: this.#answeredAfterMs, membersAfterMs, exited };
    const common = { isLast: true, warnings, stats };

    // The others may need a half-replaced node for a majority, so its exit excuses their silence.
    const isExcused = silent.some(({ node, hasExited }) => node === this.#unreplaced && hasExited);
    if (crashLooping.length === 0 && (isExcused || (silent.length === 0 && !lacksVoters))) {
      return { ...common, ...this.#describeSuccess() };
    }
    const whole = cluster.groups.view(wholeCluster);
    const askedNodes = whole.hasStatus && !cluster.groups.isSharded ? nodes : [];
    const outage = describeOutage({
      since: this.#describeStart(),
      timeoutMs: run.options.recoveryTimeoutMs,
      silent,
      crashLooping,
      lacksVoters,
      exitedMajority: run.crashes.isClusterDead ? run.crashes.exitedNodes : [],
      askedNodes,
      statuses: await whole.statuses(askedNodes),
      unledGroups: run.cluster.groups.hasNamed ? (await groupsAreLed(run).poll(this.#deadline)).summary : undefined,
    });
    return { ...common, ...outage };
  }

  /**
   * Warns of the running nodes for which `ready.node` has not resolved since their latest start. If
   * such a node is silent, that is the likely reason. If it serves, the hook is probably wrong.
   */
  async #describeFailedHooks(): Promise<{ topic: string; sentence: string }[]> {
    const { cluster } = this.#run;
    const isUnready = async (node: string) =>
      cluster.readiness.problemOf(node) !== null && (await cluster.observe(node)).state === 'running';
    const warnings = cluster.nodes.map(async (node) => {
      // A node may serve a moment before its hook resolves.
      await pollUntil(cluster.clock, probeIntervalMs, this.#deadline, async () =>
        (await isUnready(node)) ? null : true,
      );
      if (!(await isUnready(node))) {
        return [];
      }
      const problem = cluster.readiness.problemOf(node);
      return [{ topic: 'ready', sentence: `\`ready.node\` has not succeeded since ${node} last started: ${problem}` }];
    });
    return (await Promise.all(warnings)).flat();
  }

  #describeStart(): string {
    if (this.#after === 'restart') {
      return 'all nodes were restarted';
    }
    if (!this.#run.faults.hasSeenFault) {
      return 'the load ended';
    }
    // Healing can fail because of the system, for example if it refuses to readmit a member.
    const isAnyFaultActive = this.#run.faults.track();
    // The wait begins only when the load has ended too, which may be long after the last heal.
    return `the end of the load and ${isAnyFaultActive() ? 'the last attempt to heal the faults' : 'the faults'}`;
  }

  #describeSuccess(): Poll {
    if (this.#declining.length > 0) {
      const doubt = `${formatList(this.#declining.sort())} declined every operation after the faults, so it is not known whether writes work again`;
      return { gaps: [], doubt };
    }
    const slowestMs = Math.max(0, ...Object.values(this.#answeredAfterMs).filter((afterMs) => afterMs !== null));
    if (this.#after === 'restart') {
      return { gaps: [], summary: `after a final restart of all nodes, within ${slowestMs} ms of their start` };
    }
    const hasCaveat = this.#redirecting.length > 0;
    const caveat = hasCaveat ? `, but ${formatList(this.#redirecting.sort())} only with NotLeader` : '';
    const subject = this.#silent.length === 0 ? 'node' : 'undamaged node';
    const summary = `every ${subject} responded within ${slowestMs} ms after ${this.#describeStart()}${caveat}`;
    return { gaps: [], summary, hasCaveat };
  }

  async #awaitResponse(node: string): Promise<void> {
    const { cluster } = this.#run;
    const crashState = this.#crashStates.get(node)!;
    const completions = await probe(this.#run, node, this.#deadline, crashState);
    const last = completions.at(-1)!;
    const code = last.error?.code;

    if (last.type === 'ok') {
      // A redirect to the leader shows only that this node is alive. Whether it catches up is
      // checked later by its commit index, so note the node if it reports none.
      const isRedirected = last.node !== undefined;
      const [group = wholeCluster] = cluster.groups.groupsOf(node);
      if (isRedirected && (await cluster.groups.view(group).status(node))?.commitIndex === undefined) {
        this.#redirecting.push(node);
      }
      this.#answeredAfterMs[node] = this.#elapsedMs();
    } else if (last.type === 'fail' && code === 'declined') {
      this.#declining.push(node);
      this.#answeredAfterMs[node] = this.#elapsedMs();
    } else if (code === clientBugCode || code === typeErrorCode) {
      const remedy = "Fix the client in the system's module.";
      throw new UsageError(clientBugCode, `client bug on ${node}: ${last.error?.message}`, { remedy });
    } else {
      // Redact the output now, because a secret that is cut in half is no longer recognized.
      const output = redact(await cluster.lastOutput(node).catch(() => ''));
      const hasExited = (await crashState()) === 'exited';
      const isMostlyUnsent = completions.filter(isUnsent).length > completions.length / 2;
      this.#silent.push({ node, code, error: formatError(last), output, hasExited, isMostlyUnsent });
    }
  }

  /** Waits until a node that its supervisor restarted stays up, or clearly does not. */
  async #awaitStable(node: string): Promise<CrashState> {
    const { cluster, perform, workload } = this.#run;
    const crashState = this.#crashStates.get(node)!;
    for (;;) {
      const state = await crashState();
      if (state !== 'restarting') {
        return state;
      }
      // Keep sending operations while waiting, because they may be what crashes the node.
      if (servingNodes(cluster).includes(node)) {
        await perform(node, workload.probe(node));
      }
      await sleep(cluster.clock, probeIntervalMs * cluster.timeScale);
    }
  }

  /**
   * Makes every node a voter again. Resolves to the milliseconds that this took, to null if it
   * failed, or to undefined if the system has no membership changes.
   */
  async #awaitVoters(): Promise<number | null | undefined> {
    const { cluster, options, crashes } = this.#run;
    const timeoutMs = options.recoveryTimeoutMs;
    // A node that has crashed for good cannot catch up, and its crash is the verdict.
    const mayChange = this.#after === 'faults' && this.#unreplaced === undefined && crashes.exitedNodes.length === 0;
    if (!mayChange || cluster.system.actions?.changeMembers === undefined) {
      return undefined;
    }
    do {
      // Once a majority has exited, the wait is cut to `survivorTimeoutMs`. So after the first
      // exit, keep each attempt that short, or it could overrun the shortened deadline.
      const attemptMs = crashes.hasSeenExit ? Math.min(timeoutMs, survivorTimeoutMs) : timeoutMs;
      // Request a change only if one is needed. A needless change could repair a stuck node or a
      // wrong membership, and so hide a bug. `isRestored` is null if there is no leader to ask.
      const isRestored = await areAllVoters(cluster, attemptMs);
      if (isRestored || (isRestored === false && (await restoreMembership(cluster, attemptMs)).ok)) {
        return this.#elapsedMs();
      }
      // Healing has started a crashed node again, so its next exit may come only now.
      if (this.#run.isDecided && crashes.exitedNodes.length > 0) {
        return undefined;
      }
    } while (!this.#deadline.isExpired());
    return null;
  }

  #elapsedMs(): number {
    return Math.round((this.#run.cluster.clock.nowNs() - this.#startNs) / 1e6);
  }
}

/** A node may refuse to run on damaged data, so this is only a warning. */
function describeDamage({ node, hasExited, output, error }: SilentNode): string {
  return hasExited
    ? `${node} refuses to start on its damaged files: ${lastOutputLine(output) ?? 'it printed nothing'}`
    : `${node} serves no clients after damage to its files: ${error}`;
}

/**
 * Retries an operation on a node until it succeeds, the deadline passes or the node has failed
 * permanently. The deadline does not end the wait while a supervisor is restarting the node,
 * because the harness itself causes that delay. Resolves to all completions.
 */
async function probe(
  { cluster, workload, perform }: Run,
  node: string,
  deadline: Deadline,
  crashState: () => Promise<CrashState>,
): Promise<Completion[]> {
  const completions: Completion[] = [];
  for (;;) {
    const completion = await perform(node, workload.probe(node));
    completions.push(completion);
    const state = completion.type === 'ok' ? null : await crashState();
    const isWorthRetrying = state === 'restarting' || (state === 'stable' && !deadline.isExpired());
    if (!isWorthRetrying) {
      return completions;
    }
    await sleep(cluster.clock, probeIntervalMs * cluster.timeScale);
  }
}

function formatError({ error }: Completion): string {
  return error === undefined ? 'none' : `${error.message} (${error.code})`;
}
