/** The V8 flags of a process that may simulate runs. */
export const simulationFlags = [
  // Simulations allocate many short-lived objects. A larger young generation reduces garbage
  // collection overhead.
  '--max-semi-space-size=22',
  // A heap that starts small needs many full collections while it grows.
  '--initial-old-space-size=128',
  // V8 discards optimized code whenever it changes its guess of which objects will live long, and
  // no object outlives its run.
  '--no-allocation-site-pretenuring',
  // Little survives a collection of the young generation, so more threads only add overhead.
  '--no-parallel-scavenge',
  // The time is spread over thousands of functions. For most, optimizing costs more than it saves.
  '--invocation-count-for-turbofan=30000',
];
