// Callers get results as they were at their position, although later messages change the state.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { capture, capturedValue } from '../../src/raft/captured-result.ts';
import type { RaftError, StateMachine } from '../../src/raft/index.ts';
import { LocalApplication } from '../../src/raft/local-application.ts';
import { virtualClock } from '../../src/simulator/world/clock.ts';
import { scaled, testSeed } from '../support/scale.ts';
import { aloneInMemory, bytes } from './rafts.ts';

const noState = { snapshot: () => bytes(''), restore: () => {} };
const copyOf = <Value>(value: Value) => capturedValue<Value>(capture(value), (reason) => new Error(reason));

class Account {
  balance = 0;
}

class Receipt {
  readonly #amount: number;
  constructor(amount: number) {
    this.#amount = amount;
  }
  get amount(): number {
    return this.#amount;
  }
}

/** Resolves to the results or the errors of five concurrent calls. */
function applyFive(methods: Partial<StateMachine>): Promise<unknown[]> {
  return aloneInMemory({ stateMachine: { ...noState, ...methods } }, (raft) => {
    const apply = () => raft.apply(bytes('x')).then(({ result }) => result);
    return Promise.all(Array.from({ length: 5 }, () => apply().catch((error: RaftError) => error)));
  });
}

const deposit = <Held extends Account>(account: Held): Held => Object.assign(account, { balance: account.balance + 1 });
const balances = [1, 2, 3, 4, 5].map((balance) => ({ balance }));

describe('the result of `apply`', () => {
  it.each<[string, (account: Account) => unknown]>([
    ['synchronous', deposit],
    ['asynchronous', async (account) => deposit(account)],
  ])('may be a part of a %s state machine', async (_, apply) => {
    const account = { balance: 0 };
    expect(await applyFive({ apply: () => apply(account) })).toEqual(balances);
  });

  it('is not changed by a later batch', async () => {
    const clock = virtualClock();
    const account = { balance: 0 };
    const application = new LocalApplication(clock, { ...noState, applyBatch: () => [deposit(account)] });
    const calls = [1, 2, 3, 4, 5].map((position) => application.broadcastAndApply(async () => position, 1000));
    for (const position of [1, 2, 3, 4, 5]) {
      void application.deliver([{ index: position, position, payload: bytes(''), isInSession: false }], () => false);
    }
    expect((await clock.drive(Promise.all(calls))).map(({ result }) => result)).toEqual(balances);
  });

  it('keeps its class, with private fields', async () => {
    const results = await applyFive({ apply: ({ position }) => [new Receipt(position), new RangeError('too much')] });
    expect((results as [Receipt, Error][]).map(([receipt]) => receipt.amount)).toEqual([1, 2, 3, 4, 5]);
    expect(results[0]).toEqual([expect.any(Receipt), expect.any(RangeError)]);
  });

  it('is unknown rather than wrong if it has an instance that has changed', async () => {
    const account = new Account();
    const unknown = { code: 'result-unknown', definite: false, message: expect.stringContaining('Account') };
    const results = await applyFive({ apply: () => ({ account: deposit(account) }) });
    expect(results).toMatchObject([unknown, unknown, unknown, unknown, { account: { balance: 5 } }]);
  });

  it('is unknown if an instance within an instance has changed', async () => {
    class Bank {
      readonly itself = this;
      readonly accounts = new Map([['a', new Account()]]);
    }
    const bank = new Bank();
    const results = await applyFive({ apply: () => deposit(bank.accounts.get('a')!) && bank });
    const unknown = { code: 'result-unknown', message: expect.stringContaining('Account') };
    expect(results.slice(0, 4)).toMatchObject([unknown, unknown, unknown, unknown]);
    expect(results[4]).toBe(bank);
  });

  it("may be a view of the state's bytes", async () => {
    const state = new Uint8Array(3);
    const view = new DataView(state.buffer, 1, 1);
    const results = await applyFive({ apply: ({ position }) => state.fill(position, 1, 2) && view });
    expect((results as DataView[]).map((each) => each.getUint8(0))).toEqual([1, 2, 3, 4, 5]);
  });

  it('fails only its own call if it cannot be read', async () => {
    const { proxy, revoke } = Proxy.revocable({}, {});
    revoke();
    const results = await applyFive({ apply: ({ position }) => (position === 2 ? [proxy] : position) });
    expect(results).toMatchObject([1, { code: 'result-unknown', position: 2 }, 3, 4, 5]);
  });
});

describe('the result of a query', () => {
  /** The query waits for the first message, and the second message waits for the query. */
  function queryBetweenMessages(account: Account, query: () => unknown): Promise<unknown> {
    const clock = virtualClock();
    const apply = ({ position }: { position: number }) =>
      position === 1 ? Promise.resolve(deposit(account).balance) : deposit(account).balance;
    const application = new LocalApplication(clock, { ...noState, apply });
    const deliver = (position: number) =>
      application.deliver([{ index: position, position, payload: bytes(''), isInSession: false }], () => false);
    const calls = [deliver(1), application.query(query, 1000), deliver(2)];
    return clock.drive(Promise.all(calls)).then(([, result]) => result);
  }

  it('may be a part of the state', async () => {
    const [first, second] = [{ balance: 0 }, { balance: 0 }];
    expect(await queryBetweenMessages(first, () => first)).toEqual({ balance: 1 });
    expect(await queryBetweenMessages(second, async () => second)).toEqual({ balance: 1 });
  });

  it('is refused if it is an instance that has changed', async () => {
    const account = new Account();
    await expect(queryBetweenMessages(account, () => account)).rejects.toMatchObject({ code: 'bad-config' });
  });
});

describe('a copy', () => {
  const objectsIn = (value: unknown): unknown[] => {
    if (typeof value !== 'object' || value === null) {
      return [];
    }
    const children = value instanceof Map || value instanceof Set ? [...value] : Object.values(value);
    return [value, ...children.flatMap(objectsIn)];
  };

  it('equals any plain data, and shares no object with it', async () => {
    const anything = fc.anything({
      withBigInt: true,
      withDate: true,
      withMap: true,
      withSet: true,
      withNullPrototype: true,
      withSparseArray: true,
      withTypedArray: true,
    });
    const property = fc.asyncProperty(anything, async (value) => {
      const copy = copyOf(value);
      expect(copy).toStrictEqual(value);
      expect(new Set(objectsIn(copy)).isDisjointFrom(new Set(objectsIn(value)))).toBe(true);
    });
    await fc.assert(property, { seed: testSeed(), numRuns: scaled(200) });
  });

  it('keeps buffers, named fields of arrays, and a key named `__proto__`', () => {
    const value = [Buffer.from('a'), 'ab'.match(/(?<last>b)/), JSON.parse('{"__proto__":{"a":1}}')] as const;
    const copy = copyOf(value);
    value[0].fill(0);
    expect([copy[0].toString(), copy[1]?.groups?.['last'], JSON.stringify(copy[2])]).toEqual([
      'a',
      'b',
      '{"__proto__":{"a":1}}',
    ]);
  });

  it('keeps a cycle that is deeper than the stack', () => {
    type Link = { next?: Link };
    const first: Link = {};
    let last = first;
    for (let count = 1; count < 30_000; count++) {
      last = last.next = {};
    }
    last.next = first;

    const copy = copyOf(first);
    let length = 1;
    for (let link = copy.next; link !== copy && link !== first; link = link?.next) {
      length++;
    }
    expect([copy === first, length]).toEqual([false, 30_000]);
  });
});
