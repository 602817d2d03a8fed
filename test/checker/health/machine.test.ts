import { describe, expect, test } from 'vitest';
import { analyzeHistory } from '../../../src/checker/analyze.ts';
import { checkSettled } from '../../../src/checker/health/liveness.ts';
import { MachineLoad } from '../../../src/checker/health/machine.ts';
import { checkProgress } from '../../../src/checker/health/progress.ts';
import { checkTotalOrder } from '../../../src/checker/log/total-order.ts';
import type { MachineLoadValue } from '../../../src/history/event-values.ts';
import { NemesisScript } from '../nemesis-script.ts';

const tolerance = { nodesMs: 225, controllerMs: 2500, remedy: 'Use fewer nodes.' };

const idleLoad: MachineLoadValue = {
  timersLateMs: { controller: 900, n1: 100, n2: 30 },
  processorWaitMs: { n1: 150 },
  diskWriteMs: { n1: 40, n2: 60 },
  pressurePercent: { cpu: 100, io: 90, memory: 0 },
};
const starved: MachineLoadValue = { ...idleLoad, timersLateMs: { controller: 900, n1: 100, n2: 2300 } };

/** Records one measurement from `loads` per second. */
function measured(script: NemesisScript, fromSecond: number, loads: readonly MachineLoadValue[]): NemesisScript {
  loads.forEach((value, index) => {
    script.at(fromSecond + index).record({ process: 'nemesis', type: 'invoke', f: 'machine-load' });
    script.at(fromSecond + index + 1).record({ process: 'nemesis', type: 'info', f: 'machine-load', value });
  });
  return script;
}

function loadOf({ history }: NemesisScript): MachineLoad {
  return new MachineLoad(history, tolerance);
}

describe('machine load', () => {
  test('counts the time during which a delay was longer than tolerated, and names the worst', () => {
    const load = loadOf(measured(new NemesisScript(), 0, [idleLoad, starved, starved, idleLoad]));
    expect(load.stalledNs()).toBe(2e9);
    expect(load.stalledNs(1.5e9, 10e9)).toBe(1.5e9);
    expect(load.describe()).toMatchSnapshot();
  });

  test.each<[string, Partial<MachineLoadValue>]>([
    ['nodes waited for a CPU for up to 0.8 s (n3)', { processorWaitMs: { n1: 10, n3: 800 } }],
    ['small writes to the disk took up to 1.4 s (n1)', { diskWriteMs: { n1: 1400 } }],
    ['timers were up to 3.0 s late (controller)', { timersLateMs: { controller: 3000, n1: 20 } }],
  ])('detects other delays: %s', (message, delays) => {
    expect(loadOf(measured(new NemesisScript(), 0, [{ ...idleLoad, ...delays }])).describe()).toContain(message);
  });

  test('ignores tolerated and unmeasured delays', () => {
    for (const load of [loadOf(measured(new NemesisScript(), 0, [idleLoad, idleLoad])), loadOf(new NemesisScript())]) {
      expect(load.stalledNs()).toBe(0);
      expect(load.describe()).toBeNull();
    }
  });
});

test('ignores malformed measurements', () => {
  for (const value of [null, 7, {}, { ...starved, diskWriteMs: { n1: 'long' } }]) {
    const load = loadOf(measured(new NemesisScript(), 0, [value as MachineLoadValue]));
    expect(load.stalledNs()).toBe(0);
  }
});

describe('a system with unknown timeouts', () => {
  const unknownTimeouts = { slowThresholdMs: 100, nodesMs: 1000, controllerMs: 1000, remedy: 'Use fewer nodes.' };
  const slow = (delayMs: number): MachineLoadValue => ({
    ...idleLoad,
    timersLateMs: { controller: 5, n1: delayMs },
    processorWaitMs: {},
  });

  test.each([
    [100, 0],
    [200, 5],
    [400, 7.5],
    [1001, 10],
  ])('is slowed by delays of %i ms for %d of 10 s', (delayMs, lostS) => {
    const script = measured(new NemesisScript(), 0, new Array<MachineLoadValue>(10).fill(slow(delayMs)));
    expect(new MachineLoad(script.history, unknownTimeouts).stalledNs()).toBe(lostS * 1e9);
  });

  test('is responsible for an outage that is longer than the delays explain', () => {
    const verdict = (seconds: number) => {
      const script = new NemesisScript().client('write', 'ok', 'n2');
      for (let second = 0; second < seconds; second++) {
        script.at(second).client('write', 'info', 'n2');
        measured(script, second, [slow(400)]);
      }
      return checkProgress(script.history, 5000, new MachineLoad(script.history, unknownTimeouts)).valid;
    };
    expect(verdict(15)).toBe('unknown');
    expect(verdict(25)).toBe(false);
  });
});

