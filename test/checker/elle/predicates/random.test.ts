import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/base/random.ts';
import { checkRwRegister } from '../../../../src/checker/elle/check.ts';
import { scaled, testSeed } from '../../../support/scale.ts';
import { arbitrarySample, concurrently, type Sample, workloadSample } from './histories.ts';
import { isAllowed, type Level } from './oracle.ts';

const seed = testSeed();
/** `RAFT_CHAOS_TEST_SCALE=200` makes it 100,000. */
const count = scaled(500);
const levels: readonly Level[] = ['serializable', 'snapshot-isolation', 'read-committed'];

/** Fails for a false alarm, or an edge without a reason. Returns what became of the forbidden. */
function compare(level: Level, generate: typeof arbitrarySample) {
  const tally = { forbidden: 0, unknown: 0, missed: 0, missedAsDecided: [] as Sample[] };
  for (let i = 0; i < count; i++) {
    const sample = generate(seededRandom(seed + i));
    const { attempts, initial } = sample;
    const options = { consistencyModels: [level], initial: Object.fromEntries(initial) };
    const { valid, anomalies, stats } = checkRwRegister(concurrently(attempts), options);
    const sentences = anomalies.map(({ sentence }) => sentence).join('\n');
    const isLegal = isAllowed(attempts, initial, level);
    if ((isLegal && valid === false) || /no read shows their order|undefined/.test(sentences)) {
      expect.fail(`${sentences}\n${JSON.stringify([options.initial, attempts])}`);
    }
    tally.forbidden += Number(!isLegal);
    tally.unknown += Number(!isLegal && valid === 'unknown');
    if (!isLegal && valid === true) {
      tally.missed++;
      if (stats?.['predicateReads'] === stats?.['decidedPredicateReads']) {
        tally.missedAsDecided.push(sample);
      }
    }
  }
  console.log(level, generate.name, { ...tally, missedAsDecided: tally.missedAsDecided.length });
  expect(tally.forbidden).toBeGreaterThan(count / 200);
  return tally;
}

test.each(levels)(`%s never blames a history that brute force allows (seed ${seed})`, (level) => {
  const { missed, forbidden, missedAsDecided } = compare(level, arbitrarySample);
  expect(missed).toBeLessThan(forbidden / 3);
  expect(JSON.stringify(missedAsDecided.slice(0, 1).map(({ initial, attempts }) => [[...initial], attempts]))).toBe(
    '[]',
  );
});

test.each(levels)(`%s finds every forbidden history of the workload (seed ${seed})`, (level) => {
  expect(compare(level, workloadSample)).toMatchObject({ missed: 0, unknown: 0 });
});
