import { formatList, plural } from '../../base/format.ts';
import { type Operation, type Pair, sessionOf } from '../../history/operation.ts';
import { findVersionCycles, followsAll } from '../elle/registers/version-order.ts';
import { initialAt } from '../linearizability/model.ts';
import { type ExcerptOptions, withAssumedOrigins } from '../partial.ts';
import { AnomalyCollector, type CheckerResult, sortedIndices } from '../verdict.ts';
import { type Vocabulary, validatedCalls } from '../vocabulary.ts';
import { displayValue, type Identity, identityOf, isOk, operationOutcome, recoveryIndex } from './values.ts';

/**
 * The four session guarantees (Terry et al., PDIS 1994), keyed by the pair of operations that each
 * one constrains. For example, `write read` is a write followed by a read in the same session.
 */
const guarantees = {
  'read read': 'monotonic-reads',
  'write read': 'read-your-writes',
  'write write': 'monotonic-writes',
  'read write': 'writes-follow-reads',
} as const;

type Guarantee = (typeof guarantees)[keyof typeof guarantees];

/**
 * The session guarantees in order of precedence. An anomaly that violates several guarantees is
 * named after the one listed first.
 */
const precedence: readonly Guarantee[] = [
  'read-your-writes',
  'monotonic-reads',
  'writes-follow-reads',
  'monotonic-writes',
];

export interface SessionsOptions extends ExcerptOptions {
  /**
   * A single initial value for all keys, or a record that maps each key to its initial value. Nil
   * is always accepted as an initial value too.
   */
  readonly initial?: unknown;
}

export const sessionsVocabulary: Vocabulary = {
  name: 'sessions',
  functions: ['read', 'write'],
  needsInvocations: false,
  // Reject imported histories that mark reads as `final`. This checker ignores that mark, and
  // treats only the reads after the harness's recovery phase as final.
  refusesFinal: true,
};

/**
 * Checks the four session guarantees (read your writes, monotonic reads, monotonic writes and
 * writes follow reads) on registers with `write` and `read` operations. Each process is one
 * session.
 *
 * A session must never go back to an older version of a key. So if it reads or writes A and then B,
 * A must be older than B, and nil is older than everything. If these constraints from all sessions
 * form a cycle, no version order exists. The cycle is reported under the name of the violated
 * guarantee. Reading a value that was never written is a `garbage-read`.
 *
 * For example, if one session writes 1 and then 2, and another reads 2 and then 1, each value would
 * have to be older than the other.
 *
 * Each key is checked separately, since ordering across keys is a matter of causal consistency.
 * Values must be unique: a key cannot be checked if the same value was written to it twice.
 */
export function checkSessions(
  history: readonly Operation[],
  { initial, partial = false }: SessionsOptions = {},
): CheckerResult {
  const registers = collectRegisters(history, initial);
  const findings = new AnomalyCollector();
  const recoveredIndex = recoveryIndex(history);

  let ambiguous: Register | null = null;
  const unexplained = partial ? new Set<number>() : null;
  let steps = 0;
  for (const register of registers.values()) {
    findings.acknowledgedWrites += [...register.writes.values()].filter(({ outcome }) => outcome === 'ok').length;
    if (register.duplicateValue !== null) {
      ambiguous ??= register;
      continue;
    }
    steps += checkRegister(register, recoveredIndex, unexplained, findings);
  }

  const stats = { keys: registers.size, checked: steps, ...findings.counts() };
  const result = findings.verdict(stats, () => {
    if (ambiguous !== null) {
      const problem = `${displayValue(ambiguous.duplicateValue)} is written to it more than once`;
      return ['unknown', `${registerName(ambiguous)} cannot be checked: ${problem}`];
    }
    if (steps === 0) {
      return ['unknown', 'no session did more than one operation on a key'];
    }
    const summary = `${plural(steps, 'step')} on ${plural(registers.size, 'key')}`;
    return [true, `no session went back to an older version (${summary})`];
  });
  return withAssumedOrigins(result, unexplained?.size ?? 0, 'result');
}

/** The version of a key that nobody has written yet. It is older than all others. */
const initialState = null;

