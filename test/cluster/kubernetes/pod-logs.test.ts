import { expect, it } from 'vitest';
import type { Kubectl } from '../../../src/cluster/kubernetes/kubectl.ts';
import { PodLogs } from '../../../src/cluster/kubernetes/pod-logs.ts';

it('separates the output of two processes that printed within one second', async () => {
  const line = (tenth: number, text: string) => `2026-01-01T00:00:01.${tenth}00000000Z ${text}\n`;
  const first = [line(1, 'ready'), line(2, 'harmless error')];
  const second = [line(8, 'starting'), line(9, 'cannot start')];
  // The last response is that to `--previous`.
  const responses = [first.slice(0, 1), second.slice(0, 1), second, first];
  const kubectl = { run: async () => responses.shift()!.join('') } as unknown as Kubectl;

  const logs = new PodLogs(kubectl, 'pod', 'main', new Date(0));
  await logs.fetch();
  await logs.fetch();
  await logs.fetchAfterExit();
  expect(logs.linesByProcess).toEqual([first, second]);
});
