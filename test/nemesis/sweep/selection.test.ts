import * as v from 'valibot';
import { expect, it } from 'vitest';
import { selectionType } from '../../../src/nemesis/sweep/selection.ts';
import { runInProcess } from '../../cli/command-line.ts';

it.each([
  'cause=lag+start',
  'strike=kill+power',
  'cause=lag/600:strike=kill:on=others:nth=3:before=log *: sent [term: *], before=x',
  'cause=action/compact:strike=power:after=rename /data/db',
])('formats %s as it was given', (text) => {
  const selection = v.parse(selectionType.value, selectionType.parse(text, '--sweep'));
  expect(selectionType.format(selection)).toBe(text);
});

it.each([
  ['strike=kil', 'kill'],
  ['cuase=start', 'cause'],
  ['start', 'NAME=VALUE'],
  ['nth=2', 'need before= or after='],
  ['before=sync /a', 'needs one cause= and one strike='],
  ['cause=start:strike=kill:before=open /a', 'the event is not'],
  ['cause=start:strike=kill:nth=0:before=sync /a', 'a number from 1 on'],
  ['cause=lag:strike=kill:before=sync /a', 'lag/150'],
  ['cause=start:strike=reset:before=sync /a', 'does not suit'],
  ['cause=start:strike=kill:before=sync /a:nth=2', 'must come last'],
  ['cause=start:strike=kill+kill-peer', 'kill-peer does not suit'],
  ['strike=kill+reset', 'reset does not suit'],
  ['strike=kill+crash-all', 'crash-all does not suit'],
  ['cause=election:strike=crash-all:on=others:before=*', 'crash-all does not suit'],
  ['cause=catch-up:strike=eio:nth=each:before=write *', 'only once in a run'],
  ['cause=members:strike=depose|--nemesis|pause,membership', 'does not allow'],
  ['cause=start:strike=kill:before=send *', 'in a simulation'],
  ['cause=start:strike=kill:on=others:before=sync *|--nodes|1', 'needs a second node'],
  ['cause=lag/6000', 'some need containers'],
  ['strike=power|--nemesis|kill', 'does not allow'],
  ['strike=kill|--scenario|random', 'belongs to the scenario sweep'],
  ['strike=kill|--nemesis|kill:every=2', 'belongs to the scenario sweep'],
  ['strike=kill|--nemesis|kill:target=one', 'kill or power without a target'],
])('refuses --sweep %s', async (args, problem) => {
  const { status, stderr } = await runInProcess(['run', '--backend', 'sim', '--sweep', ...args.split('|')]);
  expect(stderr.replaceAll(/\s+/g, ' ')).toContain(problem);
  expect(status).toBe(254);
});
