/** The checks that are only named if they pass. */
export const routineChecks: ReadonlySet<string> = new Set([
  'protocol',
  'crashes',
  'progress',
  'recovery',
  'errors',
  'shutdowns',
  'subscriptions',
  'logs',
  'faults',
  'sanity',
]);

/** The checks that `checkRun` adds to those of the workload. */
export const generalChecks: ReadonlySet<string> = new Set([
  ...routineChecks,
  'run',
  'events',
  'replicas',
  'results',
  'finalChecks',
  'drivers',
  'hangs',
]);
