import { describe, expect, it } from 'vitest';
import type { ActorSystem, NetworkKind } from '../../../src/model/actors/actor.ts';
import { ActorModel } from '../../../src/model/actors/actor-model.ts';
import { searchBreadthFirst } from '../../../src/model/breadth-first.ts';
import { withProperties } from '../with-properties.ts';

type Letters = readonly string[];

/** Actor 0 sends `a` and `b` to actor 1, which records what it receives, up to two letters. */
function letters(network: NetworkKind, change: Partial<ActorSystem<Letters, string, string, null>> = {}) {
  const receive = (_id: number, local: Letters, _from: number, message: string) =>
    local.length === 2 ? null : { local: [...local, message], commands: [] };
  return new ActorModel<Letters, string, string, null>({
    name: 'letters',
    names: ['sender', 'receiver'],
    actor: {
      start: (id) => ({
        local: [],
        commands: id === 0 ? ['a', 'b'].map((message) => ({ type: 'send', to: 1, message })) : [],
      }),
      receive,
      timeout: () => null,
      input: (_id, local, input) => receive(0, local, 0, input),
    },
    timers: [],
    network,
    lossy: false,
    inputs: [],
    maxCrashes: 0,
    recovers: false,
    history: { initial: null, observe: (history) => history },
    properties: [],
    symmetry: null,
    formatter: {
      local: (local) => [local.join('')],
      message: (message) => message,
      input: (input) => input,
      timer: (timer) => timer,
      history: () => [],
      notes: () => [],
    },
    ...change,
  });
}

/** The receiver's records across all states. The expected values below were computed by hand. */
function notes(model: ReturnType<typeof letters>): string[] {
  const found = new Set<string>();
  const visit = (state: readonly number[]): boolean => {
    found.add(model.view(state).nodes[1]?.local.join('') ?? '');
    return false;
  };
  searchBreadthFirst(withProperties(model, [{ name: 'look', expectation: 'sometimes', holds: visit }]));
  return [...found].sort();
}

describe('networks', () => {
  it('unordered: any order, each message once', () => {
    const model = letters('unordered-nonduplicating');
    expect(notes(model)).toEqual(['', 'a', 'ab', 'b', 'ba']);
    expect(searchBreadthFirst(model).unique).toBe(5);
  });

  it('unordered and duplicating: any order, any number of times', () => {
    expect(notes(letters('unordered-duplicating'))).toEqual(['', 'a', 'aa', 'ab', 'b', 'ba', 'bb']);
  });

  it('ordered: as sent', () => {
    const model = letters('ordered');
    expect(notes(model)).toEqual(['', 'a', 'ab']);
    expect(searchBreadthFirst(model).unique).toBe(3);
  });

  it('ordered and lossy: as sent, with gaps', () => {
    expect(notes(letters('ordered', { lossy: true }))).toEqual(['', 'a', 'ab', 'b']);
  });

  it('lossy: states also differ by the messages that are still on the network', () => {
    // Neither received: each in flight or lost, 4. One received: the other in flight or lost, 2 by
    // 2. Both: 2 orders.
    expect(searchBreadthFirst(letters('unordered-nonduplicating', { lossy: true })).unique).toBe(10);
  });

  it('two equal messages are both delivered', () => {
    const twice = letters('unordered-nonduplicating', {
      actor: {
        start: (id) => ({
          local: [],
          commands: id === 0 ? ['a', 'a'].map((message) => ({ type: 'send' as const, to: 1, message })) : [],
        }),
        receive: (_id, local, _from, message) => ({ local: [...local, message], commands: [] }),
        timeout: () => null,
      },
    });
    expect(notes(twice)).toEqual(['', 'a', 'aa']);
  });
});

describe('crashes and inputs', () => {
  it('a node that is down receives nothing until it restarts', () => {
    // Up: '', a, b, ab, ba with no crash; a crashed actor keeps its state, because it defines no
    // `crash`.
    const stopped = searchBreadthFirst(letters('unordered-nonduplicating', { maxCrashes: 1 }));
    const again = searchBreadthFirst(letters('unordered-nonduplicating', { maxCrashes: 1, recovers: true }));
    // Five receiver states, each with no crash, a sender crash or a receiver crash.
    expect(stopped.unique).toBe(5 + 5 + 5);
    expect(again.unique).toBeGreaterThan(stopped.unique);
  });

  it('an input is delivered once, to its target, and after its predecessor', () => {
    const inputs = [
      { to: 1, after: null, input: 'x' },
      { to: 'any' as const, after: 0, input: 'y' },
    ];
    const silent = letters('ordered', {
      inputs,
      actor: {
        start: () => ({ local: [], commands: [] }),
        receive: () => null,
        timeout: () => null,
        input: (_id, local, input) => ({ local: [...local, input], commands: [] }),
      },
    });
    // Nothing, x, then y at either.
    expect(searchBreadthFirst(silent).unique).toBe(4);
    expect(notes(silent)).toEqual(['', 'x', 'xy']);
  });
});

it('identical inputs to one actor stay distinct under symmetry reduction', () => {
  const change = {
    actor: {
      start: () => ({ local: [], commands: [] }),
      receive: () => null,
      timeout: () => null,
      // A second input changes nothing that the actor remembers.
      input: () => ({ local: ['x'], commands: [] }),
    },
    inputs: [0, 0, 1, 1].map((to) => ({ to, after: null, input: 'x' })),
  };
  const same = <T>(value: T): T => value;
  const symmetry = { local: same, message: same, input: same, history: same };
  expect(searchBreadthFirst(letters('ordered', change)).unique).toBe(9);
  // Each actor has been given none, one or both. Without an order, that makes six pairs.
  expect(searchBreadthFirst(letters('ordered', { ...change, symmetry })).unique).toBe(6);
});
