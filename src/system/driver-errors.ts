import { AsyncLocalStorage } from 'node:async_hooks';
import { errorCode, messageOf } from '../base/errors.ts';
import { addNodeLocator } from '../base/subprocess/watchdog.ts';
import type { DriverErrorValue } from '../history/event-values.ts';
import type { SystemDefinition } from './definition.ts';

/**
 * Database drivers can throw outside any call, for example when the server behind an idle
 * connection is killed. Node.js would normally exit on such an uncaught error.
 *
 * To prevent that, a system's functions and clients run in this async context, which holds a
 * handler for their uncaught errors. Uncaught errors from outside the context still end the run.
 */
const context = new AsyncLocalStorage<{ readonly node: string; onError(error: unknown): void } | undefined>();
// If a client blocks the main thread, this lets the watchdog thread report which client it was.
addNodeLocator(() => {
  const node = context.getStore()?.node;
  return node ? `the client of ${node}` : undefined;
});
let isListening = false;

/**
 * Runs `call` and attributes any database driver errors it causes to `node`. `node` is empty if the
 * call applies to all nodes.
 */
type NodeScopedRunner = <Result>(node: string, call: () => Result) => Result;

/**
 * Returns a copy of the system in which uncaught database driver errors are passed to `onError`
 * instead of terminating the process.
 */
export function withDriverErrors(
  system: SystemDefinition,
  onError: (error: DriverErrorValue) => void,
): SystemDefinition {
  if (!isListening) {
    process.on('uncaughtException', onUncaughtException);
  }
  isListening = true;

  const runForNode: NodeScopedRunner = (node, call) =>
    context.run({ node, onError: (error) => onError({ node, ...codeAndMessage(error) }) }, call);
  const clients = Object.entries(system.clients).map(([workload, open]) => {
    const openWrapped: typeof open = async (node, cluster) => {
      const client = await runForNode(node.name, async () => open?.(node, cluster) ?? {});
      return wrapClient(client, node.name, runForNode);
    };
    return [workload, openWrapped];
  });
  return { ...wrapFunctions(system, runForNode), clients: Object.fromEntries(clients) };
}

/**
 * Runs harness code that was called by a driver. Uncaught errors in that code are not attributed to
 * the driver.
 */
export function runOutsideDrivers(call: () => void): void {
  context.run(undefined, call);
}

/** Whether the current uncaught exception came from a driver. */
export function isDriverError(): boolean {
  return context.getStore() !== undefined;
}

function onUncaughtException(error: unknown): void {
  const onError = context.getStore()?.onError;
  if (onError !== undefined) {
    onError(error);
  } else if (process.listenerCount('uncaughtException') === 1) {
    // Terminate the process, as Node.js would without this listener.
    throw error;
  }
}

/**
 * Returns a copy of a definition in which every function, including nested ones, attributes its
 * uncaught driver errors to a node. The node is taken from the function's first argument. If that
 * argument is a list of nodes, the errors are attributed to no particular node.
 */
function wrapFunctions<T extends object>(object: T, runForNode: NodeScopedRunner): T {
  const entries = Object.entries(object).map(([name, value]: [string, unknown]) => {
    if (typeof value === 'function') {
      const wrapped = (...args: readonly unknown[]): unknown => {
        const node = args[0] as { readonly name?: string } | undefined;
        return runForNode(node?.name ?? '', () => value(...args));
      };
      return [name, wrapped];
    }
    const isPlain = typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;
    return [name, isPlain ? wrapFunctions(value, runForNode) : value];
  });
  return Object.fromEntries(entries) as T;
}

/** Makes each method of a client attribute its uncaught driver errors to `node`. */
function wrapClient<Client extends object>(client: Client, node: string, runForNode: NodeScopedRunner): Client {
  return new Proxy(client, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name, target);
      if (typeof member !== 'function') {
        return member;
      }
      return (...args: readonly unknown[]) => runForNode(node, () => Reflect.apply(member, target, args));
    },
  });
}

function codeAndMessage(error: unknown): Pick<DriverErrorValue, 'code' | 'message'> {
  return { code: errorCode(error) ?? 'unknown', message: messageOf(error) };
}
