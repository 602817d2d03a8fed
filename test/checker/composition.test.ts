import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { UsageError } from '../../src/base/errors.ts';
import { compose, independently, splitByKey } from '../../src/checker/compose.ts';
import { checkLogs } from '../../src/checker/health/log-patterns.ts';
import { checkCounter } from '../../src/checker/invariants/counter.ts';
import { checkSetFull } from '../../src/checker/invariants/set-full.ts';
import type { CheckerResult, Validity } from '../../src/checker/verdict.ts';
import type { Operation } from '../../src/history/operation.ts';
import { script, sequential } from './invariants/random-histories.ts';

const fixedChecker = (valid: Validity, reason = `${valid}`): (() => CheckerResult) => {
  const anomalies = valid === false ? [{ kind: 'bad', sentence: 'It is bad.', operations: [0] }] : [];
  return () => ({ valid, reason, anomalies });
};

describe('composition', () => {
  it.each<[Validity, Validity[]]>([
    [true, [true, true]],
    ['unknown', [true, 'unknown']],
    [false, ['unknown', false, true]],
  ])('gives %s for %s', (valid, parts) => {
    const result = compose(Object.fromEntries(parts.map((part, at) => [`part ${at}`, fixedChecker(part)])))([]);
    expect(result.valid).toBe(valid);
    expect(Object.keys(result.stats?.['parts'] as object)).toHaveLength(parts.length);
  });

  it('treats a checker that throws as unknown, but passes on errors about malformed input', () => {
    const failing = compose({
      fine: fixedChecker(true),
      broken: () => {
        throw new RangeError('out of stack');
      },
    });
    expect(failing([])).toMatchObject({
      valid: 'unknown',
      reason: expect.stringMatching(/^broken: the checker failed at .*: out of stack$/),
    });
    const refusing = compose({
      refusing: () => {
        throw new UsageError('bad-history', 'no history');
      },
    });
    expect(() => refusing([])).toThrow(UsageError);
  });

  it('keeps the anomalies of all checkers, and counts those that are not listed', () => {
    const many = (): CheckerResult => ({ ...fixedChecker(false)(), unlisted: { bad: 5 } });
    expect(compose({ one: many, other: many })([])).toMatchObject({
      anomalies: [{ kind: 'bad' }, { kind: 'bad' }],
      unlisted: { bad: 10 },
    });
  });
});

describe('independent keys', () => {
  it('without acknowledged operations do not decide, unless there are no others', () => {
    const never = script(['invoke', 0, 'add', 1], ['info', 0, 'add', 1]).map((each) => ({ ...each, key: 'never' }));
    const some = sequential([1, 'add', 1, 1, 'some'], [1, 'read', null, [1], 'some']);
    const both = [...never, ...some].map((operation, index) => ({ ...operation, index }));
    const perKey = independently((part) => checkSetFull(part));
    expect(perKey(both)).toMatchObject({ valid: true, reason: expect.stringContaining('acknowledged on 1 other key') });
    expect(perKey(never).valid).toBe('unknown');
  });

  const history: Operation[] = sequential(
    [0, 'add', 1, 1, 'x'],
    [1, 'add', 5, 5, 'y'],
    [0, 'read', null, 1, 'x'],
    [1, 'read', null, 6, 'y'],
  );

  it('are checked separately, with the indices of the whole history', () => {
    const result = independently(checkCounter)(history);
    expect(result).toMatchObject({
      valid: false,
      anomalies: [
        {
          kind: 'out-of-bounds',
          operations: [6, 7],
          details: { key: 'y' },
          sentence: expect.stringMatching(/^Key "y": A read/),
        },
      ],
      stats: { keys: 2, invalid: 1, unknown: 0, parts: { x: { valid: true }, y: { valid: false } } },
    });
    expect(result.reason).toContain('1 of 2 keys are invalid');
  });

  it('list the anomalies of the key that showed them first', () => {
    const elements = Array.from({ length: 12 }, (_, index) => index + 1);
    const losses = sequential(
      ...elements.map((element) => [0, 'add', element, element, 'retired'] as const),
      [0, 'add', 1, 1, 'in use'],
      [0, 'read', null, [], 'in use'],
      [0, 'read', null, [], 'retired'],
    );
    const { anomalies, unlisted } = independently((part) => checkSetFull(part))(losses);
    expect(anomalies[0]).toMatchObject({ kind: 'lost', details: { key: 'in use' } });
    expect(unlisted).toEqual({ lost: 3 });
  });

  it('do not split a history without keys', () => {
    expect(independently(checkCounter)(sequential([0, 'add', 1, 1], [0, 'read', null, 1])).valid).toBe(true);
  });

  it('share the operations without a key, in their order', () => {
    const mixed = script(
      ['info', 'nemesis', 'start'],
      ['invoke', 0, 'read', null, 1],
      ['info', 'nemesis', 'stop'],
      ['ok', 0, 'read', 1, 1],
      ['invoke', 0, 'read', null, 2],
      ['info', 'nemesis', 'end'],
    );
    const parts = [...splitByKey(mixed)].map(([key, part]) => [key, part.map(({ index }) => index)]);
    expect(parts).toEqual([
      [1, [0, 1, 2, 3, 5]],
      [2, [0, 2, 4, 5]],
    ]);
  });
});

