import { expect, it } from 'vitest';
import { shortenError } from '../../../src/base/error-text.ts';
import { crashSignaturesOf, logTitlePrefix, type Signature } from '../../../src/controller/signature.ts';
import { accepts, isSameFailure } from '../../../src/runner/many/failures.ts';
import { isFormerId } from '../../../src/runner/many/former-signatures.ts';

function crash(output: string, stack?: string, source?: string): Signature {
  const details = { output, stack, source };
  return crashSignaturesOf([{ kind: 'node-crash', sentence: '', operations: [], details }])[0]!;
}

function plain(id: string, title = ''): Signature {
  return { id, severity: 'crash', workload: null, symptom: id, title, sentence: '', source: null };
}

const long = (start: string, end: string, words = 60) => `${start} ${'and so forth '.repeat(words)}${end}`;
const truncated = (text: string) => `${text.slice(0, 240)}… (${text.length - 240} more characters)`;
const withoutMiddle = (text: string) => `${text.slice(0, 150)} … ${text.slice(-80)}`;
const stall = (error: string) => plain(`liveness: load: ${shortenError(error, 500)}`);

/** Each failure with its id under bb935655, and its signature today. */
const failures: readonly (readonly [string, Signature])[] = [
  ['crash: Error: no row # at db.load', crash('Error: no row 12', 'Error at db.load', 'src/db.ts:3')],
  ['crash: Error: no row # at db.save', crash('Error: no row 12', 'Error at db.save', 'src/db.ts:9')],
  ['crash: Error: no row # at web.load', crash('Error: no row 12', 'Error at web.load', 'web.mjs:3')],
  ['crash: Error: no rows at db.load', crash('Error: no rows', 'Error at db.load', 'src/db.ts:4')],
  ['crash: Error: no row # at db', crash('Error: no row 1', "Error: no row '#' at db", 'src/db.ts:20')],
  ['crash: Error: wrapped at api.get', crash('Error: wrapped', 'TypeError at db.load', 'api.js:7')],
  ['crash: Error: closed at client', crash('Error: closed', 'Error at client.end', 'node_modules/pg/client.js:7')],
  ['crash: panic: index # at the end', crash('panic: index 7 at the end', 'panic at log.get, raft.step', '/log.go:1')],
  [
    'crash: java.io.IOException: cannot start; Caused by: java.io.EOFException',
    crash(
      'java.io.IOException: cannot start; Caused by: java.io.EOFException',
      'EOFException at Log.read',
      'Log.java:5',
    ),
  ],
  ['crash: panic: nil map #', plain('crash: panic at store.put', `${logTitlePrefix}panic: nil map 0xc01`)],
  [
    'crash: Exception in thread "sync-#" java.lang.AssertionError: gap at #',
    plain('logged-error: AssertionError at Log.sync', `${logTitlePrefix}java.lang.AssertionError: gap at 4`),
  ],
  [
    `corruption: ${long('bad page', 'in the index').slice(0, 300)}..`,
    plain(
      `corruption: ${shortenError(long('bad page', 'in the index'))}`,
      logTitlePrefix + shortenError(long('bad page', 'in the index')),
    ),
  ],
  ['invariant: membership-change', plain('invariant: same-members')],
  ...[long('insert', 'duplicate key'), long('insert', 'deadlock'), long('update', 'deadlock')].map(
    (error) => [`error: ${withoutMiddle(error)} at db`, plain(`error: ${shortenError(error)} at db`)] as const,
  ),
  ...[long('busy', 'now', 20), long('busy', 'now', 30), long('busy', 'now'), long('idle', 'now')].map(
    (error) => [`liveness: load: ${truncated(error)}`, stall(error)] as const,
  ),
];

it.each(failures)('matches %s with its own failure, and no other', (id, signature) => {
  expect(failures.map(([, each]) => each).filter((each) => isFormerId(id, each))).toEqual([signature]);
});

it('takes no current id for a former one', () => {
  const signatures = [
    ...failures.map(([, each]) => each),
    crash('out of luck'),
    plain('error: a'),
    plain('error: a b'),
  ];
  const confused = signatures.filter(({ id }) => signatures.some((other) => isFormerId(id, other)));
  expect(confused).toEqual([]);
});

it.each([
  ['invariant: election-safety', 'two-leaders', true],
  ['invariant: same-members', 'liveness: members-differ', true],
  ['invariant: same-members', 'two-leaders', false],
])('a known %s is the %s of a system that is no Raft: %s', (former, id, isSame) => {
  const current = { system: 'db', signature: plain(id), state: 'new' } as const;
  const stored = { system: 'db', signature: plain(former), release: '0.1.0' };
  expect(isSameFailure(stored as never, current)).toBe(isSame);
  expect(accepts({ signature: former, reason: 'known' }, current)).toBe(isSame);
});
