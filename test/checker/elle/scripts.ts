import type { Operation, OperationType } from '../../../src/history/operation.ts';

export type MicroOperation = readonly [f: 'append' | 'w' | 'r', key: unknown, value: unknown];

/**
 * Micro-operations in short: `ax1` appends 1 to x, `wx1` writes it, `rx12` reads [1, 2], `rx` reads
 * nothing.
 */
function txn(text: string): MicroOperation[] {
  const isOfRegisters = text.includes('w');
  return [...text.matchAll(/([awr])([a-z])(\d*)/g)].map(([, f = '', key = '', digits = '']) => {
    if (f === 'a') {
      return ['append', key, Number(digits)];
    }
    if (f === 'w') {
      return ['w', key, Number(digits)];
    }
    if (isOfRegisters) {
      return ['r', key, digits === '' ? null : Number(digits)];
    }
    return ['r', key, digits === '' ? null : [...digits].map(Number)];
  });
}

/**
 * A history with one transaction after another, each as `[type] [process:]micro-operations`, such
 * as `fail 3:ax1`.
 */
export function inSequence(...lines: readonly string[]): Operation[] {
  return lines
    .flatMap((line, i) => {
      const { type, process, value } = parse(line, i);
      return [operation('invoke', process, withoutResults(value)), operation(type, process, value)];
    })
    .map(numbered);
}

/** A history with all transactions at once, each by a process of its own unless one is named. */
export function atOnce(...lines: readonly string[]): Operation[] {
  const parsed = lines.map(parse);
  return [
    ...parsed.map(({ process, value }) => operation('invoke', process, withoutResults(value))),
    ...parsed.map(({ type, process, value }) => operation(type, process, value)),
  ].map(numbered);
}

/**
 * A history of these transactions, numbered from 1; `order` names each at its invocation and again
 * at its completion.
 */
export function interleaved(order: string, ...lines: readonly string[]): Operation[] {
  const parsed = lines.map(parse);
  const started = new Set<string>();
  return order
    .split(' ')
    .map((number) => {
      const { type, process, value } = parsed[Number(number) - 1]!;
      if (started.has(number)) {
        return operation(type, process, value);
      }
      started.add(number);
      return operation('invoke', process, withoutResults(value));
    })
    .map(numbered);
}

function parse(line: string, i: number) {
  const [, type = 'ok', process, text = ''] = /^(?:(ok|fail|info) )?(?:(\d+):)?(.*)$/.exec(line) ?? [];
  return { type: type as OperationType, process: process === undefined ? i : Number(process), value: txn(text) };
}

function operation(type: OperationType, process: number, value: readonly MicroOperation[]) {
  return { type, process, f: 'txn', value };
}

/** Returns the micro-operations as invoked, without read results. */
export function withoutResults(value: readonly MicroOperation[]): MicroOperation[] {
  return value.map((mop) => (mop[0] === 'r' ? ['r', mop[1], null] : mop));
}

function numbered(item: Omit<Operation, 'index'>, index: number): Operation {
  return { index, ...item };
}
