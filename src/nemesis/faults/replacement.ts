// The fault `membership:shape=wipe` replaces a node as operators do. Injecting the fault removes
// the node from the cluster. Healing adds the node again, erases its data, and starts it with
// the instruction to join the running cluster instead of bootstrapping a new one.
//
// Requests may be refused or time out, so each step is repeated until it succeeds. The invariants:
//
// - A node is wiped only after its removal has been confirmed while it was down.
// - Once removed, it stays down until it is added, even if another fault tries to restart it.
// - One node is replaced at a time. If other faults keep a replacement from finishing, it is
//   continued before the next replacement, or in the recovery phase.
// - No node is replaced while another replica of its groups has yet to recover from an erasure.

import { present } from '../../base/assert.ts';
import { type Deadline, deadlineAfter, pollUntil } from '../../base/ports/clock.ts';
import { lastOutputLine } from '../../checker/verdict.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import type { Maintenance } from '../../cluster/maintenance.ts';
import { plannedNodes, runAdmin } from '../../cluster/membership.ts';
import type { Caveat } from '../../history/event-values.ts';
import type { Evidence, Fault } from '../nemesis.ts';
import { hitting } from '../targets.ts';
import { type MissingCopy, missingCopiesOf } from './missing-copies.ts';
import { hasExitedByItself } from './outage.ts';
import { isServing } from './rolling.ts';

const retryIntervalMs = 250;
const removeTimeoutMs = 5000;
/** This timeout is longer than other faults usually keep a majority down. */
const joinTimeoutMs = 30_000;

/** The latest replacement in each cluster. */
const replacements = new WeakMap<Cluster, Replacement>();

/**
 * Creates the fault. The node's removal is always requested after the node is killed. If
 * `isRunning` is set, it is also requested before, while the node still runs.
 */
export function createReplacement(node: string, isRunning: boolean, cluster: Cluster): Fault {
  const replacement = new Replacement(node, cluster);
  const after = (timeoutMs: number) => deadlineAfter(cluster.clock, timeoutMs * cluster.timeScale);
  const missing = missingCopiesOf(cluster);
  const findErasure = () =>
    cluster.maintenance?.heldDown.has(node)
      ? 'another fault is changing its files'
      : missing.beside(node).find(({ cause }) => cause === 'erasure')?.reason;
  let hasBegun = false;

  return {
    description: `wipe ${node}: it is ${isRunning ? 'removed' : 'killed, removed'}, wiped and added`,
    title: `remove ${node} from the cluster, erase its data, and add it back`,
    effects: [{ kind: 'reconfigured', nodes: [node] }],
    ...hitting(cluster, [node]),

    inject: async () => {
      await finishReplacement(cluster, after(joinTimeoutMs));
      if (findErasure() !== undefined) {
        await missing.refresh(node);
      }
      const previous = replacements.get(cluster);
      const obstacle = previous !== undefined && previous.step !== 'done' ? previous.reason : findErasure();
      if (obstacle !== undefined) {
        return { evidence: [`${node}: spared, as ${obstacle}`], effective: false, observed: {} };
      }

      hasBegun = true;
      missing.add(replacement);
      replacements.set(cluster, replacement);
      await replacement.remove(isRunning, after(removeTimeoutMs));
      return replacement.takeEvidence();
    },

    heal: async () => {
      if (!hasBegun) {
        return { evidence: [], effective: false, observed: {} };
      }
      await replacement.finish(after(joinTimeoutMs));
      return {
        ...replacement.takeEvidence(),
        warnings: replacement.warnings(),
        stillActive: replacement.step === 'done' ? undefined : true,
      };
    },
  };
}

/** Continues an unfinished replacement, if any. If it still fails, resolves to the reason. */
export async function finishReplacement(
  cluster: Cluster,
  deadline: Deadline,
): Promise<UnfinishedReplacement | undefined> {
  const replacement = replacements.get(cluster);
  await replacement?.finish(deadline);
  if (replacement === undefined || replacement.step === 'done') {
    return undefined;
  }
  return { node: replacement.node, reason: replacement.obstacle };
}

export interface UnfinishedReplacement {
  readonly node: string;
  readonly reason: string;
}

class Replacement implements MissingCopy {
  readonly node: string;
  readonly cause = 'membership';
  readonly reason: string;
  step: 'remove' | 'add' | 'join' | 'done' = 'remove';
  /** Why the last attempt at `step` failed. */
  obstacle = '';
  readonly #cluster: Cluster;
  readonly #maintenance: Maintenance;
  readonly #evidence = new Set<string>();
  /**
   * Whether a step is in progress. Two faults may be advancing this replacement at once, and must
   * not both attempt a step.
   */
  #isBusy = false;
  #requestCount = 0;
  /** Describes the last time that the new node exited while joining. This becomes a warning. */
  #joinExit: Caveat | undefined;
  /** The commit index that the new node must reach. */
  #goalIndex: number | undefined;

  constructor(node: string, cluster: Cluster) {
    this.node = node;
    this.reason = `${node} is still being replaced`;
    this.#cluster = cluster;
    this.#maintenance = present(cluster.maintenance, 'the backend supports this fault');
  }

