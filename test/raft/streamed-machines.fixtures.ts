import { expect } from 'vitest';
import type { Raft, StreamedStateMachine } from '../../src/raft/index.ts';
import { bytes } from './rafts.ts';

const paddingBytes = 700_000;

/**
 * Keeps texts. Its snapshots have padding, so that they are longer than what is stored or sent at
 * once.
 */
export function streamed(betweenChunks: () => Promise<void> = async () => {}) {
  const calls = { applied: [] as string[], restored: [] as number[] };
  const machine: StreamedStateMachine & { texts: string[] } = {
    texts: [],
    apply: ({ payload }) => {
      const text = new TextDecoder().decode(payload);
      machine.texts.push(text);
      calls.applied.push(text);
    },
    snapshot: async function* () {
      const now = bytes(JSON.stringify(machine.texts));
      for (let chunk = 0; chunk < 4; chunk++) {
        yield new Uint8Array(paddingBytes).fill(chunk);
        await betweenChunks();
      }
      yield now;
    },
    restoreFrom: async (chunks, position) => {
      const all: Uint8Array[] = [];
      for await (const chunk of chunks) {
        all.push(chunk);
      }
      const whole = Buffer.concat(all);
      for (let chunk = 0; chunk < 4; chunk++) {
        expect(whole[(chunk + 1) * paddingBytes - 1]).toBe(chunk);
      }
      machine.texts = JSON.parse(whole.subarray(4 * paddingBytes).toString());
      calls.restored.push(position);
    },
  };
  return { machine, calls };
}

export const compaction = { snapshotEvery: 10, keptEntries: 0 };

export async function broadcast(raft: Raft, from: number, to: number): Promise<void> {
  for (let number = from; number <= to; number++) {
    await raft.broadcast(bytes(`m${number}`));
  }
}

export function texts(to: number): string[] {
  return Array.from({ length: to }, (_, at) => `m${at + 1}`);
}
