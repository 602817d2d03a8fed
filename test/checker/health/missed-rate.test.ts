import { expect, it } from 'vitest';
import { missedRateWarnings } from '../../../src/checker/health/missed-rate.ts';
import { NemesisScript } from '../nemesis-script.ts';

function tenPerSecond(seconds: number): NemesisScript {
  const script = new NemesisScript();
  for (let count = 0; count <= 10 * seconds; count++) {
    script.at(count / 10).success();
  }
  return script;
}

it('warns of a rate that was missed by more than half', () => {
  const { history } = tenPerSecond(10);
  expect(missedRateWarnings(history, 21)).toEqual([expect.stringContaining('10 of 21')]);
  expect(missedRateWarnings(history, 19)).toEqual([]);
});

it('does not warn if only faults blocked the clients, or the run was too short to tell', () => {
  expect(missedRateWarnings(tenPerSecond(10).start('pause-1').at(60).stop('pause-1').history, 10)).toEqual([]);
  expect(missedRateWarnings(tenPerSecond(1).history, 30)).toEqual([]);
});
