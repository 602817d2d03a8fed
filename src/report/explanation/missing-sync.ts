// Finds the missing fsync behind an anomaly, among the writes that power cuts have lost.
//
// Most lost disk writes are harmless. A write is blamed only if it belongs to an acknowledged
// operation, the cut came before the anomaly showed, and the node reads the file when it restarts.
// The cause is stated as a fact only if none of this is in doubt. Otherwise its text begins with
// "Possibly", and ends with what is not known.
//
// For example, n1 writes "7" to /data/set, acknowledges `add 7`, and loses power before it syncs
// the file. A later read lacks 7. The disk write is matched to the operation by its time, and by
// the *words* (runs of letters and digits) that both contain.
//
// These `details` of an anomaly matter here: `element` is the affected element of a set or queue,
// `missing` says by how much a read fell short, as of a counter, and `id` is a supposedly unique ID
// that was handed out twice.

import { formatList, plural } from '../../base/format.ts';
import { anomalyKind } from '../../checker/anomaly-kinds.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import { isNumber, type StoredLostWrite, wordsIn } from '../../controller/store/lost-writes.ts';
import { nodeOf, type Pair, writtenValue } from '../../history/operation.ts';
import type { AnomalyFocus, DiagramRow } from '../../system/explanation.ts';
import { formatTime, previewValue } from '../format.ts';
import { formatRequest, maxValueLength } from './operations.ts';

export interface MissingSync {
  /** The operation that was acknowledged before it was durable. */
  readonly operation: Pair;
  /** The row of the report's sequence diagram that shows the disk write. */
  readonly write: DiagramRow;
  /** The row that describes the mistake. It is placed at the time of the power cut. */
  readonly cause: DiagramRow;
  readonly isCertain: boolean;
}

interface Evidence {
  readonly focus: AnomalyFocus;
  readonly pairs: readonly Pair[];
  readonly spec: Pick<RunSpec, 'nodes' | 'backend'>;
}

/** A lost write that may belong to an operation, with reasons to doubt that it is the cause. */
interface Suspect {
  readonly operation: Pair;
  readonly write: StoredLostWrite;
  /** Whether the disk write contains all words of the operation's value. */
  readonly hasValue: boolean;
  /** Clauses that complete the sentence "The run does not show whether ...". */
  readonly doubts: readonly string[];
  /** The other nodes that have lost the same operation. */
  readonly others: readonly string[];
}

/** These families and kinds of anomalies can follow from a forgotten write. */
const symptoms = [
  ...['loss', 'order', 'staleness', 'isolation', 'sessions'],
  ...['duplicated', 'stale-version', 'stale-token', 'oversold'],
];
/** The times of a container's writes are converted through a clock with whole milliseconds. */
const dockerToleranceNs = 2e6;
/**
 * At most this many operations that the anomaly does not cite are examined: the last ones before
 * the power cut.
 */
const maxUncited = 200;
/** Numbers with fewer digits than this in total often occur in unrelated data. */
const minDistinctiveDigits = 6;

const startOf = ({ invocation }: Pair): number => invocation.time ?? 0;
const endOf = ({ completion }: Pair): number => completion?.time ?? Number.POSITIVE_INFINITY;

