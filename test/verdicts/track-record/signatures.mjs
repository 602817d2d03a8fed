// What the signatures of several blind tests have in common. `run` comes from `loadRun`.

/** The first line that a server logs when it starts. */
export const startLine = /"starting an etcd server"|Starting nats-server|Reading configuration from: \/etc\/zoo\.cfg/;

/** Returns the first text that `describe` gives for the log of one start of a node. */
export function findStart({ nodes, logOf }, describe) {
  const startsOf = (node) => logOf(node).split(startLine);
  return nodes.flatMap((node) => startsOf(node).map((log) => describe(log, node))).find(Boolean);
}

/** Whether the replicas differ, or clients saw a write disappear. */
export const isInconsistent = ({ checkers }) =>
  ['replicas', 'linearizability'].some((name) => checkers[name]?.valid === false);

/** Returns the message and the stack of the goroutine that panicked, or an empty string. */
export const panicOf = (log) => /^panic: .*?\[running\]:\n(?:[^\n]+\n)+/ms.exec(log)?.[0] ?? '';

/** Whether NATS lost an acknowledged message, reused a sequence number, or has replicas that differ. */
export const hasDiverged = ({ anomalies, checkers }) =>
  checkers.replicas?.valid === false ||
  anomalies.some(({ kind }) => ['lost', 'inconsistent-offsets', 'nonmonotonic-send', 'wrong-ack'].includes(kind));