  async remove(isRunning: boolean, deadline: Deadline): Promise<void> {
    const { node } = this;
    this.#isBusy = true;
    // A node may exit when it is removed, and if it cannot reach the cluster that it is to join.
    this.#maintenance.mayExit.add(node);
    if (isRunning && (await this.#request('removeMember'))) {
      this.#evidence.add('removed before it was killed');
    }
    this.#maintenance.heldDown.add(node);
    await this.#cluster.kill(node);
    this.#isBusy = false;

    await this.#advanceUntil(() => this.step !== 'remove', deadline);
  }

  async isBack(): Promise<boolean> {
    return this.step === 'done';
  }

  finish(deadline: Deadline): Promise<void> {
    return this.#advanceUntil(() => this.step === 'done', deadline);
  }

  /**
   * Warns if the new node exited or was slow to join. Neither fails the run, because the cause may
   * be another fault and not a bug.
   */
  warnings(): Caveat[] {
    const late = `a replacement was still at its step "${this.step}" when its fault ended, and had to go on afterwards`;
    return [this.#joinExit ?? [], this.step === 'done' ? [] : late].flat();
  }

  /** Returns what has happened since the last call. */
  takeEvidence(): Evidence {
    const evidence = [...this.#evidence].map((sentence) => `${this.node}: ${sentence}`);
    this.#evidence.clear();
    return { evidence, effective: this.step !== 'remove', observed: { step: this.step } };
  }

  async #advanceUntil(isReached: () => boolean, deadline: Deadline): Promise<void> {
    const { clock, timeScale } = this.#cluster;
    await pollUntil(clock, retryIntervalMs * timeScale, deadline, async () => {
      if (!isReached() && !this.#isBusy) {
        this.#isBusy = true;
        await this.#attemptStep();
        this.#isBusy = false;
      }
      return isReached() || null;
    });
  }

  async #attemptStep(): Promise<void> {
    const { node, step } = this;
    if (step === 'remove' && (await this.#request('removeMember'))) {
      this.#enter('add', 'removed');
    } else if (step === 'add' && (await this.#request('addMember'))) {
      // A wipe creates the new container, whose command may need an id that `addMember` has got.
      await this.#maintenance.wipe(node);
      this.#maintenance.heldDown.delete(node);
      await this.#cluster.restart(node);
      this.#enter('join', 'started on an empty disk');
    } else if (step === 'join' && (await this.#hasJoined())) {
      this.#maintenance.mayExit.delete(node);
      this.#enter('done', 'has joined, and is ready');
    }
  }

  #enter(step: Replacement['step'], evidence: string): void {
    this.step = step;
    // This is the default reason, which `#hasJoined` leaves in place while it waits.
    this.obstacle = 'it has not caught up as a voter';
    this.#evidence.add(evidence);
  }

  #fail(obstacle: string): false {
    this.obstacle = obstacle;
    this.#evidence.add(obstacle);
    return false;
  }

  /**
   * Requests the change, and resolves to whether it succeeded. The request goes to the leader,
   * because a follower might forward it so late that it undoes a later step. If the system has no
   * `status` to show its leader, the other nodes are asked in turn.
   */
  async #request(action: 'removeMember' | 'addMember'): Promise<boolean> {
    const cluster = this.#cluster;
    const { actions } = cluster.system;
    if (actions?.[action] === undefined) {
      return true;
    }

    const others = servingNodes(cluster).filter((node) => node !== this.node);
    const nextInTurn = others[this.#requestCount++ % others.length]!;
    const viaNode = cluster.groups.whole.hasStatus ? await cluster.groups.whole.leader('normal') : nextInTurn;
    if (viaNode === null) {
      return this.#fail(`no leader for ${action}`);
    }
    const member = plannedNodes(cluster, [this.node])[0]!;
    const outcome = await runAdmin(cluster, viaNode, (all, node) => all[action]?.(node, member, cluster.plan));
    return outcome.ok || this.#fail(`${action} failed on ${outcome.error.message}`);
  }

  async #hasJoined(): Promise<boolean> {
    const cluster = this.#cluster;
    const { node } = this;
    const { detail, exitCode } = await cluster.observe(node);
    // If another fault has killed the node, that fault restarts it.
    if (hasExitedByItself({ exitCode })) {
      const output = lastOutputLine(await cluster.lastOutput(node)) ?? 'none';
      this.obstacle = `it ${detail}, last output: ${output}`;
      this.#joinExit = {
        topic: 'join-exit',
        sentence: `${node} ${detail} while it joined, and was started again: ${output}`,
      };
      this.#evidence.add(`started again, as it ${detail}`);
      await cluster.restart(node);
      return false;
    }
    if (!(await isServing(cluster, node))) {
      return false;
    }
    if (!cluster.groups.whole.hasStatus) {
      return true;
    }

    const leader = await cluster.groups.whole.leaderStatus('normal');
    const own = await cluster.groups.whole.status(node, 'normal');
    if (leader === null || own === null) {
      return false;
    }
    this.#goalIndex ??= leader.commitIndex ?? 0;
    const isVoter = leader.members?.some(({ id, role }) => id === node && role === 'voter') ?? true;
    return isVoter && (own.commitIndex ?? this.#goalIndex) >= this.#goalIndex;
  }
}
