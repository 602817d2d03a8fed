/**
 * Wraps each event of a simulated process, such as the firing of a timer. It must call `event` and
 * return a cleanup function.
 *
 * Each event gets its own turn of Node's event loop, so the `process.nextTick` callbacks and
 * promise continuations that it triggers run before the next event. The cleanup function is called
 * at the end of that turn.
 */
export type EventWrapper = (event: () => void) => () => void;

/**
 * Lets a simulation run code that is unaware of virtual time, such as ordinary Node.js programs.
 */
export interface EventLoop {
  /** Runs every subsequent event of the simulated process, such as a timer, through `wrapper`. */
  wrapEvents(wrapper: EventWrapper): void;
  /** Calls `listener` when the process terminates for any reason. */
  onEnd(listener: () => void): void;
  /**
   * Freezes virtual time until the returned function is called. Use it for work that happens in
   * real time, such as on another thread.
   */
  hold(): () => void;
  /** Keeps the process busy for this long in virtual time, as synchronous work would. */
  block(durationMs: number): void;
}

/**
 * Unwinds the stack of a process that has ended in the middle of an event, by `process.exit` or by
 * a power cut during a synchronous disk call. A program that catches this error keeps running, but
 * can no longer use the disk, the network or the log.
 */
export class ProcessExitError extends Error {
  override readonly name = 'ProcessExitError';
}
