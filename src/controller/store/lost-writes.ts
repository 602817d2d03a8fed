// `nodes/<name>/lost-writes.json` lists the writes that power cuts have lost in an invalid run.
//
// The written data may contain secrets that redaction would miss, such as a secret that is split
// between two writes. So a word of the data is stored only if the redacted history contains it too.
//
// A *word* is a sequence of letters and digits. The report uses the words to match a lost disk
// write to the client operations whose keys and values it contained.

import { join } from 'node:path';
import * as v from 'valibot';
import type { LostWrite } from '../../base/ports/conditions.ts';
import { redactData } from '../../base/secrets/secrets.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { Operation } from '../../history/operation.ts';
import { traitsOf } from '../../history/operation-traits.ts';
import { makeDirectories, runFiles, writeRunFile } from './run-folder.ts';
import { readLists } from './stored-logs.ts';

const fileName = 'lost-writes.json';

export const lostWritesSchema = v.array(
  v.object({
    path: v.string(),
    timeNs: v.number(),
    cutNs: v.number(),
    bytes: v.number(),
    entry: v.optional(v.object({ directory: v.string(), change: v.picklist(['creation', 'rename']) })),
    isSyncing: v.boolean(),
    otherSyncNs: v.optional(v.number()),
    nextSyncNs: v.optional(v.number()),
    failedSyncNs: v.optional(v.number()),
    isReadBack: v.nullable(v.boolean()),
    /** The words of the data that also occur in the keys and values of clients' writes. */
    words: v.array(v.string()),
    /** How many different numbers the data has, including those that are not in `words`. */
    numberCount: v.number(),
    /**
     * Whether the whole write is known to be ASCII text. False for a long write, of which only the
     * last bytes are recorded.
     */
    isText: v.boolean(),
  }),
);

/** A `LostWrite`, with its timestamps converted to nanoseconds since the history began. */
export type StoredLostWrite = Readonly<v.InferOutput<typeof lostWritesSchema>[number] & { node: string }>;

type LostWritesByNode = readonly (readonly [node: string, writes: readonly LostWrite[]])[];

/**
 * Fetches the writes that each node lost in power cuts. Call this before the nodes' files are
 * copied, because each lost write says whether the node has read its file since the cut
 * (`isReadBack`), and copying would count as such a read.
 */
export function fetchLostWrites({ nodes, power }: Cluster): Promise<LostWritesByNode> {
  // Ignore errors, such as a dead agent. The list only helps the report to explain a failure.
  return Promise.all(nodes.map(async (node) => [node, (await power?.lostWrites(node).catch(() => [])) ?? []] as const));
}

/** `originNs` is the time on the cluster's clock at which the history began. */
export function storeLostWrites(
  folder: string,
  lost: LostWritesByNode,
  redactedHistory: readonly Operation[],
  originNs: number,
): void {
  const traits = traitsOf(redactedHistory);
  const updates = redactedHistory.filter((operation) => operation.process !== 'nemesis' && !traits.isRead(operation));
  const toHistoryTime = (timeNs: number | undefined) => (timeNs === undefined ? undefined : timeNs - originNs);
  let known: ReadonlySet<string> | undefined;

  for (const [node, writes] of lost.filter(([, { length }]) => length > 0)) {
    known ??= new Set(updates.flatMap(({ key, value }) => wordsIn([key, value])));
    const stored = writes.map(({ data, timeNs, cutNs, otherSyncNs, nextSyncNs, failedSyncNs, ...write }) => ({
      ...redactData(write),
      timeNs: timeNs - originNs,
      cutNs: cutNs - originNs,
      otherSyncNs: toHistoryTime(otherSyncNs),
      nextSyncNs: toHistoryTime(nextSyncNs),
      failedSyncNs: toHistoryTime(failedSyncNs),
      numberCount: new Set(wordsIn(data).filter(isNumber)).size,
      words: [...new Set(wordsIn(data))].filter((word) => known?.has(word)),
      isText: data.length === write.bytes && /^[\s -~]*$/.test(data),
    }));
    const directory = join(folder, runFiles.nodes, node);
    makeDirectories(directory);
    writeRunFile(directory, fileName, JSON.stringify(stored));
  }
}

export function readLostWrites(folder: string): StoredLostWrite[] {
  return [...readLists(folder, fileName, lostWritesSchema)].flatMap(([node, writes]) =>
    writes.map((write) => ({ ...write, node })),
  );
}

/** Returns the runs of letters and digits in the strings and numbers of a value. */
export function wordsIn(value: unknown): string[] {
  if (typeof value === 'object' && value !== null) {
    return Object.values(value).flatMap(wordsIn);
  }
  return String(value ?? '').match(/[a-z\d]+/gi) ?? [];
}

export function isNumber(word: string): boolean {
  return /^\d+$/.test(word);
}
