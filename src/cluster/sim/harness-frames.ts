import { isHarnessFrame } from '../../base/subprocess/call-stack.ts';

/** Matches a frame of a stack that is quoted on one line, as JSON loggers print it. */
const quotedFrame = /\\n( +at [^\\"\n]*)/g;

/**
 * Removes the harness's frames from the quoted stacks in a program's output. The last lines of that
 * output go into the history, which must not depend on where the harness is installed, or on the
 * command that called the simulation. Ordinary stacks, with one frame per line, are removed
 * elsewhere (last-lines.ts).
 */
export function withoutHarnessFrames(output: string): string {
  return output.replace(quotedFrame, (quoted, frame: string) => (isHarnessFrame(frame) ? '' : quoted));
}
