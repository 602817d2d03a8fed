import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseCommand } from '../../examples/library/redis-kv/commands.ts';
import { StoreMachine } from '../../examples/library/redis-kv/machine.ts';
import { encodeMessage } from '../../examples/library/redis-kv/message.ts';
import { Store } from '../../examples/library/redis-kv/store.ts';

/** Advances the store's clock to `timeMs`, and returns its reply to a command line. */
function execute(store: Store, line: string, timeMs = 0): string {
  store.advance(timeMs);
  const command = parseCommand(line.split(' '));
  if (command.kind === 'write') {
    return store.execute(command.write).slice(0, -2);
  }
  if (command.kind === 'read') {
    return store.query(command.read, timeMs).slice(0, -2);
  }
  return command.kind === 'reply' ? command.reply.slice(0, -2) : command.kind;
}

const nil = '$-1';
const value = (text: string) => `$${text.length}\r\n${text}`;

describe('the commands', () => {
  it.each<[string, readonly (readonly [line: string, reply: string])[]]>([
    [
      'SET and GET',
      [
        ['GET a', nil],
        ['SET a 1', '+OK'],
        ['GET a', value('1')],
        ['get a', value('1')],
      ],
    ],
    [
      'NX',
      [
        ['SET a 1 NX', '+OK'],
        ['SET a 2 NX', nil],
        ['GET a', value('1')],
      ],
    ],
    [
      'XX',
      [
        ['SET a 1 XX', nil],
        ['SET a 1', '+OK'],
        ['SET a 2 xx', '+OK'],
        ['GET a', value('2')],
      ],
    ],
    [
      'IFEQ',
      [
        ['SET a 2 IFEQ 1', nil],
        ['SET a 1', '+OK'],
        ['SET a 2 IFEQ 1', '+OK'],
        ['SET a 3 IFEQ 1', nil],
        ['GET a', value('2')],
      ],
    ],
    [
      'GET of SET',
      [
        ['SET a 1 GET', nil],
        ['SET a 2 GET', value('1')],
        ['SET a 3 IFEQ 9 GET', value('2')],
        ['GET a', value('2')],
      ],
    ],
    [
      'counters',
      [
        ['INCR n', ':1'],
        ['INCRBY n 9', ':10'],
        ['DECR n', ':9'],
        ['DECRBY n 10', ':-1'],
        ['GET n', value('-1')],
      ],
    ],
    [
      'non-integer values',
      [
        ['SET a x', '+OK'],
        ['INCR a', '-ERR value is not an integer or out of range'],
        ['INCRBY n 1.5', '-ERR value is not an integer or out of range'],
      ],
    ],
    [
      '64 bits',
      [
        ['SET n 9223372036854775806', '+OK'],
        ['INCR n', ':9223372036854775807'],
        ['INCR n', '-ERR increment or decrement would overflow'],
      ],
    ],
    [
      'several keys',
      [
        ['MSET a 1 b 2', '+OK'],
        ['MGET a x b', `*3\r\n${value('1')}\r\n${nil}\r\n${value('2')}`],
        ['EXISTS a a x', ':2'],
        ['DBSIZE', ':2'],
        ['DEL a b x', ':2'],
        ['DBSIZE', ':0'],
      ],
    ],
    [
      'malformed commands',
      [
        ['SET a', "-ERR wrong number of arguments for 'set' command"],
        ['MSET a 1 b', "-ERR wrong number of arguments for 'mset' command"],
        ['SET a 1 NX XX', '-ERR syntax error'],
        ['SET a 1 EX', '-ERR syntax error'],
        ['SET a 1 EX 1 PX 1', '-ERR syntax error'],
        ['SET a 1 EX 0', "-ERR invalid expire time in 'set' command"],
        ['SET a 1 EX x', '-ERR value is not an integer or out of range'],
        ['EXPIRE a 9223372036854775807', "-ERR invalid expire time in 'expire' command"],
        ['LPUSH a 1', "-ERR unknown command 'LPUSH', with args beginning with: 'a' '1' "],
        ['toString a', "-ERR unknown command 'toString', with args beginning with: 'a' "],
      ],
    ],
    [
      'connection and server commands',
      [
        ['PING', '+PONG'],
        ['ECHO x', value('x')],
        ['SELECT 0', '+OK'],
        ['SELECT 1', '-ERR DB index is out of range'],
        ['HELLO 3', '-NOPROTO unsupported protocol version'],
        ['COMMAND DOCS', '*0'],
        ['CONFIG GET save', `*2\r\n${value('save')}\r\n${value('')}`],
      ],
    ],
  ])('%s', (_, lines) => {
    const store = new Store();
    expect(lines.map(([line]) => [line, execute(store, line)])).toEqual(lines);
  });
});

