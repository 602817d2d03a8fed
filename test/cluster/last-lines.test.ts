import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { noteSecret, withSecrets } from '../../src/base/secrets/secrets.ts';
import { checkLogs } from '../../src/checker/health/log-patterns.ts';
import { lastLines, lastOutputOf } from '../../src/cluster/last-lines.ts';

it('shows the message of the last error, whatever Node.js prints after it', () => {
  const { stderr } = spawnSync(process.execPath, ['-e', "require('no-such-package')"], { encoding: 'utf8' });
  expect(lastLines(stderr)).toMatch(/^Error: Cannot find module 'no-such-package'$/m);
});

it('shows the last five lines if the last error is far from the end', () => {
  const lines = Array.from({ length: 20 }, (_, index) => `line ${index}`);
  expect(lastLines(['Error: long ago', ...lines].join('\n'))).toBe(lines.slice(-5).join('\n'));
});

const causeOf = (output: string) => lastLines(output).split('\n').at(-1);

/** The files are the output of the real runtimes. */
const outputOf = (name: string) => readFileSync(new URL(`crash-outputs/${name}.txt`, import.meta.url), 'utf8');
const anomaliesIn = (output: string) =>
  checkLogs([{ node: 'n1', source: 'stderr', lines: output.split('\n') }]).anomalies;

