import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runInProcess } from '../../cli/command-line.ts';
import { moduleOf, withService } from '../../support/tiny-service.ts';

it('runs a worker that has a port and a readiness check, but never listens', () => {
  const files = {
    'worker.cjs': 'setInterval(() => console.log(process.env.QUEUE_URL), 500);',
    'system.ts': moduleOf(`environment: () => ({ QUEUE_URL: 'redis://cache' }),
      dependencies: { worker: { program: './worker.cjs', port: 1, ready: { node: async () => {} } } }`),
  };
  return withService(files, async (args, folder) => {
    expect(await runInProcess(args)).toMatchObject({ status: 0 });
    expect(readFileSync(join(folder, 'runs/latest/nodes/worker/stdout.log'), 'utf8')).toContain('redis://cache');
  });
});
