import { describe, expect, test } from 'vitest';
import { checkRunSanity } from '../../src/checker/analyze.ts';
import { describeEffect, extractFaults } from '../../src/checker/health/faults.ts';
import { NemesisScript } from './nemesis-script.ts';

function guardsOf(script: NemesisScript) {
  return checkRunSanity(script.history, extractFaults(script.history));
}

describe('valid', () => {
  test('without any fault, a success is enough', () => {
    const script = new NemesisScript();
    script.success().client('broadcast', 'info');
    expect(guardsOf(script)).toMatchObject({
      valid: true,
      reason: 'enough operations succeeded for a meaningful verdict: 1 of 2',
    });
  });

  test('an operation that was sent before the recovery counts with its outcome, even if that comes later', () => {
    const script = new NemesisScript().success();
    const late = script.begin('acquire');
    const denied = script.begin('acquire');
    const unsent = script.begin('acquire');
    script.record({ process: 'nemesis', type: 'invoke', f: 'recovery' });
    script.end(late, 'ok').end(denied, 'info').success();
    script.record({ process: unsent, type: 'fail', f: 'acquire', error: { code: 'not-sent', message: '' } });
    expect(guardsOf(script)).toMatchObject({
      valid: true,
      reason: 'enough operations succeeded for a meaningful verdict: 2 of 3 sent under load',
    });
  });

  test('a single fault without effect is named', () => {
    const script = new NemesisScript();
    script.success();
    script.start('partition-1', { effective: false }).at(4).stop('partition-1', false);
    script.start('partition-2').at(8).success().stop('partition-2');
    const result = guardsOf(script);
    expect(result.valid).toBe(true);
    expect(result.reason).toContain('without effect: partition (of partition-1)');
    expect(result.stats).toMatchObject({ withoutEffect: ['partition (of partition-1)'] });
  });
});

describe('unknown', () => {
  test('no operation succeeded', () => {
    const script = new NemesisScript();
    script.client('broadcast', 'info').client('broadcast', 'fail');
    expect(guardsOf(script)).toMatchObject({
      valid: 'unknown',
      reason: expect.stringContaining('no operation succeeded'),
    });
  });

  test('no operation succeeded before the recovery', () => {
    const script = new NemesisScript();
    const late = script.begin('broadcast');
    script.record({ process: 'nemesis', type: 'invoke', f: 'recovery' });
    expect(guardsOf(script.end(late, 'ok').success()).valid).toBe('unknown');
  });

  test('a local read does not count as a success', () => {
    const script = new NemesisScript();
    script.client('deliveries', 'ok');
    expect(guardsOf(script).valid).toBe('unknown');
  });

  test('no fault took effect', () => {
    const script = new NemesisScript();
    script.start('partition-1', { effective: false }).success().at(5).stop('partition-1', false);
    expect(guardsOf(script)).toMatchObject({
      valid: 'unknown',
      reason: 'no fault took effect: partition (of partition-1)',
    });
  });

  test('a fault is not reported as ineffective if the run ended before it was healed', () => {
    const script = new NemesisScript();
    script.start('network-1', { effective: false }).success();
    expect(extractFaults(script.history).map(describeEffect)).toMatchSnapshot();
    expect(guardsOf(script)).toMatchObject({
      valid: 'unknown',
      reason: 'the run ended before any fault was seen to take effect: network (of network-1)',
    });
  });

  test('accepts faults of other tools, whose effect is unknown', () => {
    const script = new NemesisScript();
    script.record({ process: 'nemesis', type: 'invoke', f: 'start-partition', value: 'majority' });
    script.record({ process: 'nemesis', type: 'info', f: 'start-partition', value: ['isolated', { n1: ['n2'] }] });
    expect(guardsOf(script.success())).toMatchObject({ valid: true, stats: { faults: 1, withoutEffect: [] } });
  });
});
