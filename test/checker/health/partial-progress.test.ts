import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { analyzeHistory } from '../../../src/checker/analyze.ts';
import { extractFaults } from '../../../src/checker/health/faults.ts';
import { describeQuorum } from '../../../src/checker/health/outages.ts';
import { checkProgress } from '../../../src/checker/health/progress.ts';
import { GroupLayouts } from '../../../src/checker/health/quorums.ts';
import type { GroupValue } from '../../../src/history/event-values.ts';
import { recordEvent } from '../../../src/history/events.ts';
import type { FaultDeclaration } from '../../../src/history/fault-events.ts';
import type { NewOperation, Operation } from '../../../src/history/operation.ts';

const limitMs = 3000;
const refused = { type: 'fail', error: { code: 'no-leader', message: 'found no leader' } } as const;
const timedOut = { type: 'info', error: { code: 'timeout', message: 'timed out' } } as const;
const ok = { type: 'ok' } as const;
type End = Pick<NewOperation, 'type' | 'error' | 'node'>;

/** A history of five nodes, whose entries may be added in any order. Times are in seconds. */
class Script {
  readonly #entries: (NewOperation & { time: number })[] = [];

  get history(): Operation[] {
    return this.#entries.toSorted((a, b) => a.time - b.time).map((entry, index) => ({ ...entry, index }));
  }

  check() {
    return checkProgress(this.history, limitMs);
  }

