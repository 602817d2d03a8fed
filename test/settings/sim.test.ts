import { Command } from 'commander';
import { expect, it } from 'vitest';
import { configure } from '../../src/cli/commands/run.ts';
import { isLong } from '../support/long.ts';
import { administrationCases, definitionCases, dependencyCases, readyCases } from './definition-cases.ts';
import { latencyCases, optionCases, raftOptionCases } from './option-cases.ts';
import { describeSettings } from './scenario.ts';

it('has a case for every option of `raft-chaos run`', () => {
  const command = new Command();
  configure(command, () => {});
  expect(Object.keys(optionCases).sort()).toEqual(command.options.map(({ long }) => long).sort());
});

/** These run several swarms each. */
const slow = ['definition survives', 'option --keep-going', 'option --shrink'];

const tables = {
  definition: definitionCases,
  ready: readyCases,
  administration: administrationCases,
  dependency: dependencyCases,
  option: optionCases,
  latency: latencyCases,
  'option of raft': raftOptionCases,
};
describeSettings('sim', tables, (setting) => isLong || !slow.includes(setting));
