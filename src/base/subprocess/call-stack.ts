import { builtFolder } from '../real/package-folder.ts';

/** The locations on the call stack below `callee`, innermost first, such as `/srv/shop/server.js:12:3`. Built-in functions have none. */
export function callStack(callee: (...args: never[]) => unknown, maxFrames: number): readonly string[] {
  // Programs and test runners change both settings.
  const { stackTraceLimit, prepareStackTrace } = Error;
  Object.assign(Error, { stackTraceLimit: maxFrames, prepareStackTrace: undefined });
  const holder = { stack: '' };
  Error.captureStackTrace(holder, callee);
  const { stack } = holder;
  Object.assign(Error, { stackTraceLimit, prepareStackTrace });
  return parseStack(stack);
}

/** The locations in a stack trace, innermost first. */
export function parseStack(stack: string): readonly string[] {
  // The frame of evaluated code begins with the location of its `eval`.
  const frames = stack.matchAll(/^ +at (?:async )?(?:eval \(eval at )?(?:[^(\n]*\()?(?:file:\/\/)?(.+?:\d+:\d+)/gm);
  return [...frames].map(([, location = '']) => location);
}

/** Whether a location belongs neither to Node.js, nor to the harness or its compiler. */
export function isUserCode(location = 'node:'): boolean {
  if (location.startsWith(builtFolder)) return location.startsWith(`${builtFolder}/examples/`);
  return !/^node:|\/node_modules\/jiti\//.test(location);
}
