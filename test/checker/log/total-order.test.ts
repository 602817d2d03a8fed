import { describe, expect, test } from 'vitest';
import { checkTotalOrder } from '../../../src/checker/log/total-order.ts';
import type { Anomaly } from '../../../src/checker/verdict.ts';
import type { NewOperation, OperationType } from '../../../src/history/operation.ts';
import { Script } from '../planted.ts';

/** Four acknowledged messages; indices of the acknowledgements are 1, 3, 5 and 7. */
function fourMessages(): Script {
  const script = new Script();
  ['a', 'b', 'c', 'd'].forEach((message, at) => void script.ack(message, at + 1));
  return script;
}

function anomaliesOf(script: Script, kind: string): readonly Anomaly[] {
  const result = checkTotalOrder(script.history);
  expect(result.valid).toBe(false);
  return result.anomalies.filter((anomaly) => anomaly.kind === kind);
}

function kindsOf(script: Script): string[] {
  return [...new Set(checkTotalOrder(script.history).anomalies.map(({ kind }) => kind))].sort();
}

describe('valid', () => {
  test('all nodes deliver every acknowledged message, and redeliver after a restart', () => {
    const script = fourMessages();
    script.read('n1', ['a', 'b', 'c', 'd']);
    script.read('n2', ['a', 'b']);
    script.read('n2', ['a', 'b', 'c', 'd'], { boot: 2, final: true });
    const result = checkTotalOrder(script.history);
    expect(result.valid).toBe(true);
    expect(result.reason).toMatchSnapshot();
    expect(result.stats).toMatchObject({ acknowledged: 4, deliveries: 10, reads: 3, missing: 0 });
  });

  test('a broadcast of unknown outcome may be delivered or not', () => {
    const script = fourMessages();
    script.end(script.begin('e'), { type: 'info' });
    script.end(script.begin('f'), { type: 'info' });
    script.begin('g');
    script.read('n1', ['a', 'b', 'c', 'd', 'f']);
    expect(checkTotalOrder(script.history).valid).toBe(true);
  });

  test('concurrent broadcasts may be delivered in either order', () => {
    const script = new Script();
    const first = script.begin('a');
    const second = script.begin('b');
    script.end(first, { type: 'ok', value: { message: 'a', position: 2 } });
    script.end(second, { type: 'ok', value: { message: 'b', position: 1 } });
    script.read('n1', ['b', 'a']);
    expect(checkTotalOrder(script.history).valid).toBe(true);
  });

  test('a restarted node only once its earlier positions were read again', () => {
    const script = fourMessages();
    script.read('n1', ['a', 'b', 'c']);
    script.read('n1', ['d'], { from: 4, boot: 2 });
    expect(checkTotalOrder(script.history).valid).toBe('unknown');
    script.read('n1', ['a', 'b', 'c'], { boot: 2 });
    expect(checkTotalOrder(script.history).valid).toBe(true);
  });
});

