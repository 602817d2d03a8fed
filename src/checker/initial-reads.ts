import { isRecord } from '../base/value-checks.ts';
import { isPredicateRead, rowsOf } from '../history/micro-ops.ts';
import type { Operation } from '../history/operation.ts';
import { booleanResult } from './boolean-results.ts';
import { toValue, type Value } from './elle/versions.ts';

/** How a checker treats the start of an object. */
export interface StartRules {
  /** Whether a value is the one that the checker starts from anyway. */
  isDefault(value: unknown): boolean;
  /** Whether a read of nil says nothing about the start. */
  readonly ignoresNil: boolean;
  /** Whether a read may return the initial value although a write has completed. */
  readonly allowsStaleReads: boolean;
}

/** What the reads of a history suggest for the option `initial`. */
export interface SuggestedStart {
  readonly initial: unknown;
  /** Whether some read has no other explanation, as opposed to a write that was in progress. */
  readonly isNeeded: boolean;
}

interface ObjectStart {
  /** The index from which a new read no longer sees the start. */
  closedAt: number;
  /** The values of the writes that have begun, as far as a read may still suggest them. */
  readonly written: Set<Value>;
  isSettled: boolean;
  suggestion: { readonly value: unknown; readonly isNeeded: boolean } | null;
}

const readNames: ReadonlySet<unknown> = new Set(['read', 'get', 'r']);
const writeNames: ReadonlySet<unknown> = new Set(['write', 'put', 'set', 'w', 'insert']);

/**
 * Finds the initial values that a history makes plausible, in one pass. An object plausibly began
 * with what a read returned before any update could have produced that value or replaced it. The
 * usual start of a register, 0, is also plausible if a stale read shows it, or a read that a
 * concurrent write might explain.
 */
export class InitialReads {
  readonly #rules: StartRules;
  readonly #objects = new Map<unknown, ObjectStart>();
  /** The calls in progress, oldest first. */
  readonly #invocations = new Map<Operation['process'], Operation>();
  #hasTransactions = false;

  constructor(rules: StartRules) {
    this.#rules = rules;
  }

  add(operation: Operation): void {
    const { process, type, f, key, value } = operation;
    if (process === 'nemesis') {
      return;
    }
    if (type === 'invoke') {
      this.#invocations.set(process, operation);
    }
    const invocation = this.#invocations.get(process) ?? operation;
    if (f === 'txn') {
      this.#hasTransactions = true;
      for (const microOp of Array.isArray(value) ? value.filter(Array.isArray) : []) {
        const accesses = isPredicateRead(microOp) ? rowsOf(microOp).map((row) => ['r', ...row]) : [microOp];
        // Rows in a map have their keys as text, and so has `initial`.
        for (const [name, item, operand] of accesses) {
          const asWrite = name === 'delete' ? 'w' : name;
          this.#access(asWrite, typeof item === 'number' ? `${item}` : item, operand, operation, invocation);
        }
      }
    } else if (f !== 'cas') {
      this.#access(f, key, value, operation, invocation);
    } else if (Array.isArray(invocation.value) && booleanResult({ invocation, completion: operation }) !== false) {
      this.#access('read', key, invocation.value[0], operation, invocation);
      this.#access('write', key, invocation.value[1], operation, invocation);
    }
    if (type !== 'invoke') {
      this.#invocations.delete(process);
    }
  }

  /** Returns null if no read suggests another start than the checker's. */
  suggestion(): SuggestedStart | null {
    const found = [...this.#objects].flatMap(([key, { suggestion }]) => (suggestion ? [{ key, ...suggestion }] : []));
    const [first] = found;
    if (first === undefined) {
      return null;
    }
    const isOneValue =
      first.key === undefined || (this.#objects.size === 1 && !this.#hasTransactions && !isRecord(first.value));
    return {
      initial: isOneValue ? first.value : Object.fromEntries(found.map(({ key, value }) => [key, value])),
      isNeeded: found.some(({ isNeeded }) => isNeeded),
    };
  }

  #access(f: unknown, key: unknown, value: unknown, { type, index }: Operation, invocation: Operation): void {
    const object = this.#objects.getOrInsertComputed(key, createStart);
    if (object.isSettled) {
      return;
    }
    const isEarly = invocation.index < object.closedAt;
    if (readNames.has(f)) {
      if (type === 'ok' && (isEarly || (value === 0 && this.#rules.allowsStaleReads))) {
        this.#observe(object, value ?? null, isEarly);
      }
    } else if (!writeNames.has(f)) {
      // After an update such as `add` has begun, a read no longer tells the start from its effect.
      object.isSettled = true;
    } else {
      const oldest = this.#invocations.values().next().value ?? invocation;
      if (oldest.index < object.closedAt || value === 0) {
        object.written.add(toValue(value));
      }
      if (type === 'ok') {
        object.closedAt = Math.min(object.closedAt, index);
      }
    }
  }

  #observe(object: ObjectStart, value: unknown, isEarly: boolean): void {
    const { isDefault, ignoresNil, allowsStaleReads } = this.#rules;
    if (value === null && ignoresNil) {
      return;
    }
    if (!object.written.has(toValue(value))) {
      object.isSettled = true;
      object.suggestion = isDefault(value) ? null : { value, isNeeded: true };
    } else if (value === 0 && isEarly && !allowsStaleReads && !isDefault(value)) {
      object.suggestion = { value, isNeeded: false };
    }
  }
}

function createStart(): ObjectStart {
  return { closedAt: Number.POSITIVE_INFINITY, written: new Set(), isSettled: false, suggestion: null };
}
