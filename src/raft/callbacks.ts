import type { ChaosError } from '../base/errors.ts';
import type { Clock } from '../base/ports/clock.ts';
import type { LeaderChange, RaftConfig } from './config.ts';
import type { NoticeCode } from './notices.ts';

export function callbacksOf(
  config: Pick<RaftConfig, 'self' | 'onNotice' | 'onFailure' | 'onLeaderChange'>,
  clock: Clock,
) {
  return {
    noticed: (what: string, code: NoticeCode, count: number): void =>
      callBack('onNotice', () => config.onNotice?.(what, { code, count })),
    /**
     * Notifies the user that the node has failed. If `onFailure` is not set, emits a process warning instead, because the application may never
     * inspect request errors.
     */
    failed: (error: ChaosError): void => {
      const { self, onFailure } = config;
      if (onFailure !== undefined) callBack('onFailure', () => onFailure(error));
      else warn(`the Raft node ${self} has stopped: ${error.message}`, error);
    },
    /** Notifies the user of a leader change. The callback runs after the effects of the step that caused the change. */
    leaderChanged: (change: LeaderChange): void => {
      const { onLeaderChange } = config;
      if (onLeaderChange !== undefined) clock.soon(() => callBack('onLeaderChange', () => onLeaderChange(change)));
    },
  };
}

/** Invokes a user callback. If it throws, emits a process warning and lets the node keep running. */
function callBack(name: string, call: () => unknown): void {
  const threw = (thrown: unknown): void => {
    const text = thrown instanceof Error ? thrown.message : String(thrown);
    warn(`${name} of a Raft node threw: ${text}`);
  };
  try {
    const returned = call();
    if (returned instanceof Promise) returned.catch(threw);
  } catch (error) {
    threw(error);
  }
}

function warn(what: string, { code, remedy }: Partial<ChaosError> = {}): void {
  process.emitWarning(what, { type: 'RaftWarning', code, detail: remedy });
}
