import { type Callback, type ChaosError, failure } from '../../base/errors.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { Disk } from '../../base/ports/disk.ts';
import { descriptorRemedies } from '../errors.ts';
import type { Tell } from '../notices.ts';

const retryMs = 50;

/**
 * Retries disk calls that fail because no file descriptor is free, as in a flood of clients. Unlike a failed write or sync, such a call has not
 * touched any data, so it is safe to repeat. Once `stopError` returns an error, the waiting calls fail with it, so that the node can stop.
 */
export function withDescriptorRetry(clock: Clock, disk: Disk, notify: Tell, stopError: () => ChaosError | null): Disk {
  let waitingCalls = 0;
  const call = <T>(attempt: (tried: Callback<T>) => void, done: Callback<T>, isRetry = false): void =>
    attempt((outcome) => {
      const remedy = outcome.ok ? undefined : descriptorRemedies[outcome.error.code];
      if (outcome.ok || remedy === undefined) {
        if (isRetry && --waitingCalls === 0) notify('can open files again', 'file-descriptors-free', 1);
        return done(outcome);
      }
      const error = stopError();
      if (error !== null) return done(failure(error));
      clock.setTimer(retryMs, () => call(attempt, done, true));
      if (isRetry || waitingCalls++ > 0) return;
      notify(`waits for a free file descriptor: ${outcome.error.message}. ${remedy}`, 'no-file-descriptors', 1);
    });
  return {
    open: (path, done, access) => call((tried) => disk.open(path, tried, access), done),
    readFile: (path, done) => call((tried) => disk.readFile(path, tried), done),
    list: (path, done) => call((tried) => disk.list(path, tried), done),
    syncDirectory: (path, done) => call((tried) => disk.syncDirectory(path, tried), done),
    lock: (path, done) => call((tried) => disk.lock(path, tried), done),
    makeDirectory: (path, done) => disk.makeDirectory(path, done),
    rename: (from, to, done) => disk.rename(from, to, done),
    remove: (path, done) => disk.remove(path, done),
  };
}