describe('TTLs', () => {
  it('count down and expire at the deadline', () => {
    const store = new Store();
    expect(execute(store, 'SET a 1 PX 1500', 1000)).toBe('+OK');
    expect(execute(store, 'PTTL a', 1000)).toBe(':1500');
    expect(execute(store, 'TTL a', 2000)).toBe(':1');
    expect(execute(store, 'GET a', 2499)).toBe(value('1'));
    expect(execute(store, 'GET a', 2500)).toBe(nil);
    expect(execute(store, 'TTL a', 2500)).toBe(':-2');
    expect(store.size).toBe(0);
  });

  it('are cleared by SET without KEEPTTL, but kept by counters', () => {
    const store = new Store();
    execute(store, 'MSET a 1 b 1 c 1', 1000);
    for (const key of ['a', 'b', 'c']) {
      expect(execute(store, `EXPIRE ${key} 10`)).toBe(':1');
    }
    execute(store, 'SET a 2');
    execute(store, 'SET b 2 KEEPTTL');
    execute(store, 'INCR c');
    expect(['a', 'b', 'c'].map((key) => execute(store, `TTL ${key}`))).toEqual([':-1', ':10', ':10']);
    expect([execute(store, 'PERSIST b'), execute(store, 'PERSIST b'), execute(store, 'TTL b')]).toEqual([
      ':1',
      ':0',
      ':-1',
    ]);
    expect(execute(store, 'EXPIRE x 1')).toBe(':0');
  });

  it('in the past delete the key', () => {
    const store = new Store();
    execute(store, 'MSET a 1 b 1', 5000);
    expect([
      execute(store, 'SET a 2 PXAT 4000'),
      execute(store, 'EXPIRE b -1'),
      execute(store, 'EXAT'),
      store.size,
    ]).toEqual(['+OK', ':1', "-ERR unknown command 'EXAT', with args beginning with: ", 0]);
  });

  it('are unaffected by a clock that goes backwards', () => {
    const store = new Store();
    execute(store, 'SET a 1 PX 10', 1000);
    store.advance(500);
    expect(execute(store, 'PTTL a')).toBe(':10');
  });
});

/** Commands that are likely to conflict: few keys, short TTLs. */
const key = fc.constantFrom('a', 'b', 'c');
const line = fc.oneof(
  fc
    .tuple(key, fc.nat(3), fc.constantFrom('', ' PX 2', ' PX 5', ' KEEPTTL', ' NX', ' XX', ' IFEQ 1', ' PXAT 12'))
    .map(([name, number, option]) => `SET ${name} ${number}${option}`),
  key.map((name) => `DEL ${name}`),
  key.map((name) => `INCR ${name}`),
  fc.tuple(key, fc.integer({ min: -1, max: 6 })).map(([name, ms]) => `PEXPIRE ${name} ${ms}`),
  key.map((name) => `PERSIST ${name}`),
);
const steps = fc.array(fc.record({ line, passedMs: fc.nat(3) }), { maxLength: 60 });

describe('the state machine', () => {
  const apply = (machine: StoreMachine, position: number, line: string, wallMs: number) =>
    machine.apply({ position, payload: encodeMessage({ wallMs, commands: [line.split(' ')] }) });

  it('expires keys like a reference model', async () => {
    await fc.assert(
      fc.property(steps, (all) => {
        const store = new Store();
        const model = new Map<string, { value: string; deadlineMs: number }>();
        let nowMs = 0;
        for (const { line, passedMs } of all) {
          nowMs += passedMs;
          for (const [name, { deadlineMs }] of model) {
            if (deadlineMs <= nowMs) {
              model.delete(name);
            }
          }
          execute(store, line, nowMs);
          applyToModel(model, line, nowMs);
          const actual = Object.fromEntries([...store.entries()].map(([name, text, ms]) => [name, [text, ms]]));
          expect(actual).toEqual(
            Object.fromEntries(
              [...model].map(([name, { value, deadlineMs }]) => [
                name,
                [value, deadlineMs === Infinity ? null : deadlineMs],
              ]),
            ),
          );
          expect(store.volatile).toBe([...model.values()].filter(({ deadlineMs }) => deadlineMs !== Infinity).length);
        }
      }),
    );
  });

  it('gives the same replies after restoring a snapshot', async () => {
    await fc.assert(
      fc.property(steps, fc.nat(60), async (all, cut) => {
        const original = new StoreMachine();
        const restored = new StoreMachine();
        let wallMs = 0;
        for (const [index, { line, passedMs }] of all.entries()) {
          if (index === cut) {
            await restored.restore({ bytes: async () => original.snapshot() });
          }
          wallMs += passedMs;
          const replies = apply(original, index + 1, line, wallMs);
          if (index >= cut) {
            expect(apply(restored, index + 1, line, wallMs)).toBe(replies);
          }
        }
        if (cut >= all.length) {
          await restored.restore({ bytes: async () => original.snapshot() });
        }
        expect([...restored.store.entries()]).toEqual([...original.store.entries()]);
        expect(restored.store.timeMs).toBe(original.store.timeMs);
        expect(Buffer.from(restored.snapshot())).toEqual(Buffer.from(original.snapshot()));
      }),
    );
  });
});

function applyToModel(model: Map<string, { value: string; deadlineMs: number }>, line: string, nowMs: number): void {
  const [name = '', key = '', text = '', option = '', time = ''] = line.split(' ');
  const found = model.get(key);
  const put = (value: string, deadlineMs: number) => {
    if (deadlineMs <= nowMs) {
      model.delete(key);
    } else {
      model.set(key, { value, deadlineMs });
    }
  };
  if (name === 'DEL') {
    model.delete(key);
  }
  if (name === 'INCR') {
    put(String(Number(found?.value ?? 0) + 1), found?.deadlineMs ?? Infinity);
  }
  if (name === 'PEXPIRE' && found !== undefined) {
    put(found.value, nowMs + Number(text));
  }
  if (name === 'PERSIST' && found !== undefined) {
    put(found.value, Infinity);
  }
  if (name !== 'SET') {
    return;
  }
  if (option === 'NX' && found !== undefined) {
    return;
  }
  if (option === 'XX' && found === undefined) {
    return;
  }
  if (option === 'IFEQ' && found?.value !== time) {
    return;
  }
  if (option === 'KEEPTTL') {
    put(text, found?.deadlineMs ?? Infinity);
  } else if (option === 'PX') {
    put(text, nowMs + Number(time));
  } else {
    put(text, option === 'PXAT' ? Number(time) : Infinity);
  }
}