describe('lost', () => {
  test('no node delivered it', () => {
    const script = fourMessages();
    for (const node of ['n1', 'n2', 'n3']) {
      script.read(node, ['a', 'c', 'd']);
    }
    expect(anomaliesOf(script, 'lost')).toMatchObject([
      {
        kind: 'lost',
        operations: [3, 9, 11, 13],
        nodes: ['n1', 'n2', 'n3'],
        details: { message: 'b', position: 2 },
      },
    ]);
  });

  test('one node has another message at its position', () => {
    const script = fourMessages();
    const good = script.read('n1', ['a', 'b', 'c', 'd']);
    const bad = script.read('n2', ['a', 'c', 'd']);
    const [lost, ...others] = anomaliesOf(script, 'lost');
    expect(others).toEqual([]);
    expect(lost).toMatchObject({ operations: [3, good, bad], nodes: ['n2'] });
    expect(lost?.sentence).toMatchSnapshot();
  });

  test('a message that another node still has is not lost', () => {
    const script = fourMessages();
    script.read('n1', ['a', 'b', 'c', 'd']);
    const bad = script.read('n2', ['a', 'b', 'c'], { final: true });
    expect(anomaliesOf(script, 'not-converged')).toMatchObject([{ operations: [7, bad], nodes: ['n2'] }]);
    expect(kindsOf(script)).toEqual(['not-converged']);
  });

  test('a restart loses earlier deliveries', () => {
    const script = fourMessages();
    script.read('n1', ['a', 'b', 'c', 'd']);
    script.read('n1', ['a', 'b', 'c'], { boot: 2, final: true });
    expect(kindsOf(script)).toEqual(['lost']);
  });

  test('an empty final read ends where it begins', () => {
    const script = fourMessages();
    script.read('n1', ['a', 'b']);
    script.read('n1', [], { from: 3, final: true });
    expect(anomaliesOf(script, 'lost').map(({ details }) => details?.['message'])).toEqual(['c', 'd']);
  });

  test('a final read that began before the acknowledgement proves nothing', () => {
    const script = new Script();
    script.ack('a', 1);
    const late = script.begin('b');
    const read = script.record({ type: 'invoke', process: 99, f: 'deliveries', value: { from: 1, final: true } });
    script.end(late, { type: 'ok', value: { message: 'b', position: 2 } });
    script.end(read, { type: 'ok', value: { node: 'n1', boot: 1, from: 1, messages: ['a'] } });
    expect(checkTotalOrder(script.history).valid).toBe('unknown');
  });
});

describe('total order', () => {
  test('two messages swapped on one node', () => {
    const script = fourMessages();
    const good = script.read('n1', ['a', 'b', 'c', 'd']);
    const bad = script.read('n2', ['a', 'c', 'b', 'd']);
    expect(anomaliesOf(script, 'split-brain')).toMatchObject([
      {
        kind: 'split-brain',
        operations: [good, bad],
        nodes: ['n1', 'n2'],
        details: { position: 2, last: 3 },
      },
    ]);
    expect(kindsOf(script)).toEqual(['split-brain']);
  });

  test('a restart delivers in another order', () => {
    const script = fourMessages();
    script.read('n1', ['a', 'b', 'c', 'd']);
    script.read('n1', ['b', 'a', 'c', 'd'], { boot: 2 });
    expect(kindsOf(script)).toEqual(['split-brain']);
    expect(anomaliesOf(script, 'split-brain')[0]?.sentence).toMatchSnapshot();
  });

  test('two nodes deliver different messages at one position', () => {
    const script = fourMessages();
    script.begin('x');
    script.begin('y');
    const first = script.read('n1', ['a', 'b', 'c', 'd', 'x']);
    const second = script.read('n2', ['a', 'b', 'c', 'd', 'y']);
    expect(anomaliesOf(script, 'split-brain')).toMatchObject([
      { operations: [first, second], nodes: ['n1', 'n2'], details: { position: 5, messages: ['x', 'y'] } },
    ]);
    expect(kindsOf(script)).toEqual(['split-brain']);
  });

  test('two messages are acknowledged at one position', () => {
    const script = fourMessages();
    const first = script.begin('x', 'n1');
    const second = script.begin('y', 'n2');
    script.end(first, { type: 'ok', value: { message: 'x', position: 5 } });
    script.end(second, { type: 'ok', value: { message: 'y', position: 5 } });
    expect(anomaliesOf(script, 'split-brain')[0]?.sentence).toMatchSnapshot();
  });

  test('a message is delivered twice by one node', () => {
    const script = fourMessages();
    const read = script.read('n1', ['a', 'b', 'c', 'd', 'b']);
    expect(anomaliesOf(script, 'duplicated')).toMatchObject([
      { operations: [read], nodes: ['n1'], details: { message: 'b', positions: [2, 5] } },
    ]);
    expect(kindsOf(script)).toEqual(['duplicated']);
  });

  test('the log contains a message twice, each shown by another node', () => {
    const script = fourMessages();
    const first = script.read('n1', ['a', 'b', 'c', 'd']);
    const second = script.read('n2', ['d', 'b'], { from: 4 });
    expect(anomaliesOf(script, 'duplicated')).toMatchObject([{ operations: [first, second], nodes: ['n1', 'n2'] }]);
  });

  test('a response starts after the requested position', () => {
    const script = fourMessages();
    const invocation = script.record({ type: 'invoke', process: 99, f: 'deliveries', value: { from: 1 }, node: 'n1' });
    const value = { node: 'n1', boot: 1, from: 3, messages: ['c', 'd'] };
    const read = script.end(invocation, { type: 'ok', value });
    expect(anomaliesOf(script, 'gap')).toMatchObject([{ operations: [invocation, read], nodes: ['n1'] }]);
  });

  test('a position is beyond the number of messages', () => {
    const script = fourMessages();
    const ack = script.ack('e', 7);
    expect(anomaliesOf(script, 'gap')).toMatchObject([{ operations: [ack], details: { position: 5, reached: 7 } }]);
  });
});

