import { describe, expect, it } from 'vitest';
import { checkSettled } from '../../../src/checker/health/liveness.ts';
import { RunCounters } from '../../../src/controller/run-counters.ts';
import { nodesServe, requireWorkingClients } from '../../../src/controller/settle/nodes-serve.ts';
import { settle } from '../../../src/controller/settle/settle.ts';
import type { Completion } from '../../../src/system/tested-node.ts';
import { fakeRun } from './fake-run.ts';

const ok: Completion = { type: 'ok' };
const failure = (code: string, message = 'no'): Completion => ({ type: 'fail', error: { code, message } });

describe('before the first fault', () => {
  function checkClients(responseOfN2: (attempt: number) => Completion): Promise<void> {
    let attempts = 0;
    const { run, clock } = fakeRun({
      perform: async (node: string) => (node === 'n1' ? ok : responseOfN2(++attempts)),
    });
    return clock.drive(requireWorkingClients(run, run.machine.deadline(5000)));
  }

  it('waits until each node has completed an operation', async () => {
    await expect(checkClients((attempt) => (attempt < 5 ? failure('starting') : ok))).resolves.toBeUndefined();
  });

  it('names the node on which no operation succeeds, with its last error', async () => {
    await expect(checkClients(() => failure('READONLY', 'a read only replica'))).rejects.toMatchObject({
      code: 'no-operation-succeeds',
      message: expect.stringMatching(/^no operation succeeded on n2 .*read only replica.*READONLY/),
    });
  });

  it('keeps the last error of a client for the status line, while its next call is in flight', () => {
    const tally = new RunCounters();
    tally.count({ type: 'info', process: 0, f: 'read', error: { code: 'client-error', message: 'status 401' } });
    tally.count({ type: 'invoke', process: 1, f: 'read' });
    expect(tally.lastError).toBe('status 401');
  });
});

describe('after the faults', () => {
  async function recover(responseOfN2: Completion, changes = {}, clusterChanges = {}) {
    const perform = async (node: string) => (node === 'n1' ? ok : responseOfN2);
    const { run, clock, history } = fakeRun({ perform, ...changes }, clusterChanges);
    await clock.drive(settle(run, [nodesServe(run, 'faults', undefined)]));
    const { valid, reason, anomalies } = checkSettled('recovery', history);
    return { valid, text: anomalies[0]?.sentence ?? reason, recoveredNodes: run.recoveredNodes };
  }

  it.each([
    [ok, true, /^every node responded within 0 ms/, ['n1', 'n2']],
    [failure('declined'), 'unknown', /^n2 declined every operation/, ['n1', 'n2']],
    [failure('refused'), false, /^n2 did not .*Refused\(reason, 'declined'\)/, ['n1']],
    [failure('not-sent'), 'unknown', /^n2 did not .*, but clients were not connected/, ['n1']],
  ])('if n2 always responds with %j, valid is %s', async (response, valid, text, recoveredNodes) => {
    expect(await recover(response)).toEqual({ valid, text: expect.stringMatching(text), recoveredNodes });
  });

  it('lets a damaged node stay silent', async () => {
    expect(await recover(failure('EIO'), { requiredNodes: ['n1'] })).toMatchObject({
      valid: true,
      recoveredNodes: ['n1'],
    });
  });

  it('does not speak of healing in a run without faults', async () => {
    expect((await recover(failure('EIO'))).text).toContain('after the load ended');
  });

  it('does not claim that all faults were healed if one was not', async () => {
    const { text } = await recover(failure('EIO'), {
      faults: { hasSeenFault: true, track: () => () => true, unconfirmed: new Set() },
    });
    expect(text).toContain('after the end of the load and the last attempt to heal the faults');
  });

  it.each([
    ['before the nodes could recover', [false, true]],
    ['at the end', [true, false]],
  ])('does not blame a node if the network between the hosts was down %s', async (_, passes) => {
    const back = { from: 'n2', to: 'n1' };
    const partitions = { probe: async () => (passes.shift() ? [{ from: 'n1', to: 'n2' }, back] : [back]) };
    await expect(recover(failure('timeout'), {}, { hosts: [['n1'], ['n2']], partitions })).rejects.toMatchObject({
      code: 'network-lost',
      message: expect.stringMatching(/: n1→n2$/),
    });
  });
});
