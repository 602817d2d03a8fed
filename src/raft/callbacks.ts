import { bindContext } from '../base/bind-context.ts';
import { ChaosError, messageOf } from '../base/errors.ts';
import type { Clock } from '../base/ports/clock.ts';
import type { LeaderChange, Notice, RaftConfig } from './config.ts';
import { type NoticeCode, routineCodes } from './notices.ts';

/**
 * Wraps the user's optional callbacks, so that one that throws gives a process warning and cannot
 * stop the node. They run in the `AsyncLocalStorage` context of this call.
 */
export function wrapCallbacks(
  config: Pick<RaftConfig, 'self' | 'onNotice' | 'onFailure' | 'onLeaderChange'>,
  clock: Clock,
) {
  let hasEnded = false;
  const invoke = bindContext(async (name: string, call: () => unknown): Promise<void> => {
    try {
      await (hasEnded ? null : call());
    } catch (error) {
      warn(`Raft ${name} callback threw: ${messageOf(error)}`);
    }
  });
  const notify = (message: string, notice: Notice): void => {
    if (config.onNotice !== undefined) {
      void invoke('onNotice', () => config.onNotice?.(message, notice));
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
        void invoke('onFailure', () => onFailure(error));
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
        clock.soon(() => void invoke('onLeaderChange', () => onLeaderChange({ ...change })));
      }
    },
  };
}

function warn(message: string, { code, remedy }: Partial<ChaosError> = {}): void {
  process.emitWarning(message, { type: 'RaftWarning', code, detail: remedy });
}
