import { isTransaction } from '../micro-ops.ts';
import type { Operation } from '../operation.ts';

/**
 * Writes a history for Jepsen's tools, one map per line. If `isKeyed` is true (see
 * `isIndependent`), each operation's key is folded into the value as `[k v]`, as in Jepsen's
 * `independent`. Otherwise the key remains a separate field.
 */
export function* ednLines(operations: Iterable<Operation>, isKeyed: boolean): Generator<string> {
  for (const operation of operations) {
    yield `${formatEdnOperation(operation, isKeyed)}\n`;
  }
}

/**
 * Whether every client operation has a key. Only then may keys be written into the values as
 * `[k v]`, because a parser treats such pairs as keys and values only if all operations have them.
 * A pair would also turn a dequeue without a result into one of nil, which means an empty queue.
 */
export function isIndependent(operations: readonly Operation[]): boolean {
  const clientOps = operations.filter(({ process }) => process !== 'nemesis');
  const lacksResult = ({ type, f, value }: Operation) => type === 'ok' && f === 'dequeue' && value === undefined;
  return clientOps.length > 0 && clientOps.every(({ key }) => key !== undefined) && !clientOps.some(lacksResult);
}

function formatEdnOperation(operation: Operation, isKeyed: boolean): string {
  const { index, time, type, process, f, key, value, error, node, version, final } = operation;
  const isPair = isKeyed && key !== undefined;
  const fields = [
    `:index ${index}`,
    time !== undefined && `:time ${time}`,
    `:type :${type}`,
    `:process ${process === 'nemesis' ? ':nemesis' : formatEdn(process)}`,
    `:f ${formatKeyword(f)}`,
    isPair && `:value [${formatEdn(key)} ${formatValue(value)}]`,
    !isPair && key !== undefined && `:key ${formatEdn(key)}`,
    !isPair && value !== undefined && `:value ${formatValue(value)}`,
    error !== undefined && `:error ${formatError(error)}`,
    node !== undefined && `:node ${formatEdn(node)}`,
    version !== undefined && `:version ${formatEdn(version)}`,
    final !== undefined && ':final? true',
  ].filter((field) => field !== false);
  return `{${fields.join(', ')}}`;
}

function formatValue(value: unknown): string {
  return isTransaction(value) ? formatMicroOps(value) : formatEdn(value);
}

export function formatEdn(value: unknown): string {
  if (value === null || value === undefined) {
    return 'nil';
  }
  if (typeof value === 'string') {
    return JSON.stringify(value);
  }
  if (typeof value === 'number' && !Number.isFinite(value)) {
    return `##${String(value).replace('Infinity', 'Inf')}`;
  }
  if (Array.isArray(value)) {
    return `[${value.map(formatEdn).join(' ')}]`;
  }
  if (typeof value !== 'object') {
    return String(value);
  }
  const entries = Object.entries(value).map(([key, field]) => `${formatMapKey(key)} ${formatEdn(field)}`);
  return `{${entries.join(', ')}}`;
}

/** Such as `[[:append "x" 1] [:r "y" nil]]`. Elle expects the names as keywords. */
function formatMicroOps(microOps: readonly (readonly unknown[])[]): string {
  return `[${microOps.map(formatCall).join(' ')}]`;
}

/** The predicate of `rp` is also such a call, or the keyword `:true`. */
function formatCall([name, ...args]: readonly unknown[]): string {
  const parts = args.map(formatEdn);
  const [predicate] = name === 'rp' ? args : [];
  if (predicate === 'true' || Array.isArray(predicate)) {
    parts[0] = Array.isArray(predicate) ? formatCall(predicate) : ':true';
  }
  return `[${[`:${name}`, ...parts].join(' ')}]`;
}

function formatError({ code, message }: NonNullable<Operation['error']>): string {
  return code === message ? formatKeyword(code) : `[${formatKeyword(code)} ${JSON.stringify(message)}]`;
}

/** Formats a name as a keyword if possible, otherwise as a string. */
function formatKeyword(name: string): string {
  return /^[A-Za-z*!_?<>=][\w*+!?.<>=-]*$/.test(name) ? `:${name}` : JSON.stringify(name);
}

/**
 * Formats a map key. JSON keys are always strings, so numeric keys, such as bank account numbers,
 * are converted back to numbers.
 */
function formatMapKey(key: string): string {
  return /^(0|-?[1-9]\d*)$/.test(key) ? key : formatKeyword(key);
}
