// @module-tag integration

import { Command } from 'commander';
import { expect, it } from 'vitest';
import { configure } from '../../src/cli/commands/run.ts';
import { optionCases } from './option-cases.ts';
import { describeSettings } from './scenario.ts';
import { isQuickInSimulator, tables } from './tables.ts';

it('has a case for every option of `raft-chaos run`', () => {
  const command = new Command();
  configure(command, () => {});
  expect(Object.keys(optionCases).sort()).toEqual(command.options.map(({ long }) => long).sort());
});

describeSettings('sim', tables, (setting) => (isQuickInSimulator(setting) ? {} : { tags: 'slow' }));
