import { isAbsolute } from 'node:path';
import { recognizeCopies } from '../../base/errors.ts';
import { callStack, isUserCode } from '../../base/subprocess/call-stack.ts';
import { reportRefusal } from './current.ts';
import { type ModuleExports, replacedModule, setOwn } from './replaced-module.ts';

const sqliteRemedy =
  ', because it would use the real disk. Use the package node-sqlite3-wasm, which works on the simulated disk (docs/databases.md), or `--backend docker`';

/** Whether a refused function or add-on is part of SQLite in machine code. */
export function isSqlite(what: string): boolean {
  return /^sqlite\.|(?:better[-_]sqlite3|node_sqlite3|@libsql\W).*\.node$/.test(what);
}

/** Thrown by Node functions that would let a program escape the simulation. */
export class NotSimulated extends Error {
  override readonly name = 'NotSimulated';
  readonly code = 'ERR_NOT_SIMULATED';

  /** `what` is the function's name, such as `child_process.spawn`. The message includes the program's call site. */
  constructor(what: string) {
    super(`${what} is not simulated${callerOf()}${isSqlite(what) ? sqliteRemedy : ''}`);
  }

  static {
    recognizeCopies(NotSimulated, 'NotSimulated');
  }
}

/** Formats the first stack frame that belongs to the program: ` (called at /srv/shop/server.js:12:3)`. */
function callerOf(): string {
  const location = callStack(callerOf, 20).find((each) => isAbsolute(each) && isUserCode(each));
  return location === undefined ? '' : ` (called at ${location})`;
}

/**
 * Wraps a built-in Node module so that its functions and classes throw when called, except for those named in `allowed` or replaced in `own`. Loading the module and
 * reading its constants still work, because many packages do that just to detect their environment.
 */
export function refusedModule(
  name: string,
  module: object,
  allowed: readonly string[] = [],
  own: ModuleExports = {},
): ModuleExports {
  refuseOthers(own, module, name, new Set(allowed));
  return replacedModule(module, own);
}

/** The stub shares nothing with the real function, whose prototype and `util.promisify.custom` would lead to the real machine. */
export function refusedFunction(what: string): object {
  return function refused(): never {
    return refuse(what);
  };
}

/** Throws `NotSimulated`, and reports the refusal to the harness in case the program catches the error. */
export function refuse(what: string): never {
  const error = new NotSimulated(what);
  reportRefusal(error);
  throw error;
}

/** Adds a throwing stub to `own` for each function in `real` that `own` does not define, except those listed in `harmless`. */
export function refuseOthers(own: ModuleExports, real: object, prefix: string, harmless: ReadonlySet<string>): void {
  for (const name of Object.getOwnPropertyNames(real)) {
    if (Object.hasOwn(own, name) || harmless.has(name)) continue;
    const value = (real as ModuleExports)[name];
    if (typeof value === 'function') setOwn(own, name, refusedFunction(`${prefix}.${name}`));
  }
}
