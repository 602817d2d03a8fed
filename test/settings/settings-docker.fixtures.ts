import { administrationCases, definitionCases, dependencyCases, readyCases } from './definition-cases.ts';
import { latencyCases, optionCases, raftOptionCases } from './option-cases.ts';

/** These share one run. All cases together take many minutes. */
const quick = ['name', 'command', 'environment', 'port', 'nodes', 'status', 'version', 'keepFiles'];

export const tables = {
  definition: definitionCases,
  ready: readyCases,
  administration: administrationCases,
  dependency: dependencyCases,
  option: optionCases,
  latency: latencyCases,
  'option of raft': raftOptionCases,
};
export const isQuick = (setting: string): boolean => quick.some((name) => setting === `definition ${name}`);