describe('an overloaded machine excuses lack of progress', () => {
  /** A ten-second recovery in which n2 never responded. */
  const recovery = (loads: readonly MachineLoadValue[]): NemesisScript => {
    const script = new NemesisScript();
    measured(script, 0, loads);
    const summary = 'n2 did not complete an operation';
    const wait = { condition: 'nodes-serve', check: 'recovery', timeoutMs: 5000, durationNs: 10e9 };
    const value = { ...wait, outcome: 'stuck', summary, gaps: [{ sentence: summary }] };
    script.at(10).record({ process: 'nemesis', type: 'info', f: 'settle', value });
    return script;
  };

  test('an unresponsive node is unknown if overload left it too little time', () => {
    const script = recovery(new Array<MachineLoadValue>(6).fill(starved));
    const result = checkSettled('recovery', script.history, loadOf(script));
    expect(result).toMatchObject({ valid: 'unknown', anomalies: [] });
    expect(result.reason).toContain('n2 did not complete an operation');
  });

  test('an unresponsive node is invalid if it had enough time despite overload', () => {
    const script = recovery(new Array<MachineLoadValue>(5).fill(starved));
    expect(checkSettled('recovery', script.history, loadOf(script)).valid).toBe(false);
  });

  const reach = { hit: ['n1'], nodeCount: 5 };
  const outage = (load: MachineLoadValue): NemesisScript => {
    const script = new NemesisScript().success().start('kill-1', { reach });
    for (let second = 0; second < 8; second++) {
      script.at(second).client('broadcast', 'info', 'n2');
      measured(script, second, [load]);
    }
    return script.stop('kill-1').success();
  };

  test('an outage is measured without the time lost to overload', () => {
    for (const [load, valid] of [[idleLoad, false] as const, [starved, 'unknown'] as const]) {
      const script = outage(load);
      expect(checkProgress(script.history, 3000, loadOf(script)).valid).toBe(valid);
    }
  });

  test.each([
    [4, 14, 'unknown'],
    [4, 17, false],
    [0, 14, false],
  ])(
    'elections may back off for twice as long as a stall of %i s: an outage of %i s is %s',
    (stalledS, endS, valid) => {
      const script = new NemesisScript().success().start('kill-1', { reach });
      for (let second = 0; second < endS; second++) {
        script.at(second).client('broadcast', 'info', 'n2');
        measured(script, second, [second < stalledS ? starved : idleLoad]);
      }
      const { history } = script.stop('kill-1').success();
      expect(checkProgress(history, 3000, loadOf(script)).valid).toBe(valid);
    },
  );

  test('an outage that the machine may explain stays unknown, whatever succeeded at other times', () => {
    const script = outage(starved).start('kill-2', { reach });
    for (let second = 9; second < 15; second++) {
      script.at(second).success();
    }
    const { valid, reason } = checkProgress(script.stop('kill-2').history, 3000, loadOf(script));
    expect(valid).toBe('unknown');
    expect(reason).toMatch(/^No broadcast succeeded for 8\.0 s, .*, but an overloaded host may be the cause$/);
  });
});

test('no delay excuses a safety violation', () => {
  const script = new NemesisScript();
  const broadcast = (process: number, message: string, position: number): void => {
    script.record({ process, type: 'invoke', f: 'broadcast', value: message });
    script.record({ process, type: 'ok', f: 'broadcast', value: { message, position }, node: 'n1' });
  };
  broadcast(1, 'a', 1);
  broadcast(1, 'b', 2);
  script.record({ process: 1, type: 'invoke', f: 'deliveries', value: { from: 1 } });
  const delivered = { node: 'n1', boot: 1, from: 1, messages: ['b'] };
  script.record({ process: 1, type: 'ok', f: 'deliveries', value: delivered, node: 'n1' });
  measured(script, 0, [starved, starved]);
  const results = analyzeHistory(script.history, { 'total-order': checkTotalOrder }, loadOf(script));
  expect(results.valid).toBe(false);
  expect(results.summary).not.toContain('too busy');
});

test('an unknown verdict says that the machine was too busy', () => {
  const script = measured(new NemesisScript(), 0, [starved]);
  const { valid, summary } = analyzeHistory(script.history, {}, loadOf(script));
  expect(valid).toBe('unknown');
  expect(summary).toMatch(/The machine was too busy for 1 s of the run: .*\. Use fewer nodes\.$/);
});