it.each([
  ['c-assert', /^log.c:8: append: Assertion `index > 0' failed.$/],
  ['c-backtrace', /^Segmentation fault$/],
  ['c-double-free', /^free\(\): double free detected/],
  ['c-sanitizer', /^ERROR: AddressSanitizer: heap-use-after-free .*log.c:9 in replay$/],
  ['c-segfault', /Segmentation fault/],
  ['cpp-assert', /^store.cc:3: void Log::append\(int\): Assertion .*empty log/],
  ['cpp-exception', /'std::runtime_error'; what\(\): +torn tail at 12$/],
  ['java-memory', /^java.lang.OutOfMemoryError: Java heap space$/],
  ['java-signal', /^A fatal error .*: SIGSEGV .*Unsafe_PutLong\+0x124$/],
  ['python-signal', /^Fatal Python error: Segmentation fault; File .* in <module>$/],
  ['python-threads', /^Fatal Python error: Segmentation fault; File .* in string_at; .* in <module>$/],
  ['rust-overflow', /^thread 'main' has overflowed its stack$/],
  ['go-fatal', /^fatal error: concurrent map writes$/],
  ['go-nil', /^panic: runtime error: invalid memory address.*SIGSEGV/],
  ['go-panic', /^panic: log not found.*; panic: cannot apply/],
  ['go-signal', /^SIGABRT: abort$/],
  ['rust-assert', /wrong offset; left: 6; right: 4$/],
  ['rust-backtrace', /^thread 'main' panicked at main.rs:2:94: called .*"torn tail" }$/],
  ['rust-thread', /^thread '<unnamed>' panicked at \S+ log is corrupt$/],
  ['rust-unwrap', /^thread 'main' panicked at main.rs:2:94: called .*"torn tail" }$/],
])('ends with the crash report %s, as the check of the logs quotes it', (name, cause) => {
  const output = outputOf(name);
  expect(causeOf(output)).toMatch(cause);
  expect(anomaliesIn(output)).toMatchObject([{ details: { text: causeOf(output) } }]);
});

it.each([
  ['java-assert', /AssertionError: wrong offset$/],
  ['java-chained', /IllegalStateException: cannot start; Caused by: java.io.EOFException: torn tail$/],
  ['node-chained', /^Error: cannot start; \[cause\]: Error: ENOENT.*'$/],
  ['node-properties', /^Error: ENOENT.*'$/],
  ['python-chained', /^struct.error: unpack .*; RuntimeError: cannot start$/],
  ['python-multiline', /^ValueError: bad journal; at offset 12$/],
  ['python-assert', /^AssertionError: wrong offset$/],
])('ends with the exception %s, which alone is no anomaly', (name, cause) => {
  expect(causeOf(outputOf(name))).toMatch(cause);
  expect(anomaliesIn(outputOf(name))).toEqual([]);
});

it.each([
  ['go-nil', 'invalid memory address or nil pointer dereference at main.main'],
  ['go-panic', 'panic at main.main'],
  ['java-chained', 'EOFException at Main.main'],
  ['python-chained', 'RuntimeError: cannot start at main'],
  ['java-memory', undefined],
  ['go-fatal', undefined],
])('identifies the crash %s by the stack %s', (name, stack) => {
  expect(lastOutputOf(outputOf(name)).stack).toBe(stack);
});

it('leaves the stack out of a JSON log entry, where it would displace the message', () => {
  expect(causeOf(outputOf('go-zap'))).toMatch(/^\{"level":"fatal",.*"error":"wal: max entry size .*\(27\)"\}$/);
});

it('does not identify a crash by an error that the program has survived', () => {
  const later = Array.from({ length: 20 }, (_, index) => `line ${index}`).join('\n');
  expect(lastOutputOf(outputOf('java-chained') + later).stack).toBeUndefined();
});

it.each([
  [['WARN', 'FATAL epoch mismatch'], undefined],
  [['ERROR', 'INFO shutting down', 'WARN'], 'IOException at Peer.error'],
  [['ERROR', 'INFO shutting down', 'ERROR exiting with code 1'], 'IOException at Peer.error'],
])('does not identify a crash by an error that was only a warning: %j', (entries, stack) => {
  const withTrace = (level: string) =>
    `${level} it failed\njava.io.IOException\n\tat org.example.Peer.${level.toLowerCase()}(Peer.java:1)`;
  const output = entries.map((entry) => (entry.includes(' ') ? entry : withTrace(entry))).join('\n');
  expect(lastOutputOf(output).stack).toBe(stack);
});

it('prefers an assertion to the signal that it raised', () => {
  expect(causeOf(outputOf('cpp-assert') + outputOf('go-signal'))).toBe(causeOf(outputOf('cpp-assert')));
});

it('keeps the condition of an assertion in a function with a long name', () => {
  const output = outputOf('cpp-assert').replace('(int)', `(${'std::vector<int>, '.repeat(20)}int)`);
  expect(causeOf(output)).toContain('empty log');
});

it('leaves no part of a secret in a truncated line', () =>
  withSecrets({ declared: [], common: [] }, async () => {
    noteSecret('correct-horse-battery-staple', true);
    expect(causeOf(`panic: ${'x'.repeat(175)} correct-horse-battery-staple`)).not.toContain('correct');
  }));

it('does not blame a panic that the program survived', () => {
  expect(causeOf(`${outputOf('rust-thread')}${'serving\n'.repeat(20)}disk full`)).toBe('disk full');
});

it('ends with the first panic of Rust, however much follows it', () => {
  const panic = (location: string, message: string) => `\nthread 'worker' (40) panicked at ${location}:\n${message}\n`;
  const later = `${'retrying\n'.repeat(10)}${panic('network.rs:143:18', 'channel closed')}`.repeat(50);
  expect(causeOf(`${panic('raft.rs:85:18', 'early eof')}${later}`)).toBe(
    "thread 'worker' panicked at raft.rs:85:18: early eof",
  );
});

it('finds a panic of Rust before 1.73', () => {
  const panic = "thread 'main' panicked at 'torn tail', src/main.rs:2:5";
  expect(causeOf(`starting\n${panic}\nnote: run with \`RUST_BACKTRACE=1\`\nexiting\n`)).toBe(panic);
});

it('quotes the errors that a server logged before the notes of its shutdown', () => {
  const log = (text: string) => `2026-12-29  3:00:01 0 ${text}\n`;
  const errors = log('[ERROR] WSREP: State transfer failed') + log('[ERROR] Aborting');
  const cause = '[ERROR] WSREP: State transfer failed; [ERROR] Aborting';
  expect(causeOf(errors + log('[Note] WSREP: closing').repeat(30))).toBe(cause);
  expect(causeOf(`${errors}out of memory`)).toBe(`${cause}; out of memory`);
  expect(causeOf(errors + log('[Note] serving').repeat(200))).toMatch(/\[Note\] serving$/);
});

it.each(['checksum mismatch', 'panic:'])('the log check quotes no part of a secret after "%s"', (start) =>
  withSecrets({ declared: [], common: [] }, async () => {
    const secret = 'FAKE-1'.repeat(60);
    noteSecret(secret);
    const result = JSON.stringify(checkLogs([{ node: 'n1', source: 'stdout', lines: [`${start} ${secret}`] }]));
    expect(result).toContain(`${start} [redacted]`);
    expect(result).not.toContain('FAKE');
  }),
);
