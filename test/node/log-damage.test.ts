import { describe, expect, it } from 'vitest';
import { ChaosError } from '../../src/base/errors.ts';
import { logCorruption, simulatedDirectory } from '../../src/node/simulated-log.ts';
import { FileStorage } from '../../src/raft/storage/file-storage.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { appending, message, StorageIncarnation } from '../raft/storage/storage-incarnation.ts';

/** The disk of a dead node, whose log has several segments. */
async function deadNode() {
  const world = memoryWorld(1);
  const host = world.host('n');
  const open = async (): Promise<StorageIncarnation> => {
    const { clock, disk } = host.start();
    const incarnation = new StorageIncarnation(
      clock,
      new FileStorage(clock, disk, simulatedDirectory, { segmentBytes: 2048 }),
    );
    await world.clock.drive(incarnation.open());
    return incarnation;
  };
  const incarnation = await open();
  for (let write = 1; write <= 30; write++) {
    await world.clock.drive(incarnation.commit(appending(write, message(1, 'x'.repeat(200)))));
  }
  host.crash();
  const startupError = (): Promise<ChaosError> =>
    open().then(
      () => expect.unreachable(),
      (error) => {
        host.crash();
        return error;
      },
    );
  return { disk: host.disk, refusal: startupError };
}

describe('a bit flipped anywhere in a log', () => {
  it('explains the error about the damaged log', async () => {
    const { disk, refusal: startupError } = await deadNode();
    const paths = new Set<string>();
    for (let fraction = 0; fraction <= 100; fraction++) {
      const location = logCorruption.chooseByte(disk, fraction / 100);
      if (location === null) {
        return expect.unreachable();
      }
      paths.add(location.path);
      const flip = { ...location, bit: fraction % 8 };
      disk.flipBit(flip.path, flip.byte, flip.bit);
      const error = await startupError();
      expect(logCorruption.isExpectedError(error, [flip], [flip], disk), error.message).toBe(true);
      // The bit is flipped back after the log was read.
      disk.flipBit(flip.path, flip.byte, flip.bit);
      expect(logCorruption.isExpectedError(error, [flip], [], disk)).toBe(true);
      // The flipped bit is somewhere else, or was never read.
      expect(logCorruption.isExpectedError(error, [{ ...flip, byte: (flip.byte + 512) % 1536 }], [], disk)).toBe(false);
      expect(logCorruption.isExpectedError(error, [{ ...flip, path: `${simulatedDirectory}/other` }], [], disk)).toBe(
        false,
      );
      expect(logCorruption.isExpectedError(error, [], [], disk)).toBe(false);
    }
    expect(paths.size).toBeGreaterThan(3);
  });

  it('does not explain damage elsewhere or other errors', async () => {
    const { disk, refusal: startupError } = await deadNode();
    const location = logCorruption.chooseByte(disk, 0.3);
    const other = logCorruption.chooseByte(disk, 0.8);
    if (location === null || other === null) {
      return expect.unreachable();
    }
    const flip = { ...location, bit: 1 };
    disk.flipBit(flip.path, flip.byte, flip.bit);
    const error = await startupError();
    expect(logCorruption.isExpectedError(new ChaosError('EIO', error.message), [flip], [flip], disk)).toBe(false);
    disk.flipBit(other.path, other.byte, 3);
    expect(logCorruption.isExpectedError(error, [flip], [flip], disk)).toBe(false);
    disk.flipBit(other.path, other.byte, 3);
    expect(logCorruption.isExpectedError(error, [flip], [flip], disk)).toBe(true);
  });

  it('is only possible if there is a log', () => {
    expect(logCorruption.chooseByte(memoryWorld(1).host('n').disk, 0.5)).toBeNull();
  });
});
