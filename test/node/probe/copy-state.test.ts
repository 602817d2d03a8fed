import { describe, expect, it } from 'vitest';
import { realClock } from '../../../src/base/real/clock.ts';
import { LocalApplication } from '../../../src/raft/local-application.ts';
import type { StateMachine } from '../../../src/raft/state-machine.ts';

function createCounter(overrides: Partial<StateMachine> = {}) {
  let count = 0;
  const application = new LocalApplication(realClock(), {
    apply: async () => ++count,
    snapshot: async () => [Uint8Array.of(count), Uint8Array.of(count)],
    restore: () => {},
    ...overrides,
  });
  const apply = (position: number) =>
    application.deliver([{ index: position, position, payload: new Uint8Array(), isInSession: false }], () => false);
  return { application, apply };
}

describe("the probe's copy of the state", () => {
  it('is taken between two messages, and has their position', async () => {
    const { application, apply } = createCounter();
    const [, copy] = await Promise.all([apply(1), application.copyState(0), apply(2)]);
    expect(copy).toEqual({ position: 1, chunks: [Uint8Array.of(1), Uint8Array.of(1)] });
  });

  it('is refused before the restore at startup', async () => {
    await expect(createCounter().application.copyState(5)).rejects.toThrow('yet to reach');
  });

  it('is refused while the store is ahead of the node', async () => {
    const { application, apply } = createCounter({ storedPosition: () => 1 });
    await application.loadStoredPosition();
    await expect(application.copyState(0)).rejects.toThrow('yet to reach');
    await apply(1);
    expect(await application.copyState(0)).toMatchObject({ position: 1 });
  });

  it("gives way to the node's own snapshot, and does not wait for it", async () => {
    const { application, apply } = createCounter();
    await Promise.all([expect(application.copyState(0)).rejects.toThrow('busy'), application.snapshot()]);
    await expect(application.copyState(0)).rejects.toThrow('busy');
    expect(await apply(1)).toBe(1);
  });

  it('does not stop the node if it fails', async () => {
    const { application, apply } = createCounter({ snapshot: () => Promise.reject(new Error('the disk is full')) });
    await expect(application.copyState(0)).rejects.toThrow('the disk is full');
    expect(await apply(1)).toBe(1);
  });
});
