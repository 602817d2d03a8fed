import { expect, it } from 'vitest';
import { runInProcess } from './command-line.ts';

it.each([
  ['run --node-count 3', '--nodes'],
  ['run --test-count=3', '--seeds'],
  ['run --nemesis-interval 3', '--nemesis NAME:every=SECONDS'],
  ['run --duration 30s', '--time-limit'],
  ['nightly --duration 1h', '--budget'],
  ['model check --node-count 3', '--nodes'],
  ['run --nemesis partition kill', '--nemesis partition,kill'],
  ['nightly --nemesis=partition, kill pause --seed 1', '--nemesis partition,kill,pause'],
  ['check history.jsonl --anomalies G0 G1', '--anomalies G0,G1'],
  ['doctor --node-count 3', undefined],
  ['run --nemesis partition --nodes 3 kill', undefined],
  ['run --workload register bank', undefined],
])('refuses `%s`, and suggests %s', async (line, suggestion) => {
  const { status, stderr } = await runInProcess(line.split(' '));

  expect(status).toBe(254);
  expect(/Did you mean `(.*)`/.exec(stderr)?.[1]).toBe(suggestion);
});
