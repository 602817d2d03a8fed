import { isPlainAction } from '../../checker/health/actions.ts';
import {
  declarationOf,
  evidenceOf,
  type FaultDeclaration,
  faultEventOf,
  nodesWith,
} from '../../history/fault-events.ts';
import type { NewOperation } from '../../history/operation.ts';

/** Healthy networks have delays up to this long too, so they do not excuse a lack of progress. */
const maxMildDelayMs = 20;

type ActiveFault = FaultDeclaration & { readonly nemesis: string };

/** Tracks which faults are active, and whose data they may have damaged. */
export class FaultMonitor {
  /** The faults whose healing has not ended, oldest first. */
  readonly active = new Map<string, ActiveFault>();
  /** The nodes of each fault that `disturbs` the cluster. They stay if the healing fails. */
  readonly #disturbed = new Map<string, readonly string[]>();
  #disturbanceCount = 0;
  #hasSeenFault = false;
  readonly #damaged = new Set<string>();
  #mayHaveCorruptedFiles = false;

  /**
   * All nodes of an active disk fault count as damaged for now. Its healing lists the nodes whose
   * disk calls it has really affected, and those stay damaged.
   */
  get damagedNodes(): ReadonlySet<string> {
    const atRisk = [...this.active.values()].flatMap((fault) => nodesWith(fault, 'faulty-disk'));
    return new Set([...this.#damaged, ...atRisk]);
  }

  /** Whether a node may rightly refuse to work, even after all faults are healed. */
  get mayHaveCorruptedFiles(): boolean {
    return this.#mayHaveCorruptedFiles;
  }

  get hasSeenFault(): boolean {
    return this.#hasSeenFault;
  }

  /** Whether a fault disturbs the node now, or may have damaged its data. */
  affects(node: string): boolean {
    return [...this.#disturbed.values()].some((nodes) => nodes.includes(node)) || this.damagedNodes.has(node);
  }

  /** Returns a function that says whether a fault has disturbed the cluster since this call. */
  track(): () => boolean {
    const wasDisturbed = this.#disturbed.size > 0;
    const count = this.#disturbanceCount;
    return () => wasDisturbed || this.#disturbanceCount > count;
  }

  observe(operation: NewOperation): void {
    const event = faultEventOf(operation);
    if (event?.phase === 'injecting') {
      const fault = { ...declarationOf(operation), nemesis: event.nemesis };
      this.active.set(event.fault, fault);
      this.#hasSeenFault = true;
      this.#noteDamage(fault);
      if (disturbs(fault)) {
        const slowed = nodesWith(fault, 'slow-disk', 'degraded', 'paused', 'custom');
        this.#disturbed.set(event.fault, [...(fault.hit ?? []), ...slowed]);
        this.#disturbanceCount++;
      }
    } else if (event?.phase === 'injected') {
      this.#noteDamage(evidenceOf(operation));
    } else if (event?.phase === 'healed') {
      const evidence = evidenceOf(operation);
      this.active.delete(event.fault);
      this.#noteDamage(evidence);
      if (!evidence.stillActive) {
        this.#disturbed.delete(event.fault);
      }
    }
  }

  #noteDamage({ effects = [] }: Pick<FaultDeclaration, 'effects'>): void {
    for (const { nodes, wasOnlyFull } of effects.filter((effect) => effect.kind === 'damaged')) {
      for (const node of nodes) {
        this.#damaged.add(node);
        this.#mayHaveCorruptedFiles ||= !wasOnlyFull;
      }
    }
  }
}

/**
 * Whether a fault may hold up a healthy cluster. A mild network delay may not. Neither may an
 * operator's action, such as a snapshot, unless it is combined with a fault that interrupts it.
 */
function disturbs(active: ActiveFault): boolean {
  const { fault, delayMs } = active.target ?? {};
  const isMildDelay = active.nemesis === 'network' && fault === 'delay' && Number(delayMs) <= maxMildDelayMs;
  return !isPlainAction(active) && !isMildDelay;
}