/** A read or write of a key by a session. */
interface Access {
  readonly kind: 'read' | 'write';
  /** Identifies the value, or is `initialState`. */
  readonly version: Identity;
  readonly value: unknown;
  /** False for a write with an unknown outcome, which may take effect later, or never. */
  readonly isCertain: boolean;
  readonly process: Operation['process'];
  readonly index: number;
}

interface Register {
  readonly key: Operation['key'];
  /** Each session's reads and writes, in order. */
  readonly sessions: Map<Operation['process'], Access[]>;
  /**
   * Maps each written value to its write. `invoked` is the history index of the invocation, and
   * `index` is that of the completion, or equals `invoked` if the write never completed.
   */
  readonly writes: Map<
    Identity,
    { readonly outcome: ReturnType<typeof operationOutcome>; readonly index: number; readonly invoked: number }
  >;
  /** A value that was written to the register twice, or null if there is none. */
  duplicateValue: unknown;
}

function collectRegisters(history: readonly Operation[], initial: unknown): Map<Identity, Register> {
  const registers = new Map<Identity, Register>();
  for (const pair of validatedCalls(history, sessionsVocabulary)) {
    const { invocation } = pair;
    const { f, key } = invocation;
    const process = sessionOf(invocation);
    const register = registers.getOrInsertComputed(identityOf(key), () => ({
      key,
      sessions: new Map(),
      writes: new Map(),
      duplicateValue: null,
    }));

    const outcome = operationOutcome(pair);
    const initialIdentity = identityOf(initialAt(initial, key));
    // Writing the initial value counts as a duplicate write, because reads cannot distinguish it
    // from the initial state.
    if (f === 'write' && initialIdentity !== null && identityOf(invocation.value) === initialIdentity) {
      register.duplicateValue ??= invocation.value;
    }
    if (f === 'write') {
      recordWrite(register, pair);
    }

    if (outcome === 'fail' || (f === 'read' && !isOk(pair))) {
      continue;
    }
    const { index, value } = f === 'read' && isOk(pair) ? pair.completion : invocation;
    register.sessions.getOrInsert(process, []).push({
      kind: f === 'read' ? 'read' : 'write',
      version: identityOf(value) === initialIdentity ? initialState : identityOf(value),
      value: value ?? null,
      isCertain: outcome === 'ok',
      process,
      index,
    });
  }
  return registers;
}

function recordWrite(register: Register, pair: Pair): void {
  const { value } = pair.invocation;
  const outcome = operationOutcome(pair);
  const version = identityOf(value);
  const known = register.writes.get(version);
  if (known !== undefined && known.outcome !== 'fail' && outcome !== 'fail') {
    register.duplicateValue ??= value;
  }
  // If several writes of a value failed, keep the first, because `checkRead` cites a failed write
  // only if it began before the read ended. A write that did not fail replaces a failed write.
  if (known === undefined || (known.outcome === 'fail' && outcome !== 'fail')) {
    register.writes.set(version, {
      outcome,
      index: (pair.completion ?? pair.invocation).index,
      invoked: pair.invocation.index,
    });
  }
}

/**
 * An ordering of two versions, established by two consecutive operations in a session: `from` is no
 * newer than `to`.
 */
interface VersionEdge {
  readonly from: Identity;
  readonly to: Identity;
  readonly accesses: readonly [Access, Access];
}

/**
 * Checks the session guarantees for one register. Returns how many pairs of consecutive operations
 * were compared. `unexplained` collects the reads of an excerpt whose value has no writer, and is
 * null for a whole history.
 */
function checkRegister(
  register: Register,
  recoveredIndex: number,
  unexplained: Set<number> | null,
  findings: AnomalyCollector,
): number {
  const edges: VersionEdge[] = [];
  let steps = 0;
  for (const accesses of register.sessions.values()) {
    let lastCertain: Access | undefined;
    for (const access of accesses) {
      if (access.kind === 'read') {
        checkRead(register, access, unexplained, findings);
      }

      // A write with an unknown outcome is ordered after the session's earlier operations, but not
      // before its later ones. Such a write of nil is ignored, because no read can show that it
      // happened.
      const before = lastCertain;
      if (access.isCertain) {
        lastCertain = access;
      }
      if (before === undefined || (!access.isCertain && access.version === initialState)) {
        continue;
      }
      steps++;
      if (before.version !== access.version) {
        edges.push({ from: before.version, to: access.version, accesses: [before, access] });
      }
    }
  }

  const [cycle] = findVersionCycles(edges, initialState);
  if (cycle !== undefined) {
    reportCycle(register, cycle, findings);
  } else {
    checkLostWrites(register, edges, recoveredIndex, findings);
  }
  return steps;
}

