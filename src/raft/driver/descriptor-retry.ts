import { type Callback, type ChaosError, failure } from '../../base/errors.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { Disk } from '../../base/ports/disk.ts';
import { descriptorRemedies } from '../errors.ts';
import type { NoticeListener } from '../notices.ts';

const retryMs = 50;

/**
 * Retries disk calls that fail because no file descriptor is free, as in a flood of clients. Unlike
 * a failed write or sync, such a call has not touched any data, so it is safe to repeat. Once
 * `stopError` returns an error, the waiting calls fail with it, so that the node can stop.
 */
export function withDescriptorRetry(
  clock: Clock,
  disk: Disk,
  notify: NoticeListener,
  stopError: () => ChaosError | null,
): Disk {
  let waitingCalls = 0;
  const call = <T>(attempt: (callback: Callback<T>) => void, done: Callback<T>, isRetry = false): void =>
    attempt((outcome) => {
      const remedy = outcome.ok ? undefined : descriptorRemedies[outcome.error.code];
      if (outcome.ok || remedy === undefined) {
        if (isRetry && --waitingCalls === 0) {
          notify('file descriptors are available again', 'file-descriptors-free', 1);
        }
        return done(outcome);
      }
      const error = stopError();
      if (error !== null) {
        return done(failure(error));
      }
      clock.setTimer(retryMs, () => call(attempt, done, true));
      if (isRetry || waitingCalls++ > 0) {
        return;
      }
      notify(`waiting for a free file descriptor: ${outcome.error.message}. ${remedy}`, 'no-file-descriptors', 1);
    });
  return {
    open: (path, done, access) => call((callback) => disk.open(path, callback, access), done),
    readFile: (path, done) => call((callback) => disk.readFile(path, callback), done),
    list: (path, done) => call((callback) => disk.list(path, callback), done),
    syncDirectory: (path, done) => call((callback) => disk.syncDirectory(path, callback), done),
    lock: (path, done) => call((callback) => disk.lock(path, callback), done),
    makeDirectory: (path, done) => disk.makeDirectory(path, done),
    rename: (from, to, done) => disk.rename(from, to, done),
    remove: (path, done) => disk.remove(path, done),
  };
}