export function findMissingSync(lost: readonly StoredLostWrite[], evidence: Evidence): MissingSync | null {
  const { focus } = evidence;
  const { kind, details } = focus.anomaly;
  const isSymptom = symptoms.includes(anomalyKind(kind).family ?? kind) || details?.['missing'] !== undefined;
  // A node that has lost a write may hand out the same ID again. But the loss cannot explain why a
  // single read contains a value twice, nor why the cluster stalls.
  const isReadTwice =
    kind === 'duplicated' && focus.operations.some(({ invocation }) => focus.traits.isRead(invocation));
  if (!isSymptom || isReadTwice || focus.stall !== undefined) {
    return null;
  }

  const { fromNs, untilNs } = periodOfLoss(focus);
  const writes = lost.filter(({ isReadBack, cutNs }) => isReadBack !== false && cutNs <= untilNs);
  const lastCutNs = writes.reduce((latest, { cutNs }) => Math.max(latest, cutNs), -1);
  const isOnResponder = ({ operation, write }: Suspect) => Number(write.node === nodeOf(operation));
  const [best] = operationsBefore(lastCutNs, evidence)
    .flatMap((operation) => suspectsOf(operation, writes, evidence))
    .filter(({ write }) => write.cutNs >= fromNs)
    .sort(
      (a, b) =>
        Number(b.hasValue) - Number(a.hasValue) ||
        a.doubts.length - b.doubts.length ||
        isOnResponder(b) - isOnResponder(a),
    );
  if (best === undefined) {
    return null;
  }

  const { node, timeNs, cutNs, bytes, path } = best.write;
  const row = { kind: 'event', nodes: [node], priority: 1, isCited: true } as const;
  return {
    operation: best.operation,
    write: { ...row, timeNs, text: `${node} writes ${plural(bytes, 'byte')} to ${path}`, write: { path, bytes } },
    cause: { ...row, timeNs: cutNs, text: describe(best), isViolation: true },
    isCertain: best.doubts.length === 0,
  };
}

/** Extends a focus to the acknowledgement and the power cut, which its anomaly may not cite. */
export function focusOn(missing: MissingSync | null, focus: AnomalyFocus): AnomalyFocus {
  if (missing === null) {
    return focus;
  }
  const operations = [...new Set([...focus.operations, missing.operation])];
  return { ...focus, operations, untilNs: Math.max(focus.untilNs, missing.cause.timeNs) };
}

/** Returns the period in which a power cut can have caused the anomaly. */
function periodOfLoss({ anomaly, operations, cited, traits, fromNs, untilNs }: AnomalyFocus) {
  const proof = operations.filter(({ invocation }) => cited.has(invocation.index));
  const reads = proof.filter(({ invocation }) => traits.isRead(invocation));
  if (anomaly.kind === 'lost' && proof.length === 1 && reads.length === 0) {
    // No read shows this loss, as with a queue, so any power cut up to the end of the run may have
    // caused it.
    return { fromNs, untilNs: Number.POSITIVE_INFINITY };
  }
  if (anomaly.details?.['missing'] !== undefined && reads.length === proof.length) {
    // Only reads are cited, and they fell short. Any earlier write may be the one that was lost.
    return { fromNs: 0, untilNs };
  }
  // If a read still returned the element, only a power cut after that read began can have lost it.
  const sightings = reads.filter((read) => hasElement(read, anomaly) === true);
  return { fromNs: Math.max(fromNs, ...sightings.map(startOf)), untilNs };
}

/** Whether a read returned the element that an anomaly is about. Null if that does not apply. */
function hasElement({ completion }: Pair, { details }: Anomaly): boolean | null {
  const element = details?.['element'];
  const isComparable = element !== undefined && typeof element !== 'object' && completion?.type === 'ok';
  return isComparable && completion.f === 'read' && Array.isArray(completion.value)
    ? completion.value.includes(element)
    : null;
}

/** Returns the acknowledged operations whose loss would explain the anomaly, latest first. */
function operationsBefore(cutNs: number, { focus, pairs }: Evidence): Pair[] {
  const { details = {}, kind } = focus.anomaly;
  const isCandidate = (pair: Pair): boolean =>
    pair.completion?.type === 'ok' && !focus.traits.isRead(pair.invocation) && startOf(pair) <= cutNs;
  const shown = focus.operations.filter(({ invocation }) => kind !== 'lost' || focus.cited.has(invocation.index));

  // A sum that is too low (`missing`) or a repeated `id` can result from the loss of any earlier
  // operation on the key, so operations that the anomaly does not cite are candidates too.
  const isCumulative = details['missing'] !== undefined || details['id'] !== undefined;
  const earlier = isCumulative
    ? pairs.filter((pair) => pair.invocation.key === details['key'] && startOf(pair) < focus.fromNs)
    : [];
  return [...earlier.filter(isCandidate).slice(-maxUncited), ...shown.filter(isCandidate)].sort(
    (a, b) => endOf(b) - endOf(a),
  );
}

