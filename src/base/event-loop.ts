/**
 * Runs one event, such as a timer, in a simulated process that is unaware of virtual time (an ordinary Node.js program, for example). Each event gets
 * its own turn of Node's event loop, so all ticks and promise continuations that it triggers run before the next event. The returned function is
 * called at the end of the turn.
 */
export type Enter = (event: () => void) => () => void;

/** Lets a simulation run code that is unaware of virtual time, such as ordinary Node.js programs. */
export interface EventLoop {
  /** Sets the function that runs the process's subsequent events. */
  enterBy(enter: Enter): void;
  /** Calls `ended` when the process terminates for any reason. */
  onEnd(ended: () => void): void;
  /** Freezes virtual time until the returned function is called. Use it for work that happens in real time, such as on another thread. */
  hold(): () => void;
}