/**
 * Reports a write as lost if all of the run's final reads returned older versions. The final reads
 * are those after `recoveredIndex`, the history index at which the cluster had recovered from its
 * faults.
 */
function checkLostWrites(
  register: Register,
  edges: readonly VersionEdge[],
  recoveredIndex: number,
  findings: AnomalyCollector,
): void {
  const accesses = [...register.sessions.values()].flat();
  const finalReads = accesses.filter(({ kind, index }) => kind === 'read' && index > recoveredIndex);
  const last = finalReads.at(-1);
  if (last === undefined) {
    return;
  }

  const finalVersions = new Set(finalReads.map(({ version }) => version));
  const isNewerThanFinalReads = followsAll(finalVersions, initialState, edges);
  for (const [version, { outcome, index }] of register.writes) {
    if (outcome !== 'ok' || !isNewerThanFinalReads(version)) {
      continue;
    }
    const write = `The write of ${displayValue(version)} to ${registerName(register)}`;
    const finalValue = `${displayValue(last.value)} (operation #${last.index})`;
    findings.add('lost', index, () => ({
      sentence:
        `${write} was acknowledged (operation #${index}), ` +
        `but the final reads show only an older value: ${finalValue}.`,
      operations: sortedIndices(index, last.index),
      details: { key: register.key, value: version },
    }));
  }
}

function checkRead(
  register: Register,
  { version, value, index }: Access,
  unexplained: Set<number> | null,
  findings: AnomalyCollector,
): void {
  // Skip the check for never-written values in two cases: the read returned the initial state, or
  // the history records no writes to this key to compare it with.
  if (version === initialState || register.writes.size === 0) {
    return;
  }
  const write = register.writes.get(version);
  if (write !== undefined && write.outcome !== 'fail') {
    return;
  }

  const failed = write !== undefined && write.invoked < index ? write : undefined;
  if (failed === undefined && unexplained !== null) {
    unexplained.add(index);
    return;
  }
  const missing = write === undefined ? 'which was never written to it' : 'which no client had yet tried to write';
  const reason = failed === undefined ? missing : `whose write definitely failed (operation #${failed.index})`;
  findings.add('garbage-read', index, () => ({
    sentence: `A read of ${registerName(register)} returned ${displayValue(value)}, ${reason} (operation #${index}).`,
    operations: sortedIndices(index, failed?.index ?? index),
    details: { key: register.key, value },
  }));
}

function reportCycle(register: Register, cycle: readonly VersionEdge[], findings: AnomalyCollector): void {
  const violated = precedence.filter((guarantee) =>
    cycle.some(({ accesses: [from, to] }) => guaranteeOf(from, to) === guarantee),
  );
  // Every edge stands for a guarantee, so the list is not empty.
  const kind = violated[0]!;
  const last = cycle.reduce((index, { accesses: [, to] }) => Math.max(index, to.index), 0);

  findings.add(kind, last, () => {
    const steps = cycle.map(
      ({ accesses: [from, to] }) => `process ${from.process} ${describeAccess(from)} and then ${describeAccess(to)}`,
    );
    const nil = cycle.some(({ to }) => to === initialState) ? ', and no version precedes the initial nil' : '';
    const conflictNote = violated.length > 1 ? ` (${formatList(violated)} cannot all hold)` : '';
    return {
      sentence: `On ${registerName(register)} ${steps.join('; ')}${nil}: no version order allows that${conflictNote}.`,
      operations: sortedIndices(cycle.flatMap(({ accesses }) => accesses.map(({ index }) => index))),
      details: { key: register.key, guarantees: violated },
    };
  });
}

function guaranteeOf(from: Access, to: Access): Guarantee {
  return guarantees[`${from.kind} ${to.kind}`];
}

function describeAccess({ kind, value, index }: Access): string {
  return `${kind === 'read' ? 'read' : 'wrote'} ${displayValue(value)} (operation #${index})`;
}

function registerName({ key }: Register): string {
  return key === undefined ? 'the register' : `key ${displayValue(key)}`;
}
