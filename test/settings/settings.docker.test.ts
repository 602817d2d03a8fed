import { describe } from 'vitest';
import { isLong } from '../support/long.ts';
import { needsDocker } from '../support/needs.ts';
import { administrationCases, definitionCases, dependencyCases, readyCases } from './definition-cases.ts';
import { latencyCases, optionCases, raftOptionCases } from './option-cases.ts';
import { describeSettings } from './scenario.ts';

/** These share one run, so they fit into the short form. */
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
  describeSettings('docker', tables, isLong ? undefined : quick.map((name) => `definition ${name}`));
});
