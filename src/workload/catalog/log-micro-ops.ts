// Performs the sends and polls of the `log` workload, alone or in a transaction.

import { isNumber, isRecord } from '../../base/value-checks.ts';
import { isIntegerFrom } from '../../checker/log/calls.ts';
import { Refused } from '../../system/tested-node.ts';
import type { LogClient, PolledRecords } from '../../system/typed-clients.ts';
import { expectResult, PartialFailure, type ResultType } from '../results.ts';

export type MicroOp = readonly ['send', key: string, value: number] | readonly ['poll'];
export type MicroOpResult =
  readonly ['send', key: string, record: readonly [offset: number, value: number]] | readonly ['poll', PolledRecords];

/** The error code of a transaction that the workload aborts on purpose. */
export const abortedCode = 'aborted';

/**
 * A transaction is aborted on purpose if one of the values that it sends is a multiple of this
 * number. The values must decide, because an invocation in Jepsen's history format has no field for
 * requesting an abort.
 */
const abortInterval = 8;

const offsetType: ResultType = ['an offset, which is an integer from 0', (value) => isIntegerFrom(0, value)];
const recordsType: ResultType = [
  '{KEY: [[OFFSET, VALUE], ...]}, in which offsets and values are numbers',
  (value) => isRecord(value) && Object.values(value).every((list) => Array.isArray(list) && list.every(isPolledRecord)),
];

function isPolledRecord(value: unknown): boolean {
  return Array.isArray(value) && value.length === 2 && isIntegerFrom(0, value[0]) && isNumber(value[1]);
}

export async function performMicroOp(client: LogClient, microOp: MicroOp): Promise<MicroOpResult> {
  if (microOp[0] === 'poll') {
    return ['poll', expectResult('poll', await client.poll(), recordsType)];
  }
  const [, key, value] = microOp;
  return ['send', key, [expectResult('send', await client.send(key, value), offsetType), value]];
}

/**
 * Performs the micro-operations in a transaction. Its outcome is `fail` only if the commit was
 * never requested and the abort succeeded. After any other error the outcome is unknown. The
 * harness then closes the client, so no later commit can include these sends.
 */
export async function performTransaction(
  client: Required<LogClient>,
  microOps: readonly MicroOp[],
): Promise<MicroOpResult[]> {
  const results: MicroOpResult[] = [];
  let type: PartialFailure['type'] = 'info';
  try {
    try {
      await client.begin();
      for (const microOp of microOps) {
        results.push(await performMicroOp(client, microOp));
      }
      if (microOps.some((microOp) => microOp[0] === 'send' && microOp[2] % abortInterval === 0)) {
        throw new Refused('the workload aborted this transaction on purpose', abortedCode);
      }
    } catch (error) {
      await client.abort();
      type = 'fail';
      throw error;
    }
    await client.commit();
    return results;
  } catch (error) {
    throw new PartialFailure(type, [...results, ...microOps.slice(results.length)], error);
  }
}