describe('integrity', () => {
  test('a message that nobody broadcast', () => {
    const script = fourMessages();
    const read = script.read('n1', ['a', 'b', 'c', 'd', 'ghost']);
    expect(anomaliesOf(script, 'phantom')).toMatchObject([
      {
        kind: 'phantom',
        operations: [read],
        nodes: ['n1'],
        details: { message: 'ghost', position: 5 },
      },
    ]);
  });

  test('a message that was delivered before it was broadcast', () => {
    const script = fourMessages();
    const read = script.read('n1', ['a', 'b', 'c', 'd', 'e']);
    const invoked = script.begin('e');
    expect(anomaliesOf(script, 'phantom')).toMatchObject([{ operations: [read, invoked] }]);
    expect(kindsOf(script)).toEqual(['phantom']);
  });

  test('a message whose broadcast failed', () => {
    const script = fourMessages();
    const invoked = script.begin('e');
    const failed = script.end(invoked, { type: 'fail' });
    const read = script.read('n1', ['a', 'b', 'c', 'd', 'e']);
    expect(anomaliesOf(script, 'failed-but-delivered')).toMatchObject([{ operations: [invoked, failed, read] }]);
  });

  test('an acknowledgement with another position, or of another message', () => {
    const script = new Script();
    const a = script.begin('a');
    const b = script.begin('b');
    const wrong = script.end(a, { type: 'ok', value: { message: 'a', position: 2 } });
    const other = script.end(b, { type: 'ok', value: { message: 'a', position: 2 } });
    const read = script.read('n1', ['a', 'b']);
    expect(anomaliesOf(script, 'wrong-ack')).toMatchObject([{ operations: [b, other] }, { operations: [wrong, read] }]);
  });
});

describe('real time', () => {
  test('an acknowledged message is overtaken by one that was broadcast later', () => {
    const script = new Script();
    script.end(script.begin('x'), { type: 'info' });
    const ack = script.ack('a', 2);
    const later = script.ack('b', 1);
    expect(anomaliesOf(script, 'realtime')).toMatchObject([
      {
        kind: 'realtime',
        operations: [ack, 4, later],
        details: { message: 'b', position: 1, reached: 2 },
      },
    ]);
  });

  test('a delivered message is overtaken by one that was broadcast later', () => {
    const script = new Script();
    script.begin('x');
    script.begin('y');
    const seen = script.read('n1', ['y'], { from: 2 });
    const invoked = script.begin('z');
    const read = script.read('n2', ['z', 'y']);
    expect(anomaliesOf(script, 'realtime')).toMatchObject([{ operations: [seen, invoked, read] }]);
  });
});

