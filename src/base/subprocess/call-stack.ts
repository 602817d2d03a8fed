import { builtFolder } from '../real/package-folder.ts';

/**
 * The locations on the call stack below `callee`, innermost first, such as
 * `/srv/shop/server.js:12:3`. Built-in functions have none.
 */
export function callStack(callee: (...args: never[]) => unknown, maxFrames: number): readonly string[] {
  return parseStack(lazyStack(callee, maxFrames)());
}

/**
 * Captures the call stack, and returns a function that formats it. Formatting is the slow part, so
 * this suits stacks of which few are ever read.
 */
export function lazyStack(callee: (...args: never[]) => unknown, maxFrames: number): () => string {
  const holder = { stack: '' };
  withPlainStacks(maxFrames, () => Error.captureStackTrace(holder, callee));
  return () => withPlainStacks(maxFrames, () => holder.stack);
}

/** Programs and test runners may have changed the settings of `Error`, so override them briefly. */
function withPlainStacks<Value>(maxFrames: number, call: () => Value): Value {
  const { stackTraceLimit, prepareStackTrace } = Error;
  Reflect.set(Error, 'stackTraceLimit', maxFrames);
  Reflect.set(Error, 'prepareStackTrace', undefined);
  const value = call();
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
  return value;
}

/** The locations in a stack trace, innermost first. */
export function parseStack(stack: string): readonly string[] {
  // The stack frame of code run by `eval` begins with the location of the `eval` call.
  const frames = stack.matchAll(/^ +at (?:async )?(?:eval \(eval at )?(?:[^(\n]*\()?(?:file:\/\/)?(.+?:\d+:\d+)/gm);
  return [...frames].map(([, location = '']) => location);
}

/**
 * Whether a stack frame's location is in user code, rather than in Node.js, the harness or the
 * TypeScript compiler.
 */
export function isUserCode(location = 'node:'): boolean {
  if (location.startsWith(builtFolder)) {
    return location.startsWith(`${builtFolder}/examples/`);
  }
  return !/^node:|\/node_modules\/jiti\//.test(location);
}
