import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { lastLines } from '../../src/cluster/last-lines.ts';

it('shows the message of the last error, whatever Node.js prints after it', () => {
  const { stderr } = spawnSync(process.execPath, ['-e', "require('no-such-package')"], { encoding: 'utf8' });
  expect(lastLines(stderr)).toMatch(/^Error: Cannot find module 'no-such-package'$/m);
});

it('shows the last five lines if the last error is far from the end', () => {
  const lines = Array.from({ length: 20 }, (_, index) => `line ${index}`);
  expect(lastLines(['Error: long ago', ...lines].join('\n'))).toBe(lines.slice(-5).join('\n'));
});

const causeOf = (output: string) => lastLines(output).split('\n').at(-1);

// The files are the output of the real runtimes.
it.each([
  ['go-fatal', /^fatal error: concurrent map writes$/],
  ['go-nil', /^panic: runtime error: invalid memory address.*SIGSEGV/],
  ['go-panic', /^panic: log not found.*; panic: cannot apply/],
  ['go-signal', /^SIGABRT: abort$/],
  ['java-chained', /IllegalStateException: cannot start; Caused by: java.io.EOFException: torn tail$/],
  ['node-chained', /^Error: cannot start; \[cause\]: Error: ENOENT.*'$/],
  ['node-properties', /^Error: ENOENT.*'$/],
  ['python-chained', /^struct.error: unpack .*; RuntimeError: cannot start$/],
  ['python-multiline', /^ValueError: bad journal; at offset 12$/],
  ['rust-assert', /wrong offset; left: 6; right: 4$/],
  ['rust-backtrace', /^thread 'main' panicked at main.rs:2:94: called .*"torn tail" }$/],
  ['rust-thread', /^thread '<unnamed>' panicked at \S+ log is corrupt; thread 'main'/],
  ['rust-unwrap', /^thread 'main' panicked at main.rs:2:94: called .*"torn tail" }$/],
])('ends with the cause of the crash %s', (name, cause) => {
  expect(causeOf(readFileSync(new URL(`crash-outputs/${name}.txt`, import.meta.url), 'utf8'))).toMatch(cause);
});

it('begins with the first panic of Rust, however much follows it', () => {
  const panic = (location: string, message: string) => `\nthread 'worker' (40) panicked at ${location}:\n${message}\n`;
  const later = `${'retrying\n'.repeat(10)}${panic('network.rs:143:18', 'channel closed')}`.repeat(50);
  expect(causeOf(`${panic('raft.rs:85:18', 'early eof')}${later}`)).toBe(
    "thread 'worker' panicked at raft.rs:85:18: early eof; thread 'worker' panicked at network.rs:143:18: channel closed",
  );
});

it('finds a panic of Rust before 1.73, and keeps what was printed last', () => {
  const panic = "thread 'main' panicked at 'torn tail', src/main.rs:2:5";
  expect(causeOf(`starting\n${panic}\nnote: run with \`RUST_BACKTRACE=1\`\nexiting\n`)).toBe(`${panic}; exiting`);
});

it('quotes the errors that a server logged before the notes of its shutdown', () => {
  const log = (text: string) => `2026-12-29  3:00:01 0 ${text}\n`;
  const errors = log('[ERROR] WSREP: State transfer failed') + log('[ERROR] Aborting');
  const cause = '[ERROR] WSREP: State transfer failed; [ERROR] Aborting';
  expect(causeOf(errors + log('[Note] WSREP: closing').repeat(30))).toBe(cause);
  expect(causeOf(`${errors}out of memory`)).toBe(`${cause}; out of memory`);
  expect(causeOf(errors + log('[Note] serving').repeat(200))).toMatch(/\[Note\] serving$/);
});