describe('unknown', () => {
  test.each([
    ['an empty history', new Script(), 'no broadcast was acknowledged'],
    ['nothing read', fourMessages(), 'no read of deliveries succeeded'],
  ])('%s', (_, script, why) => {
    const result = checkTotalOrder(script.history);
    expect(result.valid).toBe('unknown');
    expect(result.reason).toContain(why);
  });

  test('a node that lags behind: the reason names the node and the number of messages', () => {
    const script = fourMessages();
    script.read('n1', ['a', 'b', 'c', 'd']);
    script.read('n2', ['a', 'b']);
    const result = checkTotalOrder(script.history);
    expect(result.valid).toBe('unknown');
    expect(result.reason).toMatchSnapshot();
  });

  test('a node that never responded to a read', () => {
    const script = new Script();
    script.ack('a', 1, 'n3');
    script.read('n1', ['a']);
    expect(checkTotalOrder(script.history).valid).toBe('unknown');
  });

  test('a node whose last boot was not read as far as an earlier one', () => {
    const script = fourMessages();
    script.read('n1', ['a', 'b', 'c', 'd']);
    script.read('n1', ['a'], { boot: 2 });
    expect(checkTotalOrder(script.history).valid).toBe('unknown');
  });
});

test('anomalies beyond ten of a kind are counted', () => {
  const script = fourMessages();
  script.read(
    'n1',
    Array.from({ length: 25 }, (_, at) => `ghost-${at}`),
  );
  const result = checkTotalOrder(script.history);
  expect(result.anomalies.filter(({ kind }) => kind === 'phantom')).toHaveLength(10);
  expect(result.unlisted).toEqual({ phantom: 15 });
  expect(result.reason).toContain('25 phantom');
});

test.each([
  ['a broadcast of no string', { f: 'broadcast', value: 7 }, { value: { message: 'a', position: 1 } }, 'operation 0'],
  ['an acknowledgement without position', { f: 'broadcast', value: 'a' }, { value: { message: 'a' } }, 'operation 1'],
  ['a position of 0', { f: 'broadcast', value: 'a' }, { value: { message: 'a', position: 0 } }, 'operation 1'],
  ['deliveries of another shape', { f: 'deliveries', value: { from: 1 } }, { value: ['a'] }, 'operation 1'],
])('%s is malformed', (_, invocation, completion, where) => {
  const script = new Script();
  const { f } = invocation;
  script.record({ type: 'invoke', process: 0, ...invocation });
  script.record({ type: 'ok', process: 0, f, ...completion });
  expect(() => checkTotalOrder(script.history)).toThrow(where);
});

test('a message that is broadcast twice is malformed', () => {
  const script = new Script();
  script.ack('a', 1);
  script.ack('a', 2);
  expect(() => checkTotalOrder(script.history)).toThrow('operation 2 (broadcast): message "a" is broadcast twice');
});

