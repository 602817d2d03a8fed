import { type Callback, type ChaosError, failure } from '../../base/errors.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { Disk } from '../../base/ports/disk.ts';
import { descriptorRemedies } from '../errors.ts';
import type { NoticeListener } from '../notices.ts';

const retryMs = 50;

type StopError = () => ChaosError | null;

/**
 * Retries disk calls that fail because no file descriptor is free, as in a flood of clients. Unlike
 * a failed write or sync, such a call has not touched any data, so it is safe to repeat. Once
 * `stopError` returns an error, the waiting calls fail with it, so that the node can stop.
 *
 * Returns a function that wraps a disk. A shortage is reported once for all the wrapped disks.
 */
export function createDescriptorRetry(
  clock: Clock,
  notify: NoticeListener,
): (disk: Disk, stopError: StopError) => Disk {
  let waitingCalls = 0;

  // Notices mark the start and the end of a shortage, however many calls wait in between.
  const beginWait = (error: ChaosError): void => {
    waitingCalls++;
    if (waitingCalls === 1) {
      const remedy = descriptorRemedies[error.code];
      notify(`waiting for a free file descriptor: ${error.message}. ${remedy}`, 'no-file-descriptors', 1);
    }
  };
  const endWait = (): void => {
    waitingCalls--;
    if (waitingCalls === 0) {
      notify('file descriptors are available again', 'file-descriptors-free', 1);
    }
  };

  const call = <T>(
    stopError: StopError,
    attempt: (callback: Callback<T>) => void,
    done: Callback<T>,
    retries = 0,
  ): void =>
    attempt((outcome) => {
      if (outcome.ok || descriptorRemedies[outcome.error.code] === undefined) {
        if (retries > 0) {
          endWait();
        }
        return done(outcome);
      }

      const error = stopError();
      if (error !== null) {
        return done(failure(error));
      }
      clock.setTimer(retryMs, () => call(stopError, attempt, done, retries + 1));
      if (retries === 0) {
        beginWait(outcome.error);
      }
    });

  return (disk, stopError) => ({
    open: (path, done, access) => call(stopError, (callback) => disk.open(path, callback, access), done),
    readFile: (path, done) => call(stopError, (callback) => disk.readFile(path, callback), done),
    list: (path, done) => call(stopError, (callback) => disk.list(path, callback), done),
    syncDirectory: (path, done) => call(stopError, (callback) => disk.syncDirectory(path, callback), done),
    lock: (path, done) => call(stopError, (callback) => disk.lock(path, callback), done),

    // These calls need no file descriptor.
    makeDirectory: (path, done) => disk.makeDirectory(path, done),
    rename: (from, to, done) => disk.rename(from, to, done),
    remove: (path, done) => disk.remove(path, done),
  });
}
