import { expect, it } from 'vitest';
import { MachineLoad } from '../../../src/checker/health/machine.ts';
import { missedRateWarnings } from '../../../src/checker/health/missed-rate.ts';
import { recordEvent } from '../../../src/history/events.ts';
import { NemesisScript } from '../nemesis-script.ts';

const tolerance = { nodesMs: 1000, controllerMs: 1000, remedy: '' };
const idle = new MachineLoad([], tolerance);

function tenPerSecond(seconds: number): NemesisScript {
  const script = new NemesisScript();
  for (let count = 0; count <= 10 * seconds; count++) {
    script.at(count / 10).success();
  }
  return script;
}

it('warns of a rate that was missed by more than half', () => {
  const { history } = tenPerSecond(10);
  expect(missedRateWarnings(history, 21, idle)).toEqual([expect.stringContaining('10 of 21')]);
  expect(missedRateWarnings(history, 19, idle)).toEqual([]);
});

it('does not warn if only faults blocked the clients, or the run was too short to tell', () => {
  expect(missedRateWarnings(tenPerSecond(10).start('pause-1').at(60).stop('pause-1').history, 10, idle)).toEqual([]);
  expect(missedRateWarnings(tenPerSecond(1).history, 30, idle)).toEqual([]);
});

it('does not advise more clients on a busy machine', () => {
  const event = { process: 'nemesis', f: 'machine-load' } as const;
  const value = { timersLateMs: { n1: 2000 }, processorWaitMs: {}, diskWriteMs: {}, pressurePercent: {} };
  const begin = { ...event, index: 0, time: 0, type: 'invoke', value: null } as const;
  const busy = new MachineLoad([begin, { ...event, index: 1, time: 5e9, type: 'info', value }], tolerance);
  expect(missedRateWarnings(tenPerSecond(10).history, 21, busy)).toEqual([expect.stringContaining('reduce its load')]);
});

it('advises no option if failures held the clients back, even if most requests succeeded', () => {
  const failingUntil = (endS: number) => {
    const script = tenPerSecond(10);
    for (let second = 11; second <= endS; second++) {
      script.at(second).client('broadcast', 'info');
    }
    return missedRateWarnings(script.history, 21, idle);
  };
  expect(failingUntil(12)).toEqual([expect.stringContaining('raise --concurrency')]);
  expect(failingUntil(40)).toEqual([
    expect.stringMatching(/second, and requests failed or timed out most of the time$/),
  ]);
});

it('does not count the time in which the harness paused the load', () => {
  const script = tenPerSecond(10).at(40);
  recordEvent((operation) => script.record(operation), 'load-pause', { durationNs: 30e9 });
  expect(missedRateWarnings(script.history, 10, idle)).toEqual([]);
  expect(missedRateWarnings(script.history, 30, idle)).toEqual([expect.stringContaining('10 of 30')]);
});
