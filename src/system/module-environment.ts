// A system's module may read environment variables, which then determine a simulated run as much as
// its options do. So the variables that user code reads are recorded and stored with the run,
// except for likely secrets, and a replay shows the module the stored values, unless they are free
// text. The state is global, like `process.env` itself.

import process from 'node:process';
import { UsageError } from '../base/errors.ts';
import { isFreeText } from '../base/options.ts';
import { isDeclaredSecret, noteSettings, redact } from '../base/secrets/secrets.ts';
import { callStack, isUserCode } from '../base/subprocess/call-stack.ts';

/**
 * The environment variables that a system's module has read. The value is null if the variable was
 * not set, and true if it was set to something that may be a secret.
 */
export type StoredEnvironment = Readonly<Record<string, string | null | true>>;

/** Stored in place of a value that may be a secret. */
const withheld = true;

const realEnv = process.env;
/** The variables that user code has read, each with the first value that it saw. */
const accessed = new Map<string, string | undefined>();
/** The variables that each module read when this process evaluated it, by file. */
const readAtLoad = new Map<string, typeof accessed>();
/** The stored variables of the run that is being replayed. Empty outside a replay. */
let restored: StoredEnvironment = {};

/**
 * Variables that describe the machine, or that can make a process execute code. They are never
 * restored, because a stored run may come from someone else and is untrusted.
 */
const hostVariables = [
  'PATH|PATHEXT|HOME|PWD|TMPDIR|SHELL|SHELLOPTS|COMSPEC|ENV|PS4|CC|CXX|CLASSPATH|KUBECONFIG',
  'NODE_(?!ENV$).*|(LD|DYLD|BASH|JITI|NPM|GIT|DOCKER|OPENSSL|PIP|CARGO|MAVEN|JDK|_?JAVA|XDG|CGO)_.*',
  '(PYTHON|PERL|RUBY|RUSTC).*|(GO|RUST)FLAGS|GO(ENV|ROOT|PATH|PROXY|TOOLCHAIN)',
];
/** Windows and npm ignore the case of a name. */
const hostVariablePattern = new RegExp(`^(${hostVariables.join('|')})$`, 'i');
const secretNamePattern =
  /secret|token|pass|pwd|key|cred|auth|private|cert|session|cookie|salt|sign|dsn|(^|_)(pw|pin|sk)($|_)/i;
/**
 * Matches values that are unlikely to be secrets: short words, numbers, paths, and URLs without
 * credentials or a query.
 */
const nonSecretPattern = /^(?!.*\w{16})[\w .,:/=+-]{0,48}$/;

/** The value that user code sees: the restored one if there is one, or else the real one. */
function variableValue(name: string): string | undefined {
  const isRestored = Object.hasOwn(restored, name);
  const stored = restored[name];
  if (!isRestored || stored === withheld) {
    return realEnv[name];
  }
  return stored === null ? undefined : stored;
}

function readVariable(name: string): string | undefined {
  const value = variableValue(name);
  if (!accessed.has(name) && !hostVariablePattern.test(name)) {
    accessed.set(name, value);
    noteSettings({ [name]: value });
  }
  return value;
}

/** A trap of the `process.env` proxy. Its caller on the stack is the code that reads a variable. */
type Trap = (...args: never[]) => unknown;

/**
 * Creates a proxy for `process.env` that records what user code reads, and shows that code the
 * variables of a replayed run. The harness and Node.js see the real variables.
 *
 * Assignments go to `target`. That is either the real `process.env`, if the proxy replaces it for
 * the whole process, or a separate object, if only user code gets the proxy.
 */
