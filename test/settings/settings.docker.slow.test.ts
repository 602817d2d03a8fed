import { describe } from 'vitest';
import { needsDocker } from '../support/needs.ts';
import { describeSettings } from './scenario.ts';
import { isQuick, tables } from './settings-docker.fixtures.ts';

describe.skipIf(!(await needsDocker()))('settings', () => {
  describeSettings('docker', tables, (setting) => !isQuick(setting));
});
