import * as fc from 'fast-check';
import { test } from 'vitest';
import type { NewOperation, Operation } from '../../../src/history/operation.ts';
import { scaled, testSeed } from '../../support/scale.ts';
import { Choices } from '../choices.ts';

// A failing run prints its seed and the shrunk choices. Set `RAFT_CHAOS_TEST_SEED` to reproduce it.
const seed = testSeed();
const decisions = fc.array(fc.nat(119), { minLength: 20, maxLength: 200, size: 'max' });

/** `runs` is the number at the nightly scale of 20. */
export function checkRandomly(name: string, runs: number, property: (choices: Choices) => void): void {
  const numRuns = scaled(runs / 20);
  test(`${name} (seed ${seed})`, async () => {
    await fc.assert(
      fc.property(decisions, (numbers) => property(new Choices(numbers))),
      { numRuns, seed },
    );
  });
}

/** A shared object: how to generate the next operation, and how to apply it. */
export interface Shared {
  next(choices: Choices): Pick<Operation, 'f' | 'key' | 'value'>;
  apply(operation: Pick<Operation, 'f' | 'key' | 'value'>, process: number): unknown;
}

type Client =
  | { readonly state: 'idle' }
  | { readonly state: 'begun'; readonly operation: Pick<Operation, 'f' | 'key' | 'value'> }
  | { readonly state: 'applied'; readonly operation: Pick<Operation, 'f' | 'key' | 'value'>; readonly value: unknown };

/** A linearizable history of three clients on one object, including crashes and failures. */
export function randomHistory(choices: Choices, shared: Shared, steps: number): Operation[] {
  const history: Operation[] = [];
  const record = (operation: NewOperation): void => {
    const index = history.length;
    history.push({ index, time: index * 1e6, ...operation });
  };
  const clients: Client[] = [{ state: 'idle' }, { state: 'idle' }, { state: 'idle' }];
  const processes = clients.map((_, at) => at);
  for (let step = 0; step < steps; step++) {
    const at = choices.below(clients.length);
    const client = clients[at]!;
    const process = processes[at]!;
    const finish = (completion: Pick<NewOperation, 'type' | 'value'>): void => {
      if (client.state === 'idle') {
        return;
      }
      record({ process, f: client.operation.f, ...keyOf(client.operation), ...completion });
      clients[at] = { state: 'idle' };
      if (completion.type === 'info') {
        processes[at] = process + clients.length;
      }
    };
    if (client.state === 'idle') {
      const operation = shared.next(choices);
      record({ type: 'invoke', process, ...operation });
      clients[at] = { state: 'begun', operation };
    } else if (client.state === 'begun') {
      const roll = choices.below(10);
      if (roll === 0) {
        finish({ type: 'fail', value: client.operation.value });
      } else if (roll === 1) {
        finish({ type: 'info', value: client.operation.value });
      } else {
        clients[at] = { ...client, state: 'applied', value: shared.apply(client.operation, process) };
      }
    } else if (choices.below(10) === 0) {
      finish({ type: 'info', value: client.operation.value });
    } else {
      finish({ type: 'ok', value: client.value });
    }
  }
  return history;
}

function keyOf({ key }: Pick<Operation, 'key'>): Pick<Operation, 'key'> {
  return key === undefined ? {} : { key };
}

/** Returns the same history with some response values mutated by the given function. */
export function mutated(
  history: readonly Operation[],
  choices: Choices,
  change: (operation: Operation, choices: Choices) => unknown,
): Operation[] {
  const count = choices.below(3);
  const copy = [...history];
  for (let i = 0; i < count && copy.length > 0; i++) {
    const at = choices.below(copy.length);
    const operation = copy[at]!;
    if (operation.type === 'ok') {
      copy[at] = { ...operation, value: change(operation, choices) };
    }
  }
  return copy;
}

/** Pairs operations independently of the code under test. */
export function bruteForcePairs(history: readonly Operation[], f: string) {
  return history
    .filter((operation) => operation.type === 'invoke' && operation.f === f)
    .map((invocation) => {
      const completion = history.find(
        ({ index, process }) => index > invocation.index && process === invocation.process,
      );
      return { invocation, completion, isOk: completion?.type === 'ok', hasFailed: completion?.type === 'fail' };
    });
}

/** Builds a history from events such as `['invoke', 0, 'add', 1]`, one millisecond apart. */
export function script(
  ...operations: readonly (readonly [
    type: Operation['type'],
    process: Operation['process'],
    f: string,
    value?: unknown,
    key?: string | number | undefined,
  ])[]
): Operation[] {
  return operations.map(([type, process, f, value, key], index) => ({
    index,
    time: index * 1e6,
    type,
    process,
    f,
    ...(key === undefined ? {} : { key }),
    ...(value === undefined ? {} : { value }),
  }));
}

/** Builds a sequential history in which every operation succeeds. */
/** A run: the load, the recovery of the system, and the final reads. */
export function wholeRun(load: readonly Operation[], finalReads: readonly Operation[]): Operation[] {
  const recovery = { index: 0, process: 'nemesis', type: 'info', f: 'recovery', value: {} } as const;
  return [...load, recovery, ...finalReads].map((operation, index) => ({ ...operation, index }));
}

export function sequential(
  ...operations: readonly (readonly [
    process: number,
    f: string,
    input: unknown,
    output: unknown,
    key?: string | number | undefined,
  ])[]
): Operation[] {
  return script(
    ...operations.flatMap(([process, f, input, output, key]) => [
      ['invoke', process, f, input, key] as const,
      ['ok', process, f, output, key] as const,
    ]),
  );
}
