// @module-tag integration

import { describe } from 'vitest';
import { needsDocker } from '../support/needs.ts';
import { describeSettings } from './scenario.ts';
import { isQuickInDocker, tables } from './tables.ts';

describe.skipIf(!(await needsDocker()))('settings', () => {
  describeSettings('docker', tables, (setting) => (isQuickInDocker(setting) ? {} : { tags: 'slow' }));
});
