// What the styles share.

/** Repeats a task, without keeping the process alive. */
export const every = (ms, task) => setInterval(task, ms).unref();

export const isUp = (db) =>
  db({ op: 'ping', args: [] }).then(
    () => true,
    () => false,
  );

/** Wraps a handler, to observe its failures. */
export const onFailure = (db, listener) => (call) =>
  db(call).catch((error) => {
    listener(call);
    throw error;
  });

/** Calls the listener whenever the process has stood still for a second. */
export function onStall(listener) {
  let last = performance.now();
  every(100, () => {
    if (performance.now() - last > 1000) {
      listener();
    }
    last = performance.now();
  });
}
