import process from 'node:process';
import { callStack, isUserCode } from '../base/subprocess/call-stack.ts';

/**
 * The environment variables that a system's module has read. The value is null if the variable was not set, and true if it was set to something that
 * may be a secret.
 */
export type StoredEnvironment = Readonly<Record<string, string | null | true>>;

const real = process.env;
const read = new Map<string, string | undefined>();
let restored: StoredEnvironment = {};

/** The variables that describe the machine, or make it execute code. A run's folder is untrusted, so it does not decide them. */
const ofMachine = /^(PATH|HOME|PWD|TMPDIR|SHELL|BASH_ENV|ENV|NODE_(?!ENV$).*|(LD|DYLD|JITI|npm)_.*)$/;
const secretName =
  /secret|token|pass|pwd|key|cred|auth|private|cert|session|cookie|salt|sign|dsn|(^|_)(pw|pin|sk)($|_)/i;
/** Short words, numbers, paths and URLs without a user or a query. */
const plainValue = /^(?!.*\w{16})[\w .,:/=+-]{0,48}$/;

function variable(name: string): string | undefined {
  const stored = Object.hasOwn(restored, name) && !ofMachine.test(name) ? restored[name] : true;
  return stored === true ? real[name] : (stored ?? undefined);
}

function readVariable(name: string): string | undefined {
  const value = variable(name);
  if (!read.has(name) && !ofMachine.test(name)) read.set(name, value);
  return value;
}

/**
 * Creates a `process.env` that records what user code reads, and shows it the variables of a restored run. The harness and Node.js see the real
 * ones. Assignments go to `own`.
 */
export function moduleEnvironment(own: NodeJS.ProcessEnv = {}): NodeJS.ProcessEnv {
  const lookUp = (name: string | symbol, trap: (...args: never[]) => unknown): unknown => {
    const isVariable = typeof name === 'string' && !(name in (own === real ? Object.prototype : own));
    return isVariable && (own !== real || isUserCode(callStack(trap, 3)[0]))
      ? readVariable(name)
      : Reflect.get(own, name);
  };
  const get = (_: unknown, name: string | symbol): unknown => lookUp(name, get);
  const has = (_: unknown, name: string | symbol): boolean => lookUp(name, has) !== undefined;
  return new Proxy<NodeJS.ProcessEnv>(own, {
    get,
    set: (_, name, value) => Reflect.set(own, name, String(value)),
    has,
    ownKeys: () => Object.keys({ ...real, ...restored, ...own }),
    getOwnPropertyDescriptor: (_, name) => {
      // Listing the names, as the package `debug` does, does not count as reading them.
      const value = own[String(name)] ?? variable(String(name));
      return typeof value === 'string' ? { value, writable: true, enumerable: true, configurable: true } : undefined;
    },
  });
}

/** Begins a new record of the variables that user code reads, also outside of simulations. */
export function recordEnvironment(): void {
  read.clear();
  if (process.env === real) process.env = moduleEnvironment(real);
}

/** The variables that were read so far, without possible secrets. */
export function recordedEnvironment(): StoredEnvironment {
  const entries = [...read].map(([name, value]) => {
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
      return (real[name] ?? null) === value ? [] : [`as in the run, ${name} is ${value ?? 'not set'}`];
    return name in real
      ? []
      : [`warning: the run read ${name}, which may be a secret and was not stored. Set it again`];
  });
}
