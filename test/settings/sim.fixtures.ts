import { administrationCases, definitionCases, dependencyCases, readyCases } from './definition-cases.ts';
import { latencyCases, optionCases, raftOptionCases } from './option-cases.ts';

/** These run several swarms each. */
export const slow = ['definition survives', 'option --keep-going', 'option --shrink'];

export const tables = {
  definition: definitionCases,
  ready: readyCases,
  administration: administrationCases,
  dependency: dependencyCases,
  option: optionCases,
  latency: latencyCases,
  'option of raft': raftOptionCases,
};
