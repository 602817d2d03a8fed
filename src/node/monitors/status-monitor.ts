import { latestConfiguration } from '../../raft/protocol/configuration.ts';
import type { NodeId } from '../../raft/protocol/messages.ts';
import { leaderOf, type State } from '../../raft/protocol/state.ts';
import type { Raft } from '../../raft/raft.ts';
import type { FollowerStatus } from '../../raft/status.ts';
import type { ObservedStep } from '../../raft-rules/monitors/observed-step.ts';
import { followersOf } from './followers.ts';

/**
 * The interval between comparisons, in protocol steps. Checking every step is unnecessary, because
 * a wrong value tends to persist.
 */
const stepsPerCheck = 32;

/**
 * Checks that a node's `status()` and `metrics()` match its protocol state. It also checks the
 * number of *unapplied* messages, those that are waiting for the state machine. A follower's
 * acknowledgements must not understate that number, and the leader's `status()` must show the
 * number that the follower sent. Each start of a node gets a new monitor.
 */
export class StatusMonitor {
  readonly #report: (problem: string) => void;
  #raft: Pick<Raft, 'status' | 'metrics'> | null = null;
  #steps = 0;
  #elections = 0;
  /** The last term in which this node knew of a leader, and the number of such terms so far. */
  readonly #led = { term: 0, count: 0 };
  /** The unapplied messages in each follower's last acknowledgement to this leader. */
  readonly #unapplied = new Map<NodeId, number>();

  constructor(report: (problem: string) => void) {
    this.#report = report;
  }

  onStarted(raft: Pick<Raft, 'status' | 'metrics'>): void {
    this.#raft = raft;
  }

  onStopped(): void {
    if (this.#raft !== null) {
      this.#compare('metrics()', this.#raft.metrics(), { up: 0, isLeader: 0, hasLeader: 0 });
    }
  }

  /**
   * Checks a protocol step. `unapplied` is a lower bound on the number of messages that were
   * waiting for the state machine when the step began.
   */
  stepped(step: ObservedStep, unapplied: number): void {
    const { before, after } = step;
    if (unapplied > 0) {
      this.#checkAcknowledgements(step, unapplied);
    }
    this.#trackAcknowledgements(step);
    if (after.role.name === 'candidate' && after.term > before.term) {
      this.#elections++;
    }
    if (after.term > this.#led.term && leaderOf(after) !== null) {
      this.#led.term = after.term;
      this.#led.count++;
    }

    this.#steps++;
    if (this.#raft !== null && this.#steps % stepsPerCheck === 0) {
      this.#checkReports(this.#raft, after);
    }
  }

  #checkAcknowledgements({ effects }: ObservedStep, unapplied: number): void {
    for (const effect of effects) {
      if (effect.type !== 'send' || effect.message.kind !== 'append-accepted') {
        continue;
      }
      const reported = effect.message.applyLag?.messages ?? 0;
      if (reported < unapplied) {
        this.#report(`tells ${effect.to} that it has ${reported} messages to apply, although it has ${unapplied}`);
      }
    }
  }

  #trackAcknowledgements({ before, after, events }: ObservedStep): void {
    if (after.role.name !== before.role.name || after.configurations !== before.configurations) {
      this.#unapplied.clear();
      return;
    }
    for (const event of events) {
      if (event.type === 'receive' && event.message.kind === 'append-accepted' && event.message.term === after.term) {
        this.#unapplied.set(event.from, event.message.applyLag?.messages ?? 0);
      }
    }
  }

  #checkReports(raft: Pick<Raft, 'status' | 'metrics'>, state: State): void {
    const { role, term, log, durableIndex, commitIndex, snapshot, configurations } = state;
    const common = { term, lastIndex: log.last, durableIndex, commitIndex, snapshotIndex: snapshot?.index ?? 0 };
    const leader = leaderOf(state);
    const unappliedMessages = state.applyLag?.messages ?? 0;

    const metrics = raft.metrics();
    const isLeader = Number(role.name === 'leader');
    const hasLeader = Number(leader !== null);
    this.#compare('metrics()', metrics, {
      up: 1,
      isLeader,
      hasLeader,
      unappliedMessages,
      electionsTotal: this.#elections,
      ...common,
    });
    if (metrics.leaderChangesTotal < this.#led.count) {
      this.#report(`reports ${metrics.leaderChangesTotal} leader changes, although it has seen ${this.#led.count}`);
    }

    const status = raft.status();
    this.#compare('status()', status, {
      role: role.name,
      leader,
      members: latestConfiguration(state),
      membersAreCommitted: configurations.at(-1)!.index <= commitIndex,
      transferringTo: role.name === 'leader' ? (role.transfer?.to ?? null) : null,
      ...common,
    });
    this.#checkFollowers(status.followers, state);
  }

  /**
   * Checks what `status()` says about each follower. A follower counts as active until it has
   * missed two of the leader's quorum checks, which run once per election timeout.
   */
  #checkFollowers(reported: readonly FollowerStatus[] | null, state: State): void {
    const followers = followersOf(state);
    const length = state.role.name === 'leader' ? followers.length : null;
    this.#compare('status().followers', { length: reported?.length ?? null }, { length });

    for (const [index, { id, role, progress }] of followers.entries()) {
      const { match, mode, missedQuorumChecks, applyLag } = progress;
      const unapplied = this.#unapplied.get(id) ?? applyLag?.messages ?? 0;
      this.#compare<Partial<FollowerStatus>>(`status().followers[${index}]`, reported?.[index] ?? {}, {
        id,
        role,
        isActive: missedQuorumChecks < 2,
        match,
        unapplied,
        lag: state.log.last - match + unapplied,
        snapshot: mode.name === 'snapshot' ? { index: mode.snapshot.index, receivedBytes: mode.offset } : null,
      });
    }
  }

  #compare<Fields extends object>(source: string, reported: Fields, expected: Partial<NoInfer<Fields>>): void {
    for (const name of Object.keys(expected) as (keyof Fields & string)[]) {
      if (reported[name] !== expected[name] && JSON.stringify(reported[name]) !== JSON.stringify(expected[name])) {
        this.#report(
          `reports ${source}.${name} as ${JSON.stringify(reported[name])}, although it is ${JSON.stringify(expected[name])}`,
        );
      }
    }
  }
}
