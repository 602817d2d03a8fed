// Recognizes the ids that bb935655 gave to failures, which ledgers and `accept` may still have.
//
//   then                                   now
//   crash: Error: no row # at db.load      crash: Error at db.load
//   crash: panic: no row #                 crash: panic at raft.commit, raft.step
//   invariant: membership-change           invariant: same-members, for a dispute about the members
//   START… (# more characters)             START … END, for a long text
//
// An id with a stack has lost the message, so that comes from the signature's title.

import { parse } from 'node:path';
import { mask } from '../../checker/mask.ts';
import { crashTitlePrefix, logTitlePrefix, type Signature } from '../../controller/signature.ts';

/** The `release` of the entries of a ledger that has no version, and so does not name its build. */
export const unnamedRelease = 'an earlier build of raft-chaos 0.1.0';

/**
 * Whether bb935655 would have given `id` to the occurrence that `signature` describes, and its id
 * is another now. Occurrences with one stack may differ in their messages, and so in the result.
 * Of a long text, only the parts that both releases keep are compared.
 */
export function isFormerId(id: string, signature: Signature): boolean {
  const { title } = signature;
  if (id === signature.id) {
    return false;
  }
  if (title.startsWith(crashTitlePrefix)) {
    return isFormerCrash(id, title.slice(crashTitlePrefix.length), signature);
  }
  if (title.startsWith(logTitlePrefix)) {
    return isFormerLogLine(id, title.slice(logTitlePrefix.length), signature);
  }
  if (signature.id === 'invariant: same-members' || isRenamed('invariant: same-members', signature.id)) {
    return id === 'invariant: membership-change';
  }
  // These ids were cut sooner than they are now.
  return /^(error|liveness): .*…/.test(id) && isSameText(id, signature.id);
}

/** Until a system had to declare that it is a Raft, every system got the first id of each pair. */
const idsByDeclaration = [
  ['invariant: election-safety', 'two-leaders'],
  ['invariant: same-members', 'liveness: members-differ'],
];

/** Whether two ids name one failure, of a system with and without `isRaft`. */
export function isRenamed(id: string, other: string): boolean {
  return id !== other && idsByDeclaration.some((pair) => pair.includes(id) && pair.includes(other));
}

function isFormerCrash(id: string, rootCause: string, signature: Signature): boolean {
  const message =
    id
      .match(/^crash: (.*)/s)?.[1]
      ?.split('; Caused by: ')
      .at(-1) ?? '';
  return formerFrames(message, signature).some(
    (frame) => message.endsWith(frame) && isSameText(message.slice(0, message.length - frame.length), mask(rootCause)),
  );
}

/** Returns the possible ends of a crash's id. Only the stacks of Node.js were read. */
function formerFrames(message: string, { id, source }: Signature): readonly string[] {
  const file = source?.replace(/:\d+.*/, '') ?? '';
  if (!/\.[cm]?[jt]sx?$/.test(file)) {
    return [''];
  }
  const inFile = ` at ${parse(file).name}`;
  // A simulation named a package's file, and a run in containers did not.
  if (/(^|[/\\])node_modules[/\\]/.test(file)) {
    return [inFile, ''];
  }
  const frameOf = (text: string) => text.slice(text.lastIndexOf(' at '));
  const isInFile = (frame: string) => frame === inFile || frame.startsWith(`${inFile}.`);
  // If the id names another file, which has the error's cause, the function is unknown.
  return [frameOf(id), frameOf(message)].filter(isInFile).slice(0, 1);
}

/** A failed assertion in a thread of the JVM counted as a crash. */
const jvmThread = /^Exception in thread ".*" (?=java\.lang\.AssertionError)/;

function isFormerLogLine(id: string, line: string, signature: Signature): boolean {
  const kind = signature.id.slice(0, signature.id.indexOf(': '));
  if (kind !== 'logged-error') {
    return isSameText(id, `${kind}: ${mask(line)}`);
  }
  const text = id.match(/^crash: (.*)/s)?.[1] ?? '';
  return jvmThread.test(text) && isSameText(text.replace(jvmThread, ''), mask(line).replace(jvmThread, ''));
}

const formerCut = /… \([\d,#]+ more characters?\)/;
const cut = / … /;

/** Whether two texts may be the same one, shortened then and now. */
function isSameText(former: string, current: string): boolean {
  const now = endsOf(current, cut);
  // The other marks of a cut may also be part of a text. If they were not, it is cut now too.
  const then = endsOf(former, now.isCut ? new RegExp(`${formerCut.source}|${cut.source}|\\.\\.$`) : formerCut);
  const [, kept, more] = former.match(/^(.*)… \(([\d,]+) more characters?\)$/s) ?? [];
  if (kept !== undefined && more !== undefined) {
    const length = kept.length + Number(more.replaceAll(',', ''));
    if (now.isCut ? length <= current.length : length !== current.length) {
      return false;
    }
  }
  const covers = (whole: Ends, part: Ends, side: 'start' | 'end'): boolean =>
    part.isCut && (side === 'start' ? whole.start.startsWith(part.start) : whole.end.endsWith(part.end));
  const agrees = (side: 'start' | 'end'): boolean => covers(now, then, side) || covers(then, now, side);
  return former === current || (agrees('start') && agrees('end'));
}

interface Ends {
  readonly isCut: boolean;
  readonly start: string;
  readonly end: string;
}

/** Returns what precedes the first cut and follows the last, without the words that were split. */
function endsOf(text: string, mark: RegExp): Ends {
  const parts = text.split(mark);
  return parts.length === 1
    ? { isCut: false, start: text, end: text }
    : { isCut: true, start: parts[0]!.replace(/[\w#]{0,40}$/, ''), end: parts.at(-1)!.replace(/^[\w#]{0,40}/, '') };
}
