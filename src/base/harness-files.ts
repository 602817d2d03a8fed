// The files on a node's disk that exist only for the harness. Disk faults, power cuts and
// breakpoints pass over them on every backend. A fault that hit one would miss the system's own
// storage, and might get the system blamed for the damage.

/** The file to which a node appends its trace. */
export const traceFile = '/data/trace.jsonl';

/**
 * Matches the paths of the trace, and of the state that a wrapper such as the Maelstrom bridge
 * keeps. The agent's Perl helper gets its source, so it must be valid in Perl too.
 */
export const harnessFiles = /^\/?(?:data\/trace\.jsonl$|var\/lib\/raft-chaos-)/;

/** `path` starts at the root of the disk, with or without a slash. */
export function isHarnessFile(path: string): boolean {
  return harnessFiles.test(path);
}
