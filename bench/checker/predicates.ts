// Times the check of transactions with predicates, beside that of as many `append` transactions.
//
//   node bench/checker/predicates.ts [--transactions 100000] [--json]
//
// The workloads generate the histories, and 20 clients overlap. In the history with predicates, a
// third of the transactions are those of `predicates`, and the others those of `rw-register`. In a
// skewed history, transactions read the state at their start. Each check has its own process.

import { execFileSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import { seededRandom } from '../../src/base/random.ts';
import { checkListAppend, checkRwRegister } from '../../src/checker/elle/check.ts';
import type { Operation } from '../../src/history/operation.ts';
import type { MicroOperation } from '../../src/node/program/commands.ts';
import { ListStore } from '../../src/node/program/list-store.ts';
import type { Invocation } from '../../src/system/tested-node.ts';
import { predicates } from '../../src/workload/catalog/predicates.ts';
import { append, rwRegister } from '../../src/workload/catalog/transactions.ts';
import type { IdleClient, WorkloadContext, WorkloadRun } from '../../src/workload/workload.ts';

const clients = 20;
const { values } = parseArgs({
  options: {
    transactions: { type: 'string', default: '100000' },
    json: { type: 'boolean', default: false },
    only: { type: 'string' },
  },
});

function generate(hasPredicates: boolean, isSkewed: boolean): Operation[] {
  const random = seededRandom(1);
  const workloads = hasPredicates ? [predicates, rwRegister, rwRegister] : [append];
  const runs = workloads.map((workload, i) =>
    workload.start({ random, keyPrefix: `${i}-`, options: {} } as WorkloadContext),
  );
  const stores = new Map(runs.map((run) => [run, new ListStore()]));
  const history: Operation[] = [];
  const pending = new Map<number, { run: WorkloadRun; invocation: Invocation; early: readonly MicroOperation[] }>();
  const record = (type: Operation['type'], process: number, value: unknown) =>
    history.push({ index: history.length, type, process, f: 'txn', value });

  while (history.length < 2 * Number(values.transactions)) {
    const process = random.integer(0, clients - 1);
    const call = pending.get(process);
    if (call === undefined) {
      const run = random.pick(runs);
      const invocation = run.next({} as IdleClient) as Invocation;
      const early = isSkewed ? stores.get(run)!.preview(invocation.value as MicroOperation[]) : [];
      pending.set(process, { run, invocation, early });
      record('invoke', process, invocation.value);
      continue;
    }
    const late = stores.get(call.run)!.apply(call.invocation.value as MicroOperation[]);
    const asRegister = ([f, key, value]: MicroOperation) => [f, key, f === 'r' && Array.isArray(value) ? null : value];
    const results = isSkewed ? call.early : late;
    pending.delete(process);
    call.run.completed?.(call.invocation, { type: 'ok' }, process);
    record('ok', process, hasPredicates ? results.map(asRegister) : results);
  }
  return history;
}

function measure(name: string) {
  const hasPredicates = name.startsWith('predicates');
  const history = generate(hasPredicates, name.endsWith('skewed'));
  const start = performance.now();
  const { valid } = hasPredicates ? checkRwRegister(history) : checkListAppend(history);
  return { seconds: (performance.now() - start) / 1000, valid };
}

if (values.only === undefined) {
  const results = ['append', 'predicates', 'append, skewed', 'predicates, skewed'].map((name) => {
    const args = [
      '--max-old-space-size=8000',
      import.meta.filename,
      '--only',
      name,
      '--transactions',
      values.transactions,
    ];
    return [name, JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }))] as const;
  });
  const lines = results.map(([name, { seconds, valid }]) => `${name}: ${seconds.toFixed(2)} s, valid: ${valid}`);
  process.stdout.write(`${values.json ? JSON.stringify(Object.fromEntries(results)) : lines.join('\n')}\n`);
} else {
  process.stdout.write(JSON.stringify(measure(values.only)));
}
