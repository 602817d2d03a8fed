// @module-tag slow

import { expect, it } from 'vitest';
import { readTestRecord, specToRepeat } from '../../../src/controller/store/run-folder.ts';
import { run } from '../../cli/command-line.ts';
import { needsDocker } from '../../support/needs.ts';
import { withService } from '../../support/tiny-service.ts';

const sameId = "require('node:http').createServer((_, response) => response.end('1')).listen(process.env.PORT);";

it.skipIf(!(await needsDocker()))('ends an hour soon after an anomaly, and reproduces it in minutes', () =>
  withService(
    { 'server.cjs': sameId },
    async (args, folder) => {
      const { status, stderr } = await run(args);
      expect([status, stderr]).toEqual([1, expect.stringContaining('✗ duplicated: ')]);

      const test = readTestRecord(`${folder}/runs/latest`);
      const { timeLimitMs } = specToRepeat(test);
      expect(timeLimitMs).toBeLessThanOrEqual(300_000);
      expect(test.command).toContain(`--time-limit ${timeLimitMs / 1000} `);
    },
    '--backend docker --time-limit 1h --rate 10',
  ),
);