describe('logs', () => {
  const log = (node: string, ...lines: string[]) => ({ node, source: 'stdout', lines });

  it('are searched for crashes and failed assertions', () => {
    const result = checkLogs([
      log('n1', 'listening', 'panic: runtime error: index out of range'),
      log('n2', "thread 'main' panicked at src/main.rs:1", "log.c:8: append: Assertion `index > 0' failed."),
    ]);
    expect(result).toMatchObject({
      valid: false,
      anomalies: [
        {
          kind: 'crash',
          nodes: ['n1'],
          sentence: 'n1 logged at line 2 of stdout: panic: runtime error: index out of range',
          operations: [],
        },
        { kind: 'crash', nodes: ['n2'], details: { line: 1 } },
        { kind: 'assertion', nodes: ['n2'] },
      ],
      stats: { logs: 2, lines: 4 },
    });
  });

  it.each([
    'Terminating due to java.lang.OutOfMemoryError: Java heap space',
    'fatal error: concurrent map writes',
    'WARNING: DATA RACE',
    '=== REDIS BUG REPORT START: Cut & paste starting from here ===',
    '1:M 17 Dec 2026 10:00:00.000 # Redis 7.0.15 crashed by signal: 11, si_code: 1',
    '2026-12-17 10:00:00.000 UTC [42] PANIC:  could not write to file "pg_wal/xlogtemp.42": No space left on device',
    'TRAP: FailedAssertion("!(nblocks > 0)", File: "bufmgr.c", Line: 2010)',
    'TRAP: failed Assert("nblocks > 0"), File: "bufmgr.c", Line: 2010, PID: 42',
    "store: log.c:3: main: Assertion `n > 0' failed.",
    '==42==ERROR: AddressSanitizer: heap-use-after-free on address 0x602000000010',
    "terminate called after throwing an instance of 'std::runtime_error'",
    '261217 10:00:00 [ERROR] mysqld got signal 11 ;',
    '# A fatal error has been detected by the Java Runtime Environment:',
  ])('match the crash output of many programs: %s', (line) => {
    expect(checkLogs([log('n1', line)]).anomalies).toHaveLength(1);
  });

  it('are valid with the usual output of databases that are killed, disconnected and restarted', () => {
    const lines = readFileSync(join(import.meta.dirname, 'healthy-logs.txt'), 'utf8').split('\n');
    expect(lines.length).toBeGreaterThan(50);
    expect(checkLogs([log('n1', ...lines)]).anomalies).toEqual([]);
  });

  it('are valid with a loose phrase, which is quoted', () => {
    const reason = expect.stringMatching(/suspicious: n1 .* checksum mismatch/);
    expect(checkLogs([log('n1', 'checksum mismatch')])).toMatchObject({ valid: true, reason });
  });

  it('can be searched for given patterns', () => {
    const patterns = [{ kind: 'slow', pattern: 'took \\d{4,} ms', except: 'compaction' }];
    expect(checkLogs([log('n1', 'panic: x', 'write took 5000 ms')], patterns).anomalies).toMatchObject([
      { kind: 'slow' },
    ]);
    expect(checkLogs([log('n1', 'compaction took 5000 ms')], patterns).valid).toBe(true);
  });

  it('are unknown if there are none', () => {
    expect(checkLogs([log('n1')]).valid).toBe('unknown');
    expect(checkLogs([]).valid).toBe('unknown');
  });
});
