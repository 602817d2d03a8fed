import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run } from '../../cli/command-line.ts';
import { serverOf, withService } from '../../support/tiny-service.ts';

const stored = (folder: string, file: string): string => readFileSync(join(folder, 'runs/latest', file), 'utf8');

it('gives the same history in any time zone and locale', () => {
  const values = `const { performance, monitorEventLoopDelay } = require('perf_hooks'), vm = require('vm');
    const delay = monitorEventLoopDelay({ resolution: 1 }); delay.enable();
    const extra = () => [new Date(), new Date().toLocaleString(), 1234.5.toLocaleString('xx'), 'ä'.localeCompare('z'),
      new Intl.DateTimeFormat('en', { timeStyle: 'medium' }).format(), vm.runInNewContext('[Math.random(), Date(), 1.5.toLocaleString()]'),
      performance.eventLoopUtilization().utilization, delay.max, require('v8').getHeapStatistics().used_heap_size];`;
  return withService({ 'server.cjs': serverOf(values) }, async (args, folder) => {
    expect((await run(args, { TZ: 'UTC', LC_ALL: 'C' })).status).toBe(0);
    const first = stored(folder, 'history.jsonl');
    await run(args, { TZ: 'Asia/Tokyo', LC_ALL: 'sv_SE.UTF-8' });
    expect(stored(folder, 'history.jsonl')).toBe(first);
    expect(first).toContain('GMT+0000 (Coordinated Universal Time)');
  });
});
