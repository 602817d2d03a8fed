import { type AppliedMessage, type Raft, RaftError } from 'raft-chaos/raft';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { StoreMachine } from '../../examples/library/redis-kv/machine.ts';
import { Replica } from '../../examples/library/redis-kv/replica.ts';

/** A fake single node that applies messages immediately, or fails with a configured error. */
class LoneRaft {
  readonly machine = new StoreMachine();
  role = 'follower';
  error: RaftError | null = null;
  applied = 0;

  async apply(payload: Uint8Array): Promise<AppliedMessage<string>> {
    if (this.error !== null) {
      throw this.error;
    }
    const position = ++this.applied;
    return { position, result: this.machine.apply({ position, payload }) };
  }

  async read<Value>(query: (position: number) => Value): Promise<Value> {
    if (this.error !== null) {
      throw this.error;
    }
    return query(this.applied);
  }

  status() {
    return { role: this.role };
  }
}

describe('Replica', () => {
  let raft: LoneRaft;
  let replica: Replica;
  beforeEach(() => {
    raft = new LoneRaft();
    replica = new Replica(raft as unknown as Raft<string>, raft.machine, 10);
  });
  afterEach(() => replica.stop());

  const twice = [
    ['INCR', 'n'],
    ['INCR', 'n'],
  ];
  const passes = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

  it('returns the reply of the state machine to each command', async () => {
    expect(await replica.write(twice)).toBe(':1\r\n:2\r\n');
    expect(await replica.read([{ type: 'get', key: 'n' }, { type: 'size' }])).toBe('$1\r\n2\r\n:1\r\n');
  });

  it('distinguishes definite from indefinite errors for each command', async () => {
    raft.error = new RaftError('no-leader', 'no leader', true);
    expect(await replica.write(twice)).toBe('-CLUSTERDOWN the command was not executed: no leader\r\n'.repeat(2));
    raft.error = new RaftError('leadership-lost', 'deposed', false);
    expect(await replica.write(twice)).toBe('-UNKNOWN whether the command is executed: deposed\r\n'.repeat(2));
    expect(await replica.read([{ type: 'size' }])).toBe('-CLUSTERDOWN the command was not executed: deposed\r\n');
  });

  it('expires an overdue key before serving a read', async () => {
    await replica.write([['SET', 'short', 'x', 'PX', '20']]);
    while (Date.now() < raft.machine.store.timeMs + 20) {
      await passes(1);
    }
    expect(raft.machine.store.size).toBe(1);
    expect(await replica.read([{ type: 'get', key: 'short' }])).toBe('$-1\r\n');
    expect(raft.machine.store.size).toBe(0);
  });

  it('replicates the time while it is leader and keys can expire', async () => {
    await replica.write([['SET', 'short', 'x', 'PX', '30']]);
    await passes(50);
    expect(raft.applied).toBe(1);
    raft.role = 'leader';
    while (raft.machine.store.size > 0) {
      await passes(5);
    }
    const { applied } = raft;
    await passes(50);
    expect(raft.applied).toBe(applied);
  });
});
