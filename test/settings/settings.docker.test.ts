import { describe } from 'vitest';
import { isFull } from '../support/long.ts';
import { needsDocker } from '../support/needs.ts';
import { administrationCases, definitionCases, dependencyCases, readyCases } from './definition-cases.ts';
import { latencyCases, optionCases, raftOptionCases } from './option-cases.ts';
import { describeSettings } from './scenario.ts';

/** These share one run, so they fit into the short form. All cases together take many minutes. */
const quick = ['name', 'command', 'environment', 'port', 'nodes', 'status', 'version', 'keepFiles'];

describe.skipIf(!(await needsDocker()))('settings', () => {
  const tables = {
    definition: definitionCases,
    ready: readyCases,
    administration: administrationCases,
    dependency: dependencyCases,
    option: optionCases,
    latency: latencyCases,
    'option of raft': raftOptionCases,
  };
  describeSettings('docker', tables, (setting) => isFull || quick.some((name) => setting === `definition ${name}`));
});