function suspectsOf(operation: Pair, lost: readonly StoredLostWrite[], evidence: Evidence): Suspect[] {
  const { focus, spec } = evidence;
  const toleranceNs = spec.backend === 'sim' ? 0 : dockerToleranceNs;
  const words = writtenWords(operation);
  const keyWords = wordsIn(operation.invocation.key);
  const hasWords = (write: StoredLostWrite, sought: readonly string[]) =>
    sought.every((word) => write.words.includes(word));
  const hasValue = (write: StoredLostWrite) => words.length > 0 && hasWords(write, words);
  // Different keys can have the same value, so look for the key too, in the data or in the path.
  const hasKey = (write: StoredLostWrite) =>
    hasWords(
      write,
      keyWords.filter((word) => !wordsIn(write.path).includes(word)),
    );
  const isBeforeAck = ({ timeNs }: StoredLostWrite) => timeNs <= endOf(operation) + toleranceNs;
  // A write may hold the value in a form that is not recognized: as binary data, or as a derived
  // number such as a sum or the next id. Anomalies about such numbers belong to no family.
  const mayEncode = ({ isText }: StoredLostWrite) => !isText || anomalyKind(focus.anomaly.kind).family === undefined;

  const isRecognized = (write: StoredLostWrite) =>
    hasValue(write) && hasKey(write) && !mayMatchByChance(write, [...words, ...keyWords]);

  // A disk write during the operation may belong to it even if the value is not recognized. A write
  // after the acknowledgement must surely contain both the value and the key.
  const related = lost
    .filter(({ timeNs }) => timeNs >= startOf(operation) - toleranceNs)
    .filter((write) => (isBeforeAck(write) ? hasValue(write) || mayEncode(write) : isRecognized(write)));
  // The nodes that have lost such a write.
  const losers = [...new Set(related.map(({ node }) => node))];
  const losersBeforeAck = new Set(related.filter(isBeforeAck).map(({ node }) => node));
  const unaffected = spec.nodes.filter((node) => !losers.includes(node));

  // Blame a write only if the acknowledgement depended on it: it was on the responding node or on a
  // database, or a majority lost it. Replication must survive the loss of any other copy.
  const isDatabase = (node: string) => !spec.nodes.includes(node);
  const isResponsible = ({ node }: StoredLostWrite) =>
    node === nodeOf(operation) || isDatabase(node) || losersBeforeAck.size > spec.nodes.length / 2;

  return related
    .filter((write) => isResponsible(write) && !wasGoneBefore(write, operation, evidence))
    .map((write) => {
      // `entry` is set if the cut undid the file's creation or renaming in an unsynced directory.
      const { node, isReadBack, entry, otherSyncNs = -Infinity, nextSyncNs = Infinity } = write;
      // Another sync during the operation may have saved the data elsewhere, as in a write-ahead
      // log. `otherSyncNs` is such a sync before the write, and `nextSyncNs` one after it.
      const mayHaveCopy = otherSyncNs >= startOf(operation) || nextSyncNs <= endOf(operation) + toleranceNs;
      const doubts = [
        !isRecognized(write) && 'this write belongs to that operation',
        !isBeforeAck(write) && 'the value had been written before',
        !isProvenLost(operation, focus) && 'this loss led to the anomaly',
        isReadBack === null && `${node} reads that file when it starts`,
        entry === undefined && mayHaveCopy && `other data that ${node} synced has a copy`,
        !isDatabase(node) && unaffected.length > 0 && `${formatList(unaffected)} had a copy`,
      ].filter((doubt) => doubt !== false);
      return { operation, write, hasValue: hasValue(write), doubts, others: losers.filter((other) => other !== node) };
    });
}

