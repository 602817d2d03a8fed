import { isHarnessFrame, parseStack } from '../../base/subprocess/call-stack.ts';
import { withSourceFiles } from '../../base/subprocess/source-files.ts';
import { isLibraryCode } from '../stack-origin.ts';

/** Matches a frame of a stack that is quoted on one line, as JSON loggers print it. */
const quotedFrame = /\\n( +at [^\\"\n]*)/g;
const plainFrame = /^ +at .*/gm;

/**
 * Removes the harness's frames from the stacks in a program's output. Parts of that output go into
 * the history, which must not depend on where the harness is installed, or on the command that
 * called the simulation. A frame with a line of its own leaves a placeholder, so that the later
 * lines keep their numbers.
 */
export function withoutHarnessFrames(output: string): string {
  const isHidden = (frame: string): boolean => parseStack(frame).some((location) => isLibraryCode(location) === false);
  return withSourceFiles(output)
    .replace(quotedFrame, (quoted, frame: string) => (isHarnessFrame(frame) ? '' : quoted))
    .replace(plainFrame, (frame) => (isHidden(frame) ? '    at <anonymous>' : frame));
}
