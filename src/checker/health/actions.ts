// Reads how the operator's actions went. One that fails is no anomaly, but it tests nothing.

import { recordOf } from '../../base/value-checks.ts';
import type { Operation } from '../../history/operation.ts';
import type { FaultRecord } from '../verdict.ts';

/** Reads the action of a fault, if it has one, from the two records of its injection. */
export function readAction(invocation: Operation, completion: Operation | null): FaultRecord['action'] {
  const { name, node, fault, point } = recordOf(recordOf(invocation.value)['action']);
  if (typeof name !== 'string') {
    return undefined;
  }
  const { error, reached } = recordOf(recordOf(completion?.value)['observed']);
  return {
    name,
    node: String(node),
    error: typeof error === 'string' || error === null ? error : undefined,
    fault: typeof fault === 'string' ? fault : undefined,
    reached: reached === true,
    point: typeof point === 'string' ? point : undefined,
  };
}

export function actionWarnings(faults: readonly FaultRecord[]): readonly string[] {
  const all = faults.flatMap(({ action }) => action ?? []);
  return [...new Set(all.map(({ name }) => name))].flatMap((name) => {
    const runs = all.filter((run) => run.name === name);
    const lastError = runs.findLast(({ error }) => typeof error === 'string')?.error;
    if (lastError !== undefined && runs.every(({ error }) => error !== null)) {
      return [`the action ${name} never succeeded: ${lastError}`];
    }
    const isAlwaysMissed = runs.some(({ fault }) => fault !== undefined) && !runs.some(({ reached }) => reached);
    return isAlwaysMissed ? [`the action ${name} never reached a breakpoint, so no fault came inside it`] : [];
  });
}
