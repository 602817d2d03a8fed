import { addToList, entryOf } from '../../base/multimap.ts';
import { type Operation, type Pair, sessionOf } from '../../history/operation.ts';
import { afterAll, circlesOf } from '../elle/registers/version-order.ts';
import { initialAt } from '../linearizability/model.ts';
import { type CheckerResult, citing, counted, enumeration, Findings } from '../verdict.ts';
import { callsOf, type Vocabulary } from '../vocabulary.ts';
import { type Identity, identityOf, isOk, operationOutcome, recoveryOf, valueText } from './values.ts';

/**
 * The four session guarantees (Terry et al., PDIS 1994), keyed by the pair of operations that each one constrains. For example, `write read` is a
 * write followed by a read in the same session.
 */
const guarantees = {
  'read read': 'monotonic-reads',
  'write read': 'read-your-writes',
  'write write': 'monotonic-writes',
  'read write': 'writes-follow-reads',
} as const;

type Guarantee = (typeof guarantees)[keyof typeof guarantees];

/** The session guarantees in order of precedence. An anomaly that violates several guarantees is named after the one listed first. */
const precedence: readonly Guarantee[] = [
  'read-your-writes',
  'monotonic-reads',
  'writes-follow-reads',
  'monotonic-writes',
];

export interface SessionsOptions {
  /** A single initial value for all keys, or a record that maps each key to its initial value. Nil is always accepted as an initial value too. */
  readonly initial?: unknown;
}

export const sessionsVocabulary: Vocabulary = {
  name: 'sessions',
  functions: ['read', 'write'],
  needsInvocations: false,
};

/**
 * Checks the four session guarantees (read your writes, monotonic reads, monotonic writes and writes follow reads) on registers with `write` and
 * `read` operations. Each process is one session.
 *
 * A session must never go back to an older version of a key. So if it reads or writes A and then B, A must be older than B, and nil is older than
 * everything. If these constraints from all sessions form a cycle, no version order exists. The cycle is reported under the name of the violated
 * guarantee. Reading a value that was never written is a `garbage-read`.
 *
 * Each key is checked separately, since ordering across keys is a matter of causal consistency. Values must be unique: a key cannot be checked if the
 * same value was written to it twice.
 */
export function checkSessions(history: readonly Operation[], { initial }: SessionsOptions = {}): CheckerResult {
  const registers = registersOf(history, initial);
  const findings = new Findings();
  const recovered = recoveryOf(history);
  let ambiguous: Register | null = null;
  let steps = 0;
  for (const register of registers.values()) {
    if (register.twice !== null) {
      ambiguous ??= register;
      continue;
    }
    steps += judgeRegister(register, recovered, findings);
  }
  const stats = { keys: registers.size, judged: steps, ...findings.counts() };
  return findings.verdict(stats, () => {
    if (ambiguous !== null) {
      const twice = `${valueText(ambiguous.twice)} is written to it more than once`;
      return ['unknown', `${nameOf(ambiguous)} cannot be judged: ${twice}`];
    }
    if (steps === 0) return ['unknown', 'no session did more than one operation on a key'];
    const judged = `${counted(steps, 'step')} on ${counted(registers.size, 'key')}`;
    return [true, `no session went back to an older version (${judged})`];
  });
}

/** A read or write of a key by a session. */
interface Touch {
  readonly kind: 'read' | 'write';
  readonly version: Identity;
  readonly value: unknown;
  readonly process: Operation['process'];
  /** Index of the operation. */
  readonly index: number;
}

interface Register {
  readonly key: Operation['key'];
  /** Each session's reads and writes, in order. */
  readonly sessions: Map<Operation['process'], Touch[]>;
  /** Maps each written value to the write's outcome and operation index. */
  readonly writes: Map<Identity, { readonly outcome: ReturnType<typeof operationOutcome>; readonly index: number }>;
  /** A value that was written to the register twice, or null if there is none. */
  twice: unknown;
}