export function moduleEnvironment(target: NodeJS.ProcessEnv = {}): NodeJS.ProcessEnv {
  const isUserVariable = (name: string, trap: Trap): boolean => {
    // A variable that the code has assigned itself is in `target`, and is not an input of the run.
    if (target !== realEnv) {
      return !(name in target);
    }
    // All code shares the real `process.env`, so only the stack shows who is reading.
    return !(name in Object.prototype) && isUserCode(callStack(trap, 3)[0]);
  };
  const lookUp = (name: string | symbol, trap: Trap): unknown =>
    typeof name === 'string' && isUserVariable(name, trap) ? readVariable(name) : Reflect.get(target, name);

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

/**
 * Loads the module in `file`, and from then on records the environment variables that user code
 * reads, even outside simulations. A process evaluates a module only once, so this throws a
 * UsageError if a variable that the module has read has changed since.
 */
export async function recordEnvironment<Module>(file: string, load: () => Promise<Module>): Promise<Module> {
  accessed.clear();
  if (process.env === realEnv) {
    process.env = moduleEnvironment(realEnv);
  }

  for (const [name, value] of readAtLoad.get(file) ?? []) {
    if (readVariable(name) === value) {
      continue;
    }
    throw new UsageError('stale-module', `${file} has already been loaded with another value of ${name}`, {
      remedy: 'Pass all definitions as paths, so that each call has its own process, or use an option of the system.',
    });
  }

  const module = await load();
  readAtLoad.getOrInsert(file, new Map(accessed));
  return module;
}

/**
 * Finds the secrets among the environment variables, and registers them for redaction. `declared`
 * lists the names that the system declares as secret.
 *
 * Every variable that user code has read is examined. The configuration file and child processes
 * may read others unnoticed, so those are examined too, but only if their names clearly mark them
 * as secrets. Examining all would make the redacted history depend on unrelated variables.
 */
export function noteEnvironment(declared: readonly string[]): void {
  const hasSecretName = (name: string): boolean =>
    isDeclaredSecret(name, declared) || /^(?!RAFT_CHAOS_OPTION).*(pass|password|secret|token|key)$/i.test(name);
  const variables = [...Object.entries(realEnv).filter(([name]) => hasSecretName(name)), ...accessed];
  noteSettings(Object.fromEntries(variables), declared);
}

/**
 * Returns the environment variables that user code has read so far. Values that may be secrets are
 * replaced with `true`.
 */
export function recordedEnvironment(): StoredEnvironment {
  const entries = [...accessed].map(([name, value]) => {
    if (value === undefined) {
      return [name, null] as const;
    }
    const mayBeSecret =
      isDeclaredSecret(name) ||
      secretNamePattern.test(name) ||
      !nonSecretPattern.test(value) ||
      redact(value) !== value;
    return [name, mayBeSecret ? withheld : value] as const;
  });
  return Object.fromEntries(entries);
}

function portableVariables(stored: StoredEnvironment) {
  // A name with `=` would set another variable in a child process.
  return Object.entries(stored).filter(([name]) => /^\w[\w.-]*$/.test(name) && !hostVariablePattern.test(name));
}

function needsConfirmation(value: StoredEnvironment[string]): boolean {
  return typeof value === 'string' && isFreeText(value);
}

/** Lists, as `NAME=VALUE`, the stored free text that this process's environment does not have. */
export function unconfirmedVariables(stored: StoredEnvironment): readonly string[] {
  return portableVariables(stored)
    .filter(([name, value]) => needsConfirmation(value) && realEnv[name] !== value)
    .map(([name, value]) => `${name}=${value}`);
}

/**
 * Makes the modules that are loaded from now on see the variables of a stored run, except for free
 * text. Returns a message for each that differs from this process's.
 */
export function restoreEnvironment(stored: StoredEnvironment): readonly string[] {
  restored = Object.fromEntries(portableVariables(stored).filter(([, value]) => !needsConfirmation(value)));
  return Object.entries(restored).flatMap(([name, value]) => {
    if (value === withheld) {
      const warning = `warning: the run read the variable ${name}, which may be a secret and was not stored. Set it again`;
      return name in realEnv ? [] : [warning];
    }
    const currentValue = realEnv[name] ?? null;
    return currentValue === value ? [] : [`restored from the run: ${name} is ${value ?? 'not set'}`];
  });
}
