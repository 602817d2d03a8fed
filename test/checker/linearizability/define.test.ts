import { describe, expect, it } from 'vitest';
import { checkLinearizability, getModel } from '../../../src/checker/linearizability/check.ts';
import { defineModel } from '../../../src/checker/linearizability/define.ts';
import { ok, pending, recorded } from './histories.ts';

let calls = 0;

/** A register that keeps the maximum of all offered values. */
const maximum = defineModel<number>({
  name: 'maximum',
  functions: ['offer', 'read'],
  reads: ['read'],
  initial: 0,
  step: (state, { f, input, output }) => {
    if (f === 'offer') {
      return Math.max(state, input as number);
    }
    return output === undefined || output === state ? state : undefined;
  },
});

const accounts = defineModel<number>({
  name: 'accounts',
  functions: ['deposit', 'balance'],
  reads: ['balance'],
  initial: 0,
  step: (state, { f, input, output }) => {
    const [, amount] = input as [string, number];
    if (f === 'deposit') {
      return state + amount;
    }
    return output === state ? state : undefined;
  },
  partition: (_, input) => (input as [string, number])[0],
});

describe('a user-defined model', () => {
  it('decides histories', () => {
    expect(checkLinearizability(recorded(ok('offer', 3), ok('offer', 2), ok('read', 3)), maximum).valid).toBe(true);
    const result = checkLinearizability(recorded(ok('offer', 3), ok('offer', 2), ok('read', 2)), maximum);
    expect(result).toMatchObject({ valid: false, anomalies: [{ kind: 'nonlinearizable', operations: [0, 1, 4, 5] }] });
    expect(result.anomalies[0]?.sentence).toMatchSnapshot();
  });

  it('treats operations that never returned as optional', () => {
    expect(checkLinearizability(recorded(pending('offer', 3), ok('read', 3), ok('read', 3)), maximum).valid).toBe(true);
    expect(checkLinearizability(recorded(pending('offer', 3), ok('read', 3), ok('read', 0)), maximum).valid).toBe(
      false,
    );
  });

  it('checks each partition separately', () => {
    const balance = (who: string, value: number) => ({ ...ok('balance', value), input: [who, 0] });
    const history = recorded(ok('deposit', ['a', 1]), ok('deposit', ['b', 2]), balance('a', 1), balance('b', 0));
    const result = checkLinearizability(history, accounts);
    expect(result).toMatchObject({ valid: false, anomalies: [{ operations: [2, 3, 6, 7] }] });
  });

  it('distinguishes states that are Maps or Sets by their contents', () => {
    const names = defineModel<ReadonlyMap<string, ReadonlySet<number>>>({
      name: 'names',
      functions: ['name', 'named'],
      reads: ['named'],
      initial: new Map(),
      step: (state, { f, input, output }) => {
        if (f === 'named') {
          return output === [...state.values()].filter((held) => held.size > 0).length ? state : undefined;
        }
        const [name, number] = input as [string, number];
        return new Map([...state, [name, new Set([...(state.get(name) ?? []), number])]]);
      },
    });
    const valid = recorded(ok('name', ['a', 1]), ok('name', ['b', 2]), ok('named', 2));
    expect(checkLinearizability(valid, names).valid).toBe(true);
    expect(checkLinearizability(recorded(ok('name', ['a', 1]), ok('named', 2)), names).valid).toBe(false);
    const wrote = recorded({ ...ok('write', new Map([[1, 2]])) }, ok('read', new Map([[1, 3]])));
    expect(checkLinearizability(wrote, getModel('register')).valid).toBe(false);
  });

  it.each([
    ['throws', (): number => JSON.parse('{'), /step threw SyntaxError: .* in state 0 \(offer of 3\)/],
    ['depends on more than its arguments', () => calls++, /step is not deterministic/],
    ['returns a promise', async () => 0, /step returned a promise/],
    ['lets a read change the state', (state: unknown) => Number(state) + 1, /changed the state in a read/],
  ])('is rejected if its step %s', (_, step, message) => {
    const model = defineModel<unknown>({ name: 'x', functions: ['offer', 'read'], reads: ['read'], initial: 0, step });
    const history = recorded(ok('offer', 3), ok('read', 1));
    expect(() => checkLinearizability(history, model)).toThrow(message);
  });

  it('is rejected without functions or step', () => {
    const parts = { name: 'x', functions: ['offer'], initial: 0, step: () => 0 };
    for (const missing of ['functions', 'step']) {
      const definition = Object.fromEntries(Object.entries(parts).filter(([part]) => part !== missing));
      // JavaScript callers are not type-checked.
      const make: (definition: never) => unknown = defineModel;
      expect(() => make(definition as never)).toThrow('"functions" or "step" is missing');
    }
  });

  it('reports a step that modifies its state', () => {
    const list = defineModel<unknown[]>({
      name: 'list',
      functions: ['push'],
      initial: [],
      step: (state, { input }) => {
        state.push(input);
        return state;
      },
    });
    expect(() => checkLinearizability(recorded(ok('push', 3)), list)).toThrow(/mutated its state argument/);
  });
});
