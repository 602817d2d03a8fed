import { independently } from '../../checker/compose.ts';
import { checkLongFork } from '../../checker/invariants/long-fork.ts';
import type { RegisterOperation, TransactionClient } from '../../system/typed-clients.ts';
import { readAt } from '../final-reads.ts';
import { limit, mix } from '../generators.ts';
import { type KeyRun, keyOptions, perKey } from '../per-key.ts';
import { validateTransaction } from '../results.ts';
import type { Workload } from '../workload.ts';
import { transactionTraits } from './transactions.ts';

/**
 * Looks for a long fork, which snapshot isolation forbids: one read sees the write of x but not
 * that of y, and another sees the write of y but not that of x.
 */
export const longFork: Workload<TransactionClient> = {
  name: 'long-fork',
  summary: 'writes registers once and reads them in groups; checks that all reads see the writes in one order',
  client: 'rw-register',
  options: { keys: 3, operations: 20 },
  start: (context) => perKey(context, { ...keyOptions(context), isComposite: true }, groupWorkload),
  operations: { write: transact, read: transact },
  traits: { write: transactionTraits, read: transactionTraits },
  checkers: { 'long-fork': independently(checkLongFork) },
};

/** A group of three registers, each written once while other clients read the whole group. */
function groupWorkload(name: string): KeyRun {
  const registers = [1, 2, 3].map((number) => `${name}.${number}`);
  let written = 0;
  let probes = 0;
  const write = (register = '') => ({ f: 'write', value: [['w', register, 1]] });
  const read = () => ({ f: 'read', value: registers.map((register) => ['r', register, null]) });
  return {
    next: mix([1, limit(registers.length, () => write(registers[written++]))], [3, read]),
    nextRead: read,
    // The write that tests for recovery uses a new register, so that none is written twice.
    probe: () => write(`${name}.probe-${++probes}`),
    finalReads: (nodes) => readAt(nodes, read()),
  };
}

async function transact(client: TransactionClient, operations: readonly RegisterOperation[]) {
  return validateTransaction(operations, await client.transact(operations), 'number');
}