function registersOf(history: readonly Operation[], initial: unknown): Map<Identity, Register> {
  const registers = new Map<Identity, Register>();
  for (const pair of callsOf(history, sessionsVocabulary)) {
    const { invocation } = pair;
    const { f, key } = invocation;
    const process = sessionOf(invocation);
    const register = entryOf(registers, identityOf(key), () => ({
      key,
      sessions: new Map(),
      writes: new Map(),
      twice: null,
    }));
    const outcome = operationOutcome(pair);
    const first = identityOf(initialAt(initial, key));
    // Writing the initial value counts as a duplicate write, because reads cannot distinguish it from the initial state.
    if (f === 'write' && first !== null && identityOf(invocation.value) === first) register.twice ??= invocation.value;
    if (f === 'write') recordWrite(register, pair);
    if (outcome === 'fail' || (f === 'read' && !isOk(pair))) continue;
    const { index, value } = f === 'read' && isOk(pair) ? pair.completion : invocation;
    addToList(register.sessions, process, {
      kind: f === 'read' ? 'read' : 'write',
      version: identityOf(value) === first ? null : identityOf(value),
      value: value ?? null,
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
  if (known !== undefined && known.outcome !== 'fail' && outcome !== 'fail') register.twice ??= value;
  if (known === undefined || known.outcome === 'fail') {
    register.writes.set(version, { outcome, index: (pair.completion ?? pair.invocation).index });
  }
}

/** An ordering of two versions, established by two consecutive operations in a session: `from` is no newer than `to`. */
interface Order {
  readonly from: Identity;
  readonly to: Identity;
  readonly by: readonly [Touch, Touch];
}

/** Checks the session guarantees for one register. Returns how many pairs of consecutive operations were compared. */
function judgeRegister(register: Register, recovered: number, findings: Findings): number {
  const orders: Order[] = [];
  let steps = 0;
  for (const touches of register.sessions.values()) {
    touches.forEach((touch, at) => {
      if (touch.kind === 'read') judgeRead(register, touch, findings);
      const before = touches[at - 1];
      if (before === undefined) return;
      steps++;
      if (before.version !== touch.version)
        orders.push({ from: before.version, to: touch.version, by: [before, touch] });
    });
  }
  const [cycle] = circlesOf(orders, null);
  if (cycle !== undefined) reportCycle(register, cycle, findings);
  else judgeLosses(register, orders, recovered, findings);
  return steps;
}

/** Reports a write as lost if all of the run's final reads returned older versions. */
function judgeLosses(register: Register, orders: readonly Order[], recovered: number, findings: Findings): void {
  const touches = [...register.sessions.values()].flat();
  const finalReads = touches.filter(({ kind, index }) => kind === 'read' && index > recovered);
  const last = finalReads.at(-1);
  if (last === undefined) return;
  const isReplaced = afterAll(new Set(finalReads.map(({ version }) => version)), null, orders);
  for (const [version, { outcome, index }] of register.writes) {
    if (outcome !== 'ok' || !isReplaced(version)) continue;
    findings.add('lost', () => ({
      sentence: `The write of ${valueText(version)} to ${nameOf(register)} was acknowledged (operation ${index}), but the final reads show only what was there before it: ${valueText(last.value)} (operation ${last.index}).`,
      operations: citing(index, last.index),
      details: { key: register.key, value: version },
    }));
  }
}

function judgeRead(register: Register, { version, value, index }: Touch, findings: Findings): void {
  // Skip the check for never-written values in two cases: the read returned the initial state, or the history records no writes to this key to
  // compare it with.
  if (version === null || register.writes.size === 0) return;
  const write = register.writes.get(version);
  if (write !== undefined && write.outcome !== 'fail') return;
  const why = write === undefined ? 'which nobody wrote' : `whose write certainly failed (operation ${write.index})`;
  findings.add('garbage-read', () => ({
    sentence: `A read of ${nameOf(register)} returned ${valueText(value)}, ${why} (operation ${index}).`,
    operations: citing(index, write?.index ?? index),
    details: { key: register.key, value },
  }));
}

function reportCycle(register: Register, cycle: readonly Order[], findings: Findings): void {
  const broken = precedence.filter((guarantee) =>
    cycle.some(({ by: [from, to] }) => guaranteeOf(from, to) === guarantee),
  );
  const [kind = 'monotonic-reads'] = broken;
  findings.add(kind, () => {
    const steps = cycle.map(({ by: [from, to] }) => `process ${from.process} ${inWords(from)} and then ${inWords(to)}`);
    const nil = cycle.some(({ to }) => to === null) ? ', and nothing is older than the initial nil' : '';
    const also = broken.length > 1 ? ` (${enumeration(broken)} cannot all hold)` : '';
    return {
      sentence: `On ${nameOf(register)} ${steps.join('; ')}${nil}: no order of the versions allows that${also}.`,
      operations: citing(...cycle.flatMap(({ by }) => by.map(({ index }) => index))),
      details: { key: register.key, guarantees: broken },
    };
  });
}

function guaranteeOf(from: Touch, to: Touch): Guarantee {
  return guarantees[`${from.kind} ${to.kind}`];
}

function inWords({ kind, value, index }: Touch): string {
  return `${kind === 'read' ? 'read' : 'wrote'} ${valueText(value)} (operation ${index})`;
}

function nameOf({ key }: Register): string {
  return key === undefined ? 'the register' : `key ${valueText(key)}`;
}
