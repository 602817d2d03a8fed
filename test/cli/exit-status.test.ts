import { expect, it } from 'vitest';
import { runInProcess } from './command-line.ts';
import { type RunJson, runAndInterrupt } from './exit-status.fixtures.ts';

it('an interrupted run is unknown, with status 2', async () => {
  const { status, stdout } = await runAndInterrupt([], () => undefined);
  expect(stdout).toMatch(/^UNKNOWN {2}/);
  expect(status).toBe(2);
});

it.each([
  [['run', '--backend', 'sim', '--nodes', '1', '--nemesis', 'partition'], 'needs more than one node'],
  [['run', '--option', 'election-timeout=300ms..300ms'], 'at the same time'],
  [['run', '--nemesis', 'kill:every=90:for=60'], 'each fault lasts 60 s, but the run ends after 30 s'],
  [['run', '--recovery-timeout', '200ms'], 'may not have elected a leader'],
  [['run', '--op-timeout', '1ms'], 'clients would time out'],
  [['run', '--backend', 'sim', '--latency', 'link=200ms'], 'an election takes up to 404 ms'],
  [['run', '--backend', 'sim', '--latency', 'sync=400ms'], 'too long for election-timeout'],
  [['run', '--option', 'limits=segmentBytes=1'], 'invalid node limit: segmentBytes=1'],
  [['check', 'no-such-file'], 'there is no file or folder'],
  [['run', '--no-such-option'], 'unknown option'],
])('prints one JSON document and one message for bad usage: %j', async (args, message) => {
  const { status, stdout, stderr } = await runInProcess([...args, '--json']);
  expect(JSON.parse(stdout) as RunJson).toMatchObject({
    status: 254,
    error: { message: expect.stringContaining(message) },
  });
  expect(stderr).toContain(message);
  expect(status).toBe(254);
});