/** Whether the words are only short numbers, and the write has other numbers too. */
function mayMatchByChance({ numberCount }: StoredLostWrite, words: readonly string[]): boolean {
  return words.every(isNumber) && words.join('').length < minDistinctiveDigits && numberCount > new Set(words).size;
}

/** Returns the words by which the data of an operation is recognized in a file. */
function writtenWords({ invocation, completion }: Pair): string[] {
  const { value, key } = invocation;
  if (Array.isArray(value) && value.every(Array.isArray)) {
    // A transaction is a list of `[function, key, value]`, in which reads have no value yet.
    return wordsIn(value.map((part) => part[2]));
  }
  return wordsIn(writtenValue(invocation) ?? key ?? completion?.value);
}

/** Whether the anomaly itself says that the system has forgotten this operation. */
function isProvenLost({ invocation }: Pair, { anomaly, cited }: AnomalyFocus): boolean {
  return (
    cited.has(invocation.index) &&
    (['lost', 'stale-read'].includes(anomaly.kind) || anomaly.details?.['id'] !== undefined)
  );
}

/** Whether the node's last read before the power cut lacked the element already. */
function wasGoneBefore({ node, cutNs }: StoredLostWrite, operation: Pair, { focus, pairs }: Evidence): boolean {
  if (focus.anomaly.details?.['element'] === undefined) {
    return false;
  }
  const lastRead = pairs.findLast(
    (pair) =>
      endOf(pair) <= cutNs &&
      nodeOf(pair) === node &&
      pair.invocation.key === operation.invocation.key &&
      hasElement(pair, focus.anomaly) !== null,
  );
  return lastRead !== undefined && startOf(lastRead) > endOf(operation) && !hasElement(lastRead, focus.anomaly);
}

function describe({ operation, write, hasValue, doubts, others }: Suspect): string {
  const { invocation, completion } = operation;
  const { node, path, entry } = write;
  const { mistake, unsynced } = describeSync(write, endOf(operation));
  const title = doubts.length === 0 ? `A ${mistake}` : `Possibly a ${mistake}`;

  const hasResult = invocation.value == null && completion?.value != null;
  const result = hasResult ? ` with the result ${previewValue(completion.value, maxValueLength)}` : '';
  const acknowledged = `${nodeOf(operation) ?? 'a node'} acknowledged client ${invocation.process}'s “${formatRequest(invocation)}”${result} at ${formatTime(endOf(operation))}`;
  const size = plural(write.bytes, 'byte');
  const written = `${node} wrote ${hasValue ? `it (${size})` : size} to ${path} at ${formatTime(write.timeNs)}`;
  const loss = entry === undefined ? 'lost that write' : `undid the file's ${entry.change}`;

  return [
    `${title}: ${acknowledged}`,
    `${written}, but ${unsynced} the power cut at ${formatTime(write.cutNs)} ${loss}`,
    ...(others.length > 0 ? [`${formatList(others)} lost such a write too`] : []),
    ...(doubts.length > 0 ? [`The run does not show whether ${doubts.join(', or whether ')}`] : []),
  ].join('. ');
}

/**
 * Names the mistake. `unsynced` is the text that precedes "the power cut" in the description, such
 * as "had not synced the file when".
 */
function describeSync({ entry, isSyncing, failedSyncNs }: StoredLostWrite, acknowledgedNs: number) {
  const target = entry === undefined ? 'the file' : `the directory ${entry.directory}`;
  const earlyResponse = 'response before the end of fsync';
  if (failedSyncNs !== undefined) {
    return {
      mistake: failedSyncNs <= acknowledgedNs ? 'response despite a failed fsync' : earlyResponse,
      unsynced: `its sync of ${target} failed at ${formatTime(failedSyncNs)}, and`,
    };
  }
  if (isSyncing) {
    return { mistake: earlyResponse, unsynced: `was still syncing ${target} when` };
  }
  const mistake = entry === undefined ? 'missing fsync' : 'missing fsync of a directory';
  return { mistake, unsynced: `had not synced ${target} when` };
}
