// Small random histories of rows, from a database that is often right, and sometimes not.

import type { Random } from '../../../../src/base/random.ts';
import type { Operation } from '../../../../src/history/operation.ts';
import { predicates } from '../../../../src/workload/catalog/predicates.ts';
import { type Attempt, isMatch, type Rows, type Step, writesOf } from './oracle.ts';

export interface Sample {
  readonly attempts: readonly Attempt[];
  readonly initial: Rows;
}

/** Any steps on three keys, with any predicate. */
export function arbitrarySample(random: Random): Sample {
  const keys = [1, 2, 3];
  const values = random.shuffle(Array.from({ length: 40 }, (_, i) => i));
  const range = (step: number) => {
    const from = random.integer(0, 3);
    return [from * step, random.integer(from + 1, 4) * step];
  };
  const predicate = () =>
    random.pick([{}, { key: range(1) }, { value: range(10) }, { value: values.at(-1) }, { remainder: [2, 0] }]);
  const steps = (): Step[] => {
    const key = random.pick(keys);
    const write = random.pick([
      ['w', key, values.pop()],
      ['insert', key, values.pop()],
      ['delete', key, null],
    ]);
    const read = ['r', key, null];
    const scan = ['rp', predicate(), null];
    return random.pick([[read], [write], [read, write], [scan], [scan], [['count', predicate(), null]]]);
  };
  const initial = new Map(keys.filter(() => random.fraction() < 0.4).map((key) => [key, values.pop()]));
  const requests = Array.from({ length: random.integer(2, 4) }, () =>
    Array.from({ length: random.integer(1, 3) }, steps).flat(),
  );
  return { initial, attempts: execute(requests, initial, random) };
}

/** The creation of one batch of the workload `predicates`, and a few transactions on it. */
export function workloadSample(random: Random): Sample {
  const run = predicates.start({ keyPrefix: '', random } as never);
  const next = () => run.next({} as never) as { f: string; value: Step[] };
  const [creation] = [next(), next(), next()];
  run.completed!(creation!, { type: 'ok' }, 0);
  const requests = [creation!, ...Array.from({ length: random.integer(2, 4) }, next)].map(({ value }) => value);
  return { initial: new Map(), attempts: execute(requests, new Map(), random, 1) };
}

/** The first `certain` transactions commit. */
function execute(requests: readonly Step[][], initial: Rows, random: Random, certain = 0): Attempt[] {
  const everyWrite = requests.flat().map((step) => writesOf([step]));
  const keys = [...new Set([initial, ...everyWrite].flatMap((rows) => [...rows.keys()]))];
  const states = [initial];
  return requests.map((request, number) => {
    const snapshot = random.pick(states);
    const mode = random.pick(['latest', 'snapshot', 'snapshot', 'statement', 'row', 'any']);
    const steps: Step[] = [];
    for (const [f, subject, value] of request) {
      const state = { latest: states.at(-1), snapshot, statement: random.pick(states) }[mode];
      const own = writesOf(steps);
      const look = (key: unknown) => {
        if (mode === 'any' && random.fraction() < 0.2) {
          return random.pick([initial, ...everyWrite.filter((rows) => rows.has(key))]).get(key) ?? null;
        }
        return (own.has(key) ? own : (state ?? random.pick(states))).get(key) ?? null;
      };
      const scan = () => keys.map((key) => [key, look(key)]).filter(([key, each]) => isMatch(subject, key, each));
      const results: Record<string, () => unknown> = {
        r: () => look(subject),
        delete: () => look(subject) !== null,
        rp: scan,
        count: () => scan().length,
      };
      steps.push([f, subject, results[f as string]?.() ?? value]);
    }
    const type = number < certain ? 'ok' : random.pick([...new Array(10).fill('ok'), 'fail', 'info']);
    if (type === 'ok' || (type === 'info' && random.fraction() < 0.5)) {
      states.push(new Map([...states.at(-1)!, ...writesOf(steps)]));
    }
    return { type, steps: type === 'ok' ? steps : request };
  });
}

/** A history in which all transactions overlap. The first is called T followed by their number. */
export function concurrently(attempts: readonly (Attempt | readonly Step[])[]): Operation[] {
  const all = attempts.map((attempt) => ('type' in attempt ? attempt : { type: 'ok' as const, steps: attempt }));
  const request = ([f, subject, value]: Step) => [f, subject, f === 'w' || f === 'insert' ? value : null];
  return [
    ...all.map(({ steps }, process) => ({ type: 'invoke' as const, process, value: steps.map(request) })),
    ...all.map(({ type, steps }, process) => ({ type, process, value: steps })),
  ].map((operation, index) => ({ ...operation, index, f: 'txn' }));
}
