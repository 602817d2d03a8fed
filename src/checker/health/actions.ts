// Reads how the operator's actions went. One that fails is no anomaly, but it tests nothing.

import { recordOf } from '../../base/value-checks.ts';
import type { Operation } from '../../history/operation.ts';
import type { FaultRecord } from '../verdict.ts';

/** Reads the two records of a `start-action` operation. */
export function readAction(invocation: Operation, completion: Operation | null): FaultRecord['action'] {
  const { action, node, strike } = recordOf(recordOf(invocation.value)['target']);
  const { fault } = recordOf(strike);
  const { error, reached } = recordOf(recordOf(completion?.value)['observed']);
  return {
    name: String(action),
    node: String(node),
    error: typeof error === 'string' || error === null ? error : undefined,
    fault: typeof fault === 'string' ? fault : undefined,
    reached: reached === true,
  };
}

/** The kind of fault that the nodes suffered, which for an action is the fault inside it. */
export function faultKindOf({ nemesis, action }: FaultRecord): string {
  return action?.fault ?? nemesis;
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
