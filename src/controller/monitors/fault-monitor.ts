import { excuseOf, unconfirmedNodes } from '../../checker/health/excuses.ts';
import {
  declarationOf,
  evidenceOf,
  type FaultDeclaration,
  faultEventOf,
  nodesWith,
} from '../../history/fault-events.ts';
import type { NewOperation } from '../../history/operation.ts';

type ActiveFault = FaultDeclaration & { readonly nemesis: string };

/** Tracks which faults are active, and whose data they may have damaged. */
export class FaultMonitor {
  /** The faults whose healing has not ended, oldest first. */
  readonly active = new Map<string, ActiveFault>();
  /** The nodes that a healed fault may yet remove from the cluster. */
  readonly unconfirmed = new Set<string>();
  /** The faults that excuse failures. They stay if the healing fails. */
  readonly #disturbed = new Map<string, ActiveFault>();
  /** The active faults whose injection took effect. */
  readonly #effective = new Set<string>();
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
    return (
      this.#disturbed.values().some((fault) => excuseOf(fault, [node]) === 'failure') || this.damagedNodes.has(node)
    );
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
      if (excuseOf(fault) === 'failure') {
        this.#disturbed.set(event.fault, fault);
        this.#disturbanceCount++;
      }
    } else if (event?.phase === 'injected') {
      const evidence = evidenceOf(operation);
      this.#noteDamage(evidence);
      // A single request counts as effective even if it has timed out.
      if (evidence.effective && !evidence.observed?.error) {
        this.#effective.add(event.fault);
      }
    } else if (event?.phase === 'healed') {
      const evidence = evidenceOf(operation);
      const tookEffect = this.#effective.delete(event.fault) || evidence.effective === true;
      for (const node of unconfirmedNodes(this.active.get(event.fault) ?? {}, tookEffect)) {
        this.unconfirmed.add(node);
      }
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
