import { declarationOf, evidenceOf, faultEventOf, nodesWith } from '../../history/fault-events.ts';
import type { NewOperation } from '../../history/operation.ts';

/** Tracks the nodes whose data a fault may have damaged. */
export class DamageMonitor {
  readonly #damaged = new Set<string>();
  /**
   * The nodes of each active disk fault, which all count as damaged for now. The event that records
   * the healing lists the nodes whose disk calls the fault really affected, and those stay damaged.
   */
  readonly #atRisk = new Map<string, readonly string[]>();

  get nodes(): ReadonlySet<string> {
    return new Set([...this.#damaged, ...[...this.#atRisk.values()].flat()]);
  }

  observe(operation: NewOperation): void {
    const event = faultEventOf(operation);
    if (event === null) {
      return;
    }
    const { effects } = event.phase === 'injecting' ? declarationOf(operation) : evidenceOf(operation);
    for (const node of nodesWith({ effects }, 'damaged')) {
      this.#damaged.add(node);
    }
    if (event.phase === 'injecting') {
      this.#atRisk.set(event.fault, nodesWith({ effects }, 'faulty-disk'));
    } else if (event.phase === 'healed') {
      this.#atRisk.delete(event.fault);
    }
  }
}
