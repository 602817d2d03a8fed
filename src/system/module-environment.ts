import process from 'node:process';
import { callStack, isUserCode } from '../base/subprocess/call-stack.ts';

/**
 * The environment variables that a system's module has read. The value is null if the variable was not set, and true if it was set to something that
 * may be a secret.
 */
export type StoredEnvironment = Readonly<Record<string, string | null | true>>;

const realEnv = process.env;
const accessed = new Map<string, string | undefined>();
let restored: StoredEnvironment = {};

/** Variables that describe the machine or can execute code. They are never restored, because a run's folder is untrusted. */
const machineVariable = /^(PATH|HOME|PWD|TMPDIR|SHELL|BASH_ENV|ENV|NODE_(?!ENV$).*|(LD|DYLD|JITI|npm)_.*)$/;
const secretName =
  /secret|token|pass|pwd|key|cred|auth|private|cert|session|cookie|salt|sign|dsn|(^|_)(pw|pin|sk)($|_)/i;
/** Short words, numbers, paths and URLs without a user or a query. */
const plainValue = /^(?!.*\w{16})[\w .,:/=+-]{0,48}$/;

function variableValue(name: string): string | undefined {
  const stored = Object.hasOwn(restored, name) && !machineVariable.test(name) ? restored[name] : true;
  return stored === true ? realEnv[name] : (stored ?? undefined);
}

function readVariable(name: string): string | undefined {
  const value = variableValue(name);
  if (!accessed.has(name) && !machineVariable.test(name)) accessed.set(name, value);
  return value;
}

/**
 * Creates a `process.env` that records what user code reads, and shows it the variables of a restored run. The harness and Node.js see the real
 * ones. Assignments go to `target`.
 */
export function moduleEnvironment(target: NodeJS.ProcessEnv = {}): NodeJS.ProcessEnv {
  const lookUp = (name: string | symbol, trap: (...args: never[]) => unknown): unknown => {
    const isVariable = typeof name === 'string' && !(name in (target === realEnv ? Object.prototype : target));
    return isVariable && (target !== realEnv || isUserCode(callStack(trap, 3)[0]))
      ? readVariable(name)
      : Reflect.get(target, name);
  };
  const get = (_: unknown, name: string | symbol): unknown => lookUp(name, get);
  const has = (_: unknown, name: string | symbol): boolean => lookUp(name, has) !== undefined;
  return new Proxy<NodeJS.ProcessEnv>(target, {
    get,
    set: (_, name, value) => Reflect.set(target, name, String(value)),
    has,
    ownKeys: () => Object.keys({ ...realEnv, ...restored, ...target }),
    getOwnPropertyDescriptor: (_, name) => {
      // Listing the names, as the package `debug` does, does not count as reading them.
      const value = target[String(name)] ?? variableValue(String(name));
      return typeof value === 'string' ? { value, writable: true, enumerable: true, configurable: true } : undefined;
    },
  });
}

/** Starts recording the environment variables that user code reads, even outside simulations. */
export function recordEnvironment(): void {
  accessed.clear();
  if (process.env === realEnv) process.env = moduleEnvironment(realEnv);
}

/** The variables that were read so far, without possible secrets. */
export function recordedEnvironment(): StoredEnvironment {
  const entries = [...accessed].map(([name, value]) => {
    if (value === undefined) return [name, null] as const;
    return [name, secretName.test(name) || !plainValue.test(value) ? true : value] as const;
  });
  return Object.fromEntries(entries);
}

/** Makes the modules that are loaded from now on see the variables of a stored run. Returns a message for each that differs from this process's. */
export function restoreEnvironment(stored: StoredEnvironment): readonly string[] {
  restored = stored;
  return Object.entries(stored).flatMap(([name, value]) => {
    if (value !== true)
      return (realEnv[name] ?? null) === value ? [] : [`restored from the run: ${name} is ${value ?? 'not set'}`];
    return name in realEnv
      ? []
      : [`warning: the run read ${name}, which may be a secret and was not stored. Set it again`];
  });
}
