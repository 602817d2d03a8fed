import { expect, test } from 'vitest';
import type { AgentLoad } from '../../../src/cluster/agent/protocol.ts';
import type { AgentLink } from '../../../src/cluster/containers/agent-link.ts';
import { AgentMeter } from '../../../src/cluster/containers/machine-meter.ts';

function agent(load: AgentLoad | null): AgentLink {
  const request = () => (load === null ? Promise.reject(new Error('gone')) : Promise.resolve(load));
  return {
    request: request as AgentLink['request'],
    relay: () => Promise.reject(new Error('gone')),
    close: async () => undefined,
  };
}

test('combines the measurements of all agents that respond', async () => {
  const links = new Map([
    ['n1', agent({ timersLateMs: 12.4, processorWaitMs: 80.2, diskWriteMs: 3.1 })],
    ['n2', agent({ timersLateMs: 20, processorWaitMs: null, diskWriteMs: 0 })],
    ['n3', agent(null)],
  ]);
  const meter = new AgentMeter(links);
  const load = await meter.measure();
  meter.stop();
  expect(load).toMatchObject({
    timersLateMs: { controller: expect.any(Number), n1: 12, n2: 20 },
    processorWaitMs: { n1: 80 },
    diskWriteMs: { n1: 3, n2: 0 },
  });
  expect(Object.keys(load.timersLateMs)).not.toContain('n3');
});