  /** A write of one key, or a transaction on several. */
  call(
    at: number,
    keys: string | readonly string[],
    end: End,
    { node = 'n5', duration = 0.01, f = 'write' } = {},
  ): this {
    const what = typeof keys === 'string' ? { f, key: keys } : { f: 'txn', value: keys.map((key) => ['w', key, 1]) };
    const call = { process: this.#entries.length, node, ...what };
    this.#at(at)({ ...call, type: 'invoke' });
    this.#at(at + duration)({ ...call, ...end });
    return this;
  }

  /** Ten calls a second. `keys` may depend on the call's number. */
  load(from: number, to: number, keys: string | readonly string[] | ((count: number) => string), end: End = ok): this {
    for (let count = 0; count < (to - from) * 10; count++) {
      this.call(from + 0.05 + count / 10, typeof keys === 'function' ? keys(count) : keys, end);
    }
    return this;
  }

  fault(from: number, to: number, hit: readonly string[], declared: FaultDeclaration = {}): this {
    const fault = `kill-${this.#entries.length}`;
    const effects = [{ kind: 'down', by: 'kill', nodes: hit }];
    const value = { fault, description: hit.join(' '), effects, hit, nodeCount: 5, leavesQuorum: true, ...declared };
    for (const [at, f] of [
      [from, 'start-kill'],
      [to, 'stop-kill'],
    ] as const) {
      this.#at(at)({ process: 'nemesis', type: 'invoke', f, value });
      this.#at(at)({ process: 'nemesis', type: 'info', f, value: { fault, effective: true } });
    }
    return this;
  }

  group(at: number, name: string, members: string, fields: Partial<GroupValue> = {}): this {
    const list = members.split(' ');
    recordEvent(this.#at(at), 'group', { name, members: list, quorum: Math.floor(list.length / 2) + 1, ...fields });
    return this;
  }

  shard(at: number, name: string, members: string, gained: string[] = [], lost: string[] = []): this {
    return this.group(at, name, members, { claimsKeys: true, gained, lost });
  }

  #at(seconds: number) {
    return (operation: NewOperation) => void this.#entries.push({ ...operation, time: Math.round(seconds * 1e9) });
  }
}

/** The key `live` is served for 20 s, and n1 is dead from 1 s on. */
const served = () => new Script().load(0, 20, 'live').fault(1, 20, ['n1']);

describe('without groups', () => {
  test('a key that fails while others are served is named', () => {
    const { valid, anomalies } = served().load(2, 12, 'dead', refused).check();
    expect(valid).toBe(false);
    expect(anomalies).toMatchObject([{ kind: 'no-progress', details: { f: 'write', key: 'dead' } }]);
    expect(anomalies[0]?.sentence).toMatch(/^No write on the key dead succeeded for 9\.9 s.*`groups`/);
  });

  test('several dead keys do not excuse each other', () => {
    const script = served();
    for (const key of 'abcdefghij') {
      script.load(2, 6, key, refused);
    }
    expect(script.check().valid).toBe(false);
  });

  test.each([
    ['lost', {}, false],
    ['slow', { effects: [{ kind: 'degraded', nodes: ['n1'] }] }, true],
  ] as const)(
    'if clients are redirected to a %s owner and time out there, valid is as it must be',
    (_, declared, valid) => {
      const script = new Script().load(0, 20, 'live').fault(1, 20, ['n1'], declared);
      expect(script.load(2, 12, 'dead', { ...timedOut, node: 'n1' }).check().valid).toBe(valid);
    },
  );

  test.each<[string, (script: Script) => Script]>([
    ['fails over in time', (script) => script.load(1, 3.5, 'k', refused).load(3.5, 20, 'k')],
    ['is replaced while it fails', (script) => script.load(1, 3, 'k', refused)],
    ['is idle until it fails briefly', (script) => script.call(2, 'k', ok).load(15, 17, 'k', refused)],
    ['is used only in two brief outages', (script) => script.load(2, 4, 'k', refused).load(15, 17, 'k', refused)],
    ['is contended', (script) => script.load(2, 19, 'k', { type: 'fail', error: { code: 'conflict', message: '' } })],
    [
      'fails only in transactions with other keys',
      (script) =>
        script
          .load(0, 20, ['live'])
          .load(2, 4, ['k', 'a'], refused)
          .load(4, 6, ['k', 'b'], refused)
          .load(6, 8, ['k', 'c'], refused),
    ],
    [
      'is served only in transactions with other keys',
      (script) => script.load(2, 19, ['k'], refused).load(0, 20, ['k', 'live']),
    ],
  ])('a key that %s is no outage', (_, addKey) => {
    expect(addKey(served()).check()).toMatchObject({ valid: true, anomalies: [] });
  });

  test.each([
    ['is replaced', 2, true],
    ['is still tried', 6, false],
  ])('if a key %s while its requests hang after a fault, valid is as it must be', (_, until, valid) => {
    const script = served();
    for (let at = 1.05; at < until; at += 0.1) {
      script.call(at, 'k', { ...timedOut, node: 'n1' }, { duration: 7 });
    }
    expect(script.check().valid).toBe(valid);
  });

  test('clients that wait for a lock and then get it are no outage', () => {
    const script = new Script();
    for (let at = 0; at < 20; at += 0.1) {
      script.call(at, `free${at}`, ok, { f: 'acquire' });
    }
    for (let at = 2; at < 9; at++) {
      script.call(at, 'held', ok, { f: 'acquire', duration: 10 });
    }
    expect(script.check().valid).toBe(true);
  });

  test('a key that is only sent to a faulted node is no outage', () => {
    const script = served();
    for (let at = 2; at < 19; at += 0.1) {
      script.call(at, 'k', refused, { node: 'n1' });
    }
    expect(script.check().valid).toBe(true);
  });

  test('a transaction on a dead key does not blame its other keys', () => {
    const script = served()
      .load(0, 20, ['live'])
      .load(2, 19, ['other', 'dead'], refused)
      .load(2, 12, ['dead'], refused);
    expect(script.check().anomalies).toMatchObject([{ details: { f: 'txn', key: 'dead' } }]);
  });

  test.each([
    ['n1', timedOut, 'unknown'],
    ['n2', timedOut, false],
    ['n1', refused, false],
  ])('after a write that was in flight at %s, failures like %j make it %s', (node, end, valid) => {
    const script = served().call(0.9, 'row', timedOut, { node, duration: 1 }).load(2, 12, 'row', end);
    expect(script.check().valid).toBe(valid);
  });

  test('a transaction that waits for such a key may keep its other keys locked', () => {
    const script = served()
      .load(0, 20, ['live'])
      .call(0.9, ['row'], timedOut, { node: 'n1', duration: 1 })
      .call(1.5, ['other', 'row'], timedOut, { duration: 1 })
      .load(2, 12, ['other'], timedOut);
    expect(script.check().valid).toBe('unknown');
  });

  test('random failures are no outage, although some key has a long run of them', () => {
    const random = seededRandom(1);
    const script = new Script();
    const failingSince = new Map<string, number>();
    let longest = 0;
    for (let at = 0; at < 200; at += 0.02) {
      const key = `k${random.integer(1, 10)}`;
      const fails = random.fraction() < 0.8;
      script.call(at, key, fails ? refused : ok);
      longest = Math.max(longest, fails ? at - failingSince.getOrInsert(key, at) : Number(failingSince.delete(key)));
    }
    expect(longest).toBeGreaterThan((2 * limitMs) / 1000);
    expect(script.check().valid).toBe(true);
  });
});

describe('with shards', () => {
  const sharded = () =>
    new Script()
      .shard(0, 'a', 'n1 n2 n3', ['a1', 'a2'])
      .shard(0, 'b', 'n3 n4 n5', ['b1'])
      .shard(0, 'c', 'n4 n5', ['c1'])
      .load(0, 20, 'c1');
  const noQuorum = { leavesQuorum: false };

  test('each dead shard is named once', () => {
    const script = sharded()
      .fault(1, 20, ['n3'])
      .load(2, 12, 'a1', refused)
      .load(2, 12, 'a2', refused)
      .load(2, 9, 'b1', refused);
    const { anomalies, reason } = script.check();
    expect(anomalies.map(({ details }) => details?.['group'])).toEqual(['a', 'b']);
    expect(anomalies[0]?.sentence).toMatch(/^No write in the shard a succeeded/);
    expect(reason).toContain('in 1 of 1 window');
  });

  test('a shard is out although none of its keys is used for long', () => {
    const keys = Array.from({ length: 100 }, (_, count) => `new${count}`);
    const script = sharded()
      .shard(0, 'a', 'n1 n2 n3', keys)
      .load(2, 12, (count) => keys[count]!, refused);
    expect(script.check().anomalies).toMatchObject([{ details: { group: 'a' } }]);
  });

  test.each([
    ['a1', true],
    ['unclaimed', true],
    ['b1', false],
  ])('while only the shard a lacks its quorum, failures on %s make valid %s', (key, valid) => {
    expect(sharded().fault(1, 20, ['n1', 'n2'], noQuorum).load(2, 19, key, refused).check().valid).toBe(valid);
  });

  test.each([
    ['all their links', 'n3 n4 n5', undefined, false],
    ['one port', 'n3 n4 n5', 7000, true],
    ['some links', 'n3', undefined, true],
  ])(
    'if a cut takes %s from most of the shard a, failures in b are judged as they must be',
    (_, peers, port, valid) => {
      const hit = ['n1', 'n2'];
      const links = hit.flatMap((from) => peers.split(' ').map((to) => ({ from, to })));
      const script = sharded().fault(1, 20, hit, { ...noQuorum, effects: [{ kind: 'cut', links, port }] });
      expect(script.load(2, 19, 'b1', refused).check().valid).toBe(valid);
    },
  );

  test('two faults may take the quorum of a shard together, although most nodes are healthy', () => {
    const script = sharded().fault(1, 20, ['n1']).fault(1, 20, ['n2']);
    expect(script.load(2, 19, 'a1', refused).check().valid).toBe(true);
    expect(script.load(2, 19, 'b1', refused).check().valid).toBe(false);
  });

  test.each([
    [['a1'], 'unknown'],
    [['a1', 'a2'], false],
  ])('if a1 may be locked, timeouts of %j in its shard make valid %s', (keys, valid) => {
    const script = sharded().fault(1, 20, ['n1']).call(0.9, 'a1', timedOut, { node: 'n1', duration: 1 });
    expect(script.load(2, 12, (count) => keys[count % keys.length]!, timedOut).check().valid).toBe(valid);
  });

  test('a transaction with a lost shard may keep its keys in other shards locked', () => {
    const script = sharded()
      .load(0, 20, ['c1'])
      .fault(1, 20, ['n1', 'n2'], noQuorum)
      .call(1.5, ['a1', 'b1'], timedOut, { duration: 1 })
      .load(2, 19, ['b1'], timedOut);
    expect(script.check().valid).toBe('unknown');
  });

  test('every key needs a group that does not say what it holds', () => {
    const script = sharded().group(0, 'meta', 'n1 n2 n3').fault(1, 20, ['n1', 'n2'], noQuorum);
    expect(script.load(2, 19, 'b1', refused).check().valid).toBe(true);
  });

  test('a fault on a database excuses all shards', () => {
    const script = sharded().fault(1, 20, ['n1', 'n2', 'db'], noQuorum);
    expect(script.load(2, 19, 'b1', refused).check().valid).toBe(true);
  });

  test.each([
    [['n1'], false],
    [['n1', 'n2'], true],
  ])('if the node of the clients is cut off from %j, failures in the shard a make valid %s', (members, valid) => {
    const effects = [{ kind: 'cut', links: members.map((to) => ({ from: 'n5', to })) }] as const;
    expect(sharded().fault(1, 20, [], { effects }).load(2, 19, 'a1', refused).check().valid).toBe(valid);
  });

  test.each([
    [3, true],
    [10, false],
  ])('a key that moves to a lost shard at %i s is owed service only until then', (at, valid) => {
    const script = sharded().shard(at, 'b', 'n3 n4 n5', [], ['b1']).shard(at, 'a', 'n1 n2 n3', ['b1']);
    expect(script.fault(1, 20, ['n1', 'n2'], noQuorum).load(2, 19, 'b1', refused).check().valid).toBe(valid);
  });

  test.each([
    [18, true],
    [10, false],
  ])('a shard that regains its quorum through new members at %i s owes service from then on', (at, valid) => {
    const script = sharded().fault(1, 20, ['n1', 'n2'], noQuorum).shard(at, 'a', 'n3 n4 n5');
    expect(script.load(2, 20, 'a1', refused).check().valid).toBe(valid);
  });

  test('changes of members that keep the quorum do not restart the timeout', () => {
    const script = sharded().fault(1, 20, ['n1']).load(2, 19, 'a1', refused);
    for (let at = 2; at < 20; at++) {
      script.shard(at, 'a', at % 2 === 0 ? 'n1 n2 n3 n4' : 'n1 n2 n3');
    }
    expect(script.check().valid).toBe(false);
  });
});

test.each([
  ['during another fault', ['n1', 'n2'], 1, true],
  ['just before another fault', ['n1', 'n2'], 3.1, true],
  ['long before another fault', ['n1', 'n2'], 8, false],
  ['while a majority has its data', ['n1'], 1, false],
])('if a replica returns empty %s, an outage makes valid as it must be', (_, dead, from, valid) => {
  const script = new Script()
    .fault(2, 3, ['n3'], { target: { data: 'erase' } })
    .fault(from, 20, dead)
    .load(0, 0.5, 'k')
    .load(from, 19, 'k', refused);
  expect(script.check().valid).toBe(valid);
});

test.each([
  [['q1'], false],
  [['q1', 'n1', 'n2'], false],
  [['q1', 'q2'], true],
  [['n1', 'n2', 'n3'], true],
])('with a coordinator, an outage under separate faults on %j makes valid %s', (machines, valid) => {
  const script = new Script()
    .group(0, 'quorum', 'q1 q2 q3', { isCoordinator: true })
    .load(0, 1, 'k')
    .load(2, 19, 'k', refused);
  for (const machine of machines) {
    script.fault(1, 20, [machine]);
  }
  expect(script.check().valid).toBe(valid);
});

test.each([
  [['q1', 'n1', 'n2'], 'yes'],
  [['q1', 'q2'], 'no, together with F2 (kill)'],
])('the report says of faults on %j whether each group kept its majority', (machines, answer) => {
  const script = new Script().group(0, 'quorum', 'q1 q2 q3', { isCoordinator: true });
  for (const machine of machines) {
    script.fault(1, 20, [machine]);
  }
  const { history } = script;
  expect(describeQuorum(extractFaults(history), 0, new GroupLayouts(history))).toBe(answer);
});

describe('the longest gap in service', () => {
  const gapOf = (script: Script) => analyzeHistory(script.history, {}).faults[0]!.longestPauseNs! / 1e9;

  test('is that of the worst key', () => {
    expect(gapOf(served().load(2, 9, 'dead', refused).load(9, 20, 'dead'))).toBeCloseTo(6.9, 1);
  });

  test('is that of the worst shard, also if its requests only wait', () => {
    expect(gapOf(served().shard(0, 'a', 'n1 n2 n3', ['a1']).call(2, 'a1', ok, { duration: 4 }))).toBeCloseTo(4);
  });

  test('leaves out the time in which nobody tried the key', () => {
    expect(gapOf(served().load(2, 4, 'k', refused).load(15, 17, 'k', refused).call(19, 'k', ok))).toBeCloseTo(1.9, 1);
  });
});
