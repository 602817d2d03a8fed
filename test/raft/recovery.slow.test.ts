import { readdirSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { type Raft, type RaftConfig, recoverCluster } from '../../src/raft/index.ts';
import { configs, recorder, started } from './rafts.ts';
import { corruptions } from './recovery.fixtures.ts';

describe('recoverCluster', () => {
  it('copies the snapshot and the messages after it', async () => {
    const compaction = { snapshotEvery: 10, keptEntries: 2 };
    const { from, texts } = await corruptions(25, () => ({ stateMachine: recorder().machine, compaction }));
    expect(readdirSync(from).some((name) => name.endsWith('.snap'))).toBe(true);
    const { texts: state, machine } = recorder();
    const [config] = (await configs(1, () => ({ clusterId: 'new', stateMachine: machine }))) as [
      RaftConfig & { peers: Record<string, string> },
    ];
    const address = config.peers['n1'] ?? '';
    await recoverCluster({ from, path: config.path, self: 'n1', address, clusterId: 'new' });
    const [raft] = (await started([config])) as [Raft];
    expect(await raft.read()).toBe(25);
    expect(state).toEqual(texts);
  });
});
