// Checks what the Raft library hands to the application: payloads, results, backups and the log ID.
// leadership-monitor.ts checks the library's notifications about leaders. The *log ID* is a random
// number that identifies the cluster's log.
//
// The replicated session table keeps each message until the client acknowledges its result, and a
// retry must return that same result.

import type { ProtocolRule, RuleViolation } from '../../checker/protocol.ts';
import type { DeliveredMessage } from '../../raft/deliveries.ts';
import type { NodeId } from '../../raft/protocol/messages.ts';
import type { AppliedState } from '../../raft/protocol/state.ts';
import type { ObservedStep } from '../../raft-rules/monitors/observed-step.ts';
import type { Access, ApplicationObserver } from '../program/node-observer.ts';
import { NodeState } from '../program/node-state.ts';

/** The overlaps that `StateMachine` allows, stated independently of the library's lock. */
function mayOverlap(access: Access, other: Access): boolean {
  return access === 'read' ? other !== 'apply' && other !== 'restore' : access === 'apply' && other === 'stream';
}

/**
 * Checks that calls of the state machine overlap only as allowed, and that none outlasts `stop`.
 */
function accessChecks(report: (problem: string) => void): Pick<ApplicationObserver, 'onAccess' | 'onStopped'> {
  const accesses: Access[] = [];
  let hasStopped = false;
  const checkStopped = (): void => {
    if (hasStopped && accesses.length > 0) {
      report(`runs its state machine's ${accesses[0]} after \`stop\` has resolved`);
    }
  };
  return {
    onAccess: (access) => {
      const other = accesses.find((active) => !mayOverlap(access, active) && !mayOverlap(active, access));
      if (other !== undefined) {
        report(`lets its state machine's ${access} overlap with its ${other}`);
      }
      accesses.push(access);
      checkStopped();
      return () => {
        accesses.splice(accesses.indexOf(access), 1);
      };
    },
    onStopped: () => {
      hasStopped = true;
      checkStopped();
    },
  };
}

export class ApplicationMonitor {
  readonly #onViolation: (violation: RuleViolation) => void;
  /** The highest commit index of any node, and the sessions as of that entry. */
  #commitIndex = 0;
  #committed: AppliedState = { position: 0, sessions: [] };
  /** By position, the result of each message on the first node that applied it. */
  readonly #results = new Map<number, unknown>();
  /** By position, the term of each message's entry. */
  readonly #terms = new Map<number, number>();
  /** The committed messages, in order. */
  readonly #messages: DeliveredMessage[] = [];
  #logId: number | null = null;

  constructor(onViolation: (violation: RuleViolation) => void) {
    this.#onViolation = onViolation;
  }

  /** Called after each protocol step of any node. Records what the step has newly committed. */
  stepped({ after: { commitIndex, applied, log }, effects }: ObservedStep): void {
    if (commitIndex <= this.#commitIndex) {
      return;
    }
    this.#commitIndex = commitIndex;
    this.#committed = applied;
    const deliveries = effects.flatMap((effect) => (effect.type === 'deliver' ? effect.deliveries : []));
    for (const delivery of deliveries) {
      if (delivery.position === this.#messages.length + 1) {
        this.#messages.push(delivery);
      }
    }
    for (const { index, position } of deliveries.filter((delivery) => delivery.index >= log.first)) {
      this.#terms.set(position, log.get(index).term);
    }
  }

  /** Creates the observer for a node that is starting. */
  observer(node: NodeId, onRestore: ApplicationObserver['onRestore']): ApplicationObserver {
    const report = (rule: ProtocolRule, problem: string): void =>
      this.#onViolation({ rule, nodes: [node], sentence: `${node} ${problem}` });
    /**
     * The positions of each session's messages, in call order. A position is 0 until it is known.
     */
    const sessions = new Map<number, number[]>();

    return {
      onApplied: ({ position, payload }, result) => {
        // A payload must have its own buffer, or the application could reach unrelated bytes.
        if (payload.buffer.byteLength !== payload.length) {
          report('same-delivery', `delivers the message at position ${position} as a view into a larger buffer`);
        }
        this.#results.getOrInsert(position, result);
      },

      // Any node may be started on a store, and trusts its position without further evidence.
      onStored: (position, state) => {
        const expected = new NodeState();
        for (const message of this.#messages.slice(0, position)) {
          expected.apply(message);
        }
        if (expected.position === position && Buffer.compare(expected.snapshot(), state) !== 0) {
          report('application', `has a store at position ${position} whose state does not follow from those messages`);
        }
      },

      ...accessChecks((problem) => report('application', problem)),
      onRestore,

      // A session's messages must be delivered in the order in which they were sent. The returned
      // callback receives the new message's position.
      onSessionMessage: (session) => {
        const positions = sessions.getOrInsertComputed(session, () => []);
        const call = positions.push(0) - 1;
        return (position) => {
          // The known positions ascend, so of the earlier calls only the nearest one matters.
          const previous = positions.findLast((other, index) => index < call && other > 0) ?? 0;
          const swapped =
            previous > position ? previous : positions.slice(call).find((other) => other > 0 && other < position);
          positions[call] = position;
          if (swapped !== undefined) {
            report(
              'delivered-once',
              `gets its session's messages at positions ${position} and ${swapped} delivered out of order`,
            );
          }
        };
      },
      onResult: ({ position, result }) => {
        if (this.#isInSession(position) && JSON.stringify(result) !== JSON.stringify(this.#results.get(position))) {
          report('delivered-once', `returns another result than the first for the message at position ${position}`);
        }
      },
      onResultUnknown: (position) => {
        if (this.#isInSession(position)) {
          report('spurious-error', `lacks the result at position ${position}, which its session has not acknowledged`);
        }
      },

      // A job that runs only while its node leads in `term` must not get a message into another
      // term.
      onLeaderMessage: (term, position) => {
        const appendedIn = this.#terms.get(position) ?? term;
        if (appendedIn !== term) {
          report(
            'current-leader',
            `broadcast a message from a leader-only job in term ${term}, but it was appended in term ${appendedIn}`,
          );
        }
      },

      // A backup must contain every message that was committed before it began.
      onBackup: () => {
        const committed = this.#committed.position;
        return (position) => {
          if (position < committed) {
            report('fresh-read', `backs up ${position} messages, although ${committed} were committed before the call`);
          }
        };
      },

      onLogId: (logId) => {
        this.#logId ??= logId;
        if (logId !== null && logId !== this.#logId) {
          report('same-delivery', `reports the log ID ${logId}, although the cluster's is ${this.#logId}`);
        }
      },
    };
  }

  /** Whether the message is still in the session table, so that every node must know its result. */
  #isInSession(position: number): boolean {
    return this.#committed.sessions.some(({ delivered }) => delivered.some((message) => message.position === position));
  }
}
