import type { Operation } from '../operation.ts';

/**
 * Writes a history for Jepsen's tools, one map per line. If every client operation has a key, the key is folded into the value as `[k v]`, as in
 * Jepsen's `independent`. Otherwise the key remains a separate field.
 */
export function* ednLines(operations: Iterable<Operation>, isKeyed: boolean): Generator<string> {
  for (const operation of operations) yield `${formatEdnOperation(operation, isKeyed)}\n`;
}

/**
 * Whether every client operation has a key. Only then may keys be written into the values as `[k v]`, because a parser treats such pairs as keys and
 * values only if all operations have them.
 */
export function isIndependent(operations: readonly Operation[]): boolean {
  const ofClients = operations.filter(({ process }) => process !== 'nemesis');
  return ofClients.length > 0 && ofClients.every(({ key }) => key !== undefined);
}

function formatEdnOperation(operation: Operation, isKeyed: boolean): string {
  const { index, time, type, process, f, key, value, error, node, version, final } = operation;
  const isPair = isKeyed && key !== undefined;
  const fields = [
    `:index ${index}`,
    ...(time === undefined ? [] : [`:time ${time}`]),
    `:type :${type}`,
    `:process ${process === 'nemesis' ? ':nemesis' : process}`,
    `:f ${nameOf(f)}`,
    ...(key === undefined || isPair ? [] : [`:key ${formatEdn(key)}`]),
    ...(isPair ? [`:value [${formatEdn(key)} ${formatEdn(value)}]`] : []),
    ...(value === undefined || isPair
      ? []
      : [`:value ${isTransaction(value) ? formatAccesses(value) : formatEdn(value)}`]),
    ...(error === undefined ? [] : [`:error ${formatError(error)}`]),
    ...(node === undefined ? [] : [`:node ${formatEdn(node)}`]),
    ...(version === undefined ? [] : [`:version ${formatEdn(version)}`]),
    ...(final === undefined ? [] : [':final? true']),
  ];
  return `{${fields.join(', ')}}`;
}

/** Formats a value as EDN. */
export function formatEdn(value: unknown): string {
  if (value === null || value === undefined) return 'nil';
  if (typeof value === 'string') return JSON.stringify(value);
  if (typeof value === 'number' && !Number.isFinite(value)) return symbols.get(value) ?? '##NaN';
  if (Array.isArray(value)) return `[${value.map(formatEdn).join(' ')}]`;
  if (typeof value !== 'object') return String(value);
  const entries = Object.entries(value).map(([key, field]) => `${keyOf(key)} ${formatEdn(field)}`);
  return `{${entries.join(', ')}}`;
}

const symbols: ReadonlyMap<number, string> = new Map([
  [Number.POSITIVE_INFINITY, '##Inf'],
  [Number.NEGATIVE_INFINITY, '##-Inf'],
]);

type Access = readonly [name: string, ...rest: readonly unknown[]];

/** The names of the read and write operations within a transaction. Elle expects them as keywords. */
const accessNames: ReadonlySet<unknown> = new Set(['r', 'w', 'append']);

function isTransaction(value: unknown): value is readonly Access[] {
  return (
    Array.isArray(value) &&
    value.length > 0 &&
    value.every((access) => Array.isArray(access) && accessNames.has(access[0]))
  );
}

function formatAccesses(accesses: readonly Access[]): string {
  return `[${accesses.map(([name, ...rest]) => `[:${name}${rest.map((part) => ` ${formatEdn(part)}`).join('')}]`).join(' ')}]`;
}

function formatError({ code, message }: NonNullable<Operation['error']>): string {
  return code === message ? nameOf(code) : `[${nameOf(code)} ${JSON.stringify(message)}]`;
}

/** Formats a name as a keyword if possible, otherwise as a string. */
function nameOf(name: string): string {
  return /^[A-Za-z*!_?<>=][\w*+!?.<>=-]*$/.test(name) ? `:${name}` : JSON.stringify(name);
}

/** Formats a map key. JSON keys are always strings, so numeric keys, such as bank account numbers, are converted back to numbers. */
function keyOf(key: string): string {
  return /^(0|-?[1-9]\d*)$/.test(key) ? key : nameOf(key);
}
