import type { NewOperation, Operation } from '../../../src/history/operation.ts';

export { unlimited } from '../../../src/checker/budget.ts';

/**
 * An operation to record: its invocation and its completion. `type` is null if it never completes.
 */
export interface OperationSpec extends Pick<NewOperation, 'f' | 'key' | 'node' | 'error'> {
  readonly input: unknown;
  readonly type: 'ok' | 'fail' | null;
  readonly output: unknown;
}

/**
 * A successful operation. A read returns `value`; any other operation takes it as input and echoes
 * it.
 */
export function ok(f: string, value: unknown): OperationSpec {
  return { f, input: f === 'read' || f === 'get' ? null : value, type: 'ok', output: value };
}

export function failed(f: string, value: unknown, code?: string): OperationSpec {
  return {
    f,
    input: value,
    type: 'fail',
    output: value,
    ...(code === undefined ? {} : { error: { code, message: '' } }),
  };
}

/** An operation that never completes. */
export function pending(f: string, value: unknown): OperationSpec {
  return { f, input: value, type: null, output: null };
}

/** Records the operations sequentially, each with its own process. */
export function recorded(...specs: readonly OperationSpec[]): Operation[] {
  const history: Operation[] = [];
  specs.forEach(({ f, input, type, output, error, ...rest }, process) => {
    history.push({ index: history.length, type: 'invoke', process, f, ...rest, value: input });
    if (type === null) {
      return;
    }
    const end = error === undefined ? {} : { error };
    history.push({ index: history.length, type, process, f, ...rest, value: output, ...end });
  });
  return history;
}
