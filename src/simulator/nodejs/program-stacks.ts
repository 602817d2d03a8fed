import { builtFolder } from '../../base/real/package-folder.ts';

const original = Error.prepareStackTrace;
let installed = original;

/**
 * Gives all of the harness's frames one location in the stacks that a simulated program reads. A program may print or send a stack, and its run
 * must be the same whether the harness was loaded from its modules or from its bundle.
 */
export function maskHarnessFrames(isInProgram: () => boolean): void {
  installed = (error, sites) => {
    const isMasked = isInProgram();
    if (!isMasked && original !== undefined) return original(error, sites);
    const frames = sites.map(String).map((frame) => (isMasked && isOwn(frame) ? `${builtFolder}:0:0` : frame));
    // Node's errors have their code in the first line of the stack.
    const { code } = error as NodeJS.ErrnoException;
    const toText = /^ERR_/.test(String(code)) && error instanceof Error ? error.toString : Error.prototype.toString;
    return [toText.call(error), ...frames].join('\n    at ');
  };
  Error.prepareStackTrace = installed;
}

function isOwn(frame: string): boolean {
  return frame.includes(`${builtFolder}/`) && !frame.includes(`${builtFolder}/examples/`);
}

/** Whether tested code has installed its own formatter, as `source-map-support` does, and so sees the harness's frames. */
export function hasForeignStackFormat(): boolean {
  return Error.prepareStackTrace !== installed;
}
