import { actionCases, definitionCases, dependencyCases, readyCases } from './definition-cases.ts';
import { latencyCases, optionCases, raftOptionCases } from './option-cases.ts';

/** CI has time only for the options of `run` that need no swarm. */
export function isQuickInSimulator(setting: string): boolean {
  return setting.startsWith('option --') && !['option --keep-going', 'option --shrink'].includes(setting);
}

/** These share two runs. All cases together take many minutes. */
const quickInDocker = ['name', 'command', 'environment', 'port', 'nodes', 'status', 'version', 'keepFiles'];
export const isQuickInDocker = (setting: string): boolean =>
  quickInDocker.some((name) => setting === `definition ${name}`);

export const tables = {
  definition: definitionCases,
  ready: readyCases,
  actions: actionCases,
  dependency: dependencyCases,
  option: optionCases,
  latency: latencyCases,
  'option of raft': raftOptionCases,
};
