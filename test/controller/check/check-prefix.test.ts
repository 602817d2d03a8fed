// Valid histories with a prefix that looks invalid. Each has a control that must be found.

import { expect, it } from 'vitest';
import { liveAnomalyOf } from '../../../src/checker/health/live-anomalies.ts';
import { checkPrefix } from '../../../src/controller/check/check-prefix.ts';
import { beginEvent, endEvent, recordEvent } from '../../../src/history/events.ts';
import { NemesisScript } from '../../checker/nemesis-script.ts';
import { specForChecks } from '../../support/prefixes.ts';

/** Adds a success, and then 30 s in which all operations time out. */
function addOutage(script: NemesisScript): NemesisScript {
  script.at(0).client('generate', 'ok', 'n2');
  for (let second = 0; second <= 30; second++) {
    script.at(second).client('generate', 'info', 'n2');
  }
  return script;
}

function foundIn(script: NemesisScript): string | undefined {
  return checkPrefix(specForChecks('unique-ids', { failoverMs: 3000 }), script.history)?.kind;
}

it.each([
  ['is still running', false, undefined],
  ['has ended at once', true, 'no-progress'],
])('judges an outage after an action that %s', (_, hasEnded, kind) => {
  const script = new NemesisScript();
  const value = { fault: 'action-1', action: { name: 'defragment', node: 'n1' } };
  script.record({ process: 'nemesis', type: 'invoke', f: 'start-action', value });
  expect(foundIn(addOutage(hasEnded ? script.endStart('action-1') : script))).toBe(kind);
});

it.each([
  ['is overdue', false, undefined],
  ['has shown no stall', true, 'no-progress'],
])("judges an outage if the host's measurement %s", (_, hasEnded, kind) => {
  const script = new NemesisScript();
  const record = script.record.bind(script);
  beginEvent(record, 'machine-load');
  addOutage(script);
  if (hasEnded) {
    endEvent(record, 'machine-load', { timersLateMs: {}, processorWaitMs: {}, diskWriteMs: {}, pressurePercent: null });
  }
  expect(foundIn(script)).toBe(kind);
});

it.each([
  ['may be repeated', ['idempotent'], undefined],
  ['is sent only once', [], 'unexpected'],
])('judges the effect of a failed request that %s', (_, optionalGuarantees, kind) => {
  const script = new NemesisScript();
  script.record({ process: 0, type: 'invoke', f: 'request', value: 'r1' });
  script.record({ process: 0, type: 'fail', f: 'request', value: 'r1' });
  script.record({ process: 0, type: 'invoke', f: 'read' });
  script.record({ process: 0, type: 'ok', f: 'read', value: ['r1'] });
  expect(checkPrefix(specForChecks('requests', { optionalGuarantees }), script.history)?.kind).toBe(kind);
});

it('dates a violation by its trace, which may be read much later', () => {
  const script = new NemesisScript().at(3600);
  const violation = { rule: 'one-vote' as const, nodes: ['n1'], sentence: 'n1 votes twice', timeNs: 8e9 };
  recordEvent(script.record.bind(script), 'broken-rule', violation);
  expect(liveAnomalyOf(script.history.at(-1)!)?.timeNs).toBe(8e9);
});
