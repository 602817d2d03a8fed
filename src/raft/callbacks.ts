import { ChaosError, messageOf } from '../base/errors.ts';
import type { Clock } from '../base/ports/clock.ts';
import type { LeaderChange, Notice, RaftConfig } from './config.ts';
import { type NoticeCode, routineCodes } from './notices.ts';

/** Wraps the user's optional callbacks, so that one that throws cannot stop the node. */
export function wrapCallbacks(
  config: Pick<RaftConfig, 'self' | 'onNotice' | 'onFailure' | 'onLeaderChange'>,
  clock: Clock,
) {
  let hasEnded = false;
  const invoke = (name: string, call: () => unknown): void => {
    if (!hasEnded) {
      invokeCallback(name, call);
    }
  };
  const notify = (message: string, notice: Notice): void => {
    if (config.onNotice !== undefined) {
      invoke('onNotice', () => config.onNotice?.(message, notice));
    } else if (!routineCodes.includes(notice.code)) {
      warn(`Raft node ${config.self}: ${message}`, notice);
    }
  };

  return {
    /** Drops all later calls, including those that are already scheduled. */
    end: (): void => {
      hasEnded = true;
    },

    onNotice: (message: string, code: NoticeCode, count: number): void => notify(message, { code, count }),

    onJobFailed: (cause: unknown): void => {
      const problem = `a job of \`whileLeading\` failed, and will be retried: ${messageOf(cause)}`;
      const remedy = cause instanceof ChaosError && cause.remedy ? `. ${cause.remedy}` : '';
      notify(problem + remedy, { code: 'job-failed', count: 1, cause });
    },

    /**
     * Notifies the user that the node has failed. If `onFailure` is not set, emits a process
     * warning instead, because the application may never inspect request errors.
     */
    onFailure: (error: ChaosError): void => {
      const { self, onFailure } = config;
      if (onFailure !== undefined) {
        invoke('onFailure', () => onFailure(error));
      } else {
        warn(`Raft node ${self} stopped: ${error.message}`, error);
      }
    },

    /**
     * Notifies the user of a leader change. The callback runs after the effects of the step that
     * caused the change.
     */
    onLeaderChange: (change: LeaderChange): void => {
      const { onLeaderChange } = config;
      if (onLeaderChange !== undefined) {
        clock.soon(() => invoke('onLeaderChange', () => onLeaderChange({ ...change })));
      }
    },
  };
}

/**
 * Invokes a user callback. If it throws, emits a process warning and lets the node keep running.
 */
function invokeCallback(name: string, call: () => unknown): void {
  const onError = (thrown: unknown): void => warn(`Raft ${name} callback threw: ${messageOf(thrown)}`);
  try {
    const result = call();
    if (result instanceof Promise) {
      result.catch(onError);
    }
  } catch (error) {
    onError(error);
  }
}

function warn(message: string, { code, remedy }: Partial<ChaosError> = {}): void {
  process.emitWarning(message, { type: 'RaftWarning', code, detail: remedy });
}