describe('a retried message', () => {
  type End = 'ok' | 'fail' | 'info';
  /** Attempts to send one message, each by another process, and what a node delivers then. */
  function sent(ends: readonly End[], delivered: readonly string[]): Script {
    const script = new Script();
    script.record({ type: 'invoke', process: 'first', f: 'open-session' });
    script.record({ type: 'ok', process: 'first', f: 'open-session', value: 1 });
    ends.forEach((type, process) => {
      script.record({ type: 'invoke', process, f: 'send', value: { message: 'a', session: 1, number: 1 } });
      const value = type === 'ok' ? { value: { message: 'a', position: 1 } } : {};
      script.record({ type, process, f: 'send', ...value });
    });
    script.ack('b', delivered.indexOf('b') + 1);
    script.read('n1', [...delivered], { final: true });
    return script;
  }

  test.each<[End[], string[], string[]]>([
    [['info', 'fail', 'ok'], ['a', 'b'], []],
    [['info', 'ok'], ['a', 'a', 'b'], ['duplicated']],
    [
      ['info', 'ok'],
      ['c', 'b'],
      ['lost', 'phantom'],
    ],
    [['info', 'fail'], ['a', 'b'], []],
    [['info', 'fail'], ['b'], []],
    [['fail', 'fail'], ['b'], []],
    [['fail', 'fail'], ['a', 'b'], ['failed-but-delivered']],
  ])('attempts that end with %j, then deliveries of %j: %j', (ends, delivered, kinds) => {
    expect(kindsOf(sent(ends, delivered))).toEqual(kinds);
  });

  test('is cited with all attempts', () => {
    const [anomaly] = anomaliesOf(sent(['info', 'ok'], ['a', 'a', 'b']), 'duplicated');
    expect(anomaly?.sentence).toMatchSnapshot();
    expect(anomaly?.operations).toEqual([2, 3, 4, 5, 9]);
  });

  test('is malformed without a name', () => {
    const script = new Script();
    script.record({ type: 'invoke', process: 0, f: 'send', value: 'a' });
    expect(() => checkTotalOrder(script.history)).toThrow('operation 0 (send): the message is missing');
  });
});

describe('histories that the first checker got wrong', () => {
  type Call = readonly NewOperation[];
  const call = (f: string, value: unknown, type: OperationType, result = value): Call => [
    { type: 'invoke', process: 0, f, value },
    { type, process: 0, f, value: result },
  ];
  const ack = (message: string, position: number) => call('broadcast', message, 'ok', { message, position });
  const send = (message: string, position: number) => call('send', { message }, 'ok', { message, position });
  const read = (node: string, messages: readonly string[], fields = {}, final = true) =>
    call('deliveries', { from: 1, final }, 'ok', { node, boot: 1, from: 1, messages, ...fields });
  const withFields = (fields: object, ...calls: Call[]) =>
    calls.flat().map((operation) => ({ ...operation, ...fields }));
  const timeout = call('broadcast', 'b', 'info');
  const failedLeave = withFields({ process: 'nemesis' }, call('leave', 'n2', 'fail'));

  test.each<[string, string[], Call[]]>([
    ['final logs differ', ['not-converged'], [ack('a', 1), timeout, read('n1', ['a', 'b']), read('n2', ['a'])]],
    [
      'a node takes a delivery back',
      ['went-back', 'not-converged'],
      [ack('a', 1), timeout, read('n1', ['a', 'b'], {}, false), read('n1', ['a'])],
    ],
    [
      'a restart skips a message',
      ['gap'],
      [ack('a', 1), ack('b', 2), read('n1', ['a', 'b']), read('n2', ['b'], { boot: 2, from: 2, snapshot: 0 })],
    ],
    [
      'a snapshot of messages never sent',
      ['not-converged'],
      [ack('a', 1), read('n1', ['a']), read('n2', [], { snapshot: 1e15 })],
    ],
    ['a failed leave', ['not-converged'], [ack('a', 1), failedLeave, read('n1', ['a']), read('n2', [])]],
    ['one message has two positions', ['wrong-ack', 'not-converged'], [send('a', 1), send('a', 7), read('n1', ['a'])]],
    [
      'a refused attempt took effect',
      ['realtime'],
      [call('send', { message: 'a' }, 'fail'), send('b', 2), send('a', 1), read('n1', ['a', 'b'])],
    ],
    [
      'two correct logs under two keys',
      [],
      ['p', 'q'].map((key) => withFields({ key }, ack(key, 1), read('n1', [key]))),
    ],
  ])('%s: %j', (_, kinds, calls) => {
    const { valid, anomalies } = checkTotalOrder(calls.flat().map((operation, index) => ({ ...operation, index })));
    expect(valid).toBe(kinds.length === 0);
    expect(anomalies.map(({ kind }) => kind)).toEqual(kinds);
    expect(anomalies.map(({ sentence }) => sentence)).toMatchSnapshot();
  });
});
