import { type Clock, nowMs } from '../base/ports/clock.ts';

/**
 * How long the node runs user code before it lets the event loop turn, in milliseconds. Without the
 * limit, slow user code would delay heartbeats and cost the node its leadership.
 */
export const timeSliceMs = 10;

/**
 * Returns a function that a loop over user code awaits in each round. It waits for the next event
 * loop turn once per time slice. Other promises need not do so, because they may be microtasks.
 */
export function timeSlicer(clock: Clock): () => Promise<void> | null {
  let endMs = nowMs(clock) + timeSliceMs;
  let turn: Promise<void> | null = null;
  return () => {
    if (turn === null && nowMs(clock) >= endMs) {
      turn = clock
        .promise<void>((resolve) => clock.soon(resolve))
        .then(() => {
          turn = null;
          endMs = nowMs(clock) + timeSliceMs;
        });
    }
    return turn;
  };
}
