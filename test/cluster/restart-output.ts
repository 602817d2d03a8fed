import { expect } from 'vitest';
import { run } from '../cli/command-line.ts';
import { moduleOf, withService } from '../support/tiny-service.ts';

/** Logs an error and goes on. After a restart it cannot start. */
const server = `const fs = require('node:fs');
  if (fs.existsSync('/data/started')) {
    console.log('[ERROR] cannot start: bad identity');
    process.exit(1);
  }
  fs.writeFileSync('/data/started', '');
  fs.fsyncSync(fs.openSync('/data', 'r'));
  setInterval(() => console.log('[ERROR] harmless: a peer did not answer'), 50);
  let id = 0;
  require('node:http').createServer((_, response) => response.end(String(++id))).listen(80);`;

/** Expects that a node that cannot start after a kill is explained by that start's output alone. */
export function expectOutputOfFailedStart(backend: 'sim' | 'docker'): Promise<void> {
  return withService(
    { 'server.cjs': server, 'system.ts': moduleOf("survives: ['kill']") },
    async (args) => {
      const { stdout } = await run(args.with(args.indexOf('none'), 'kill'));
      expect(stdout).toMatch(/signature: +crash: \[ERROR\] cannot start: bad identity/);
      expect(stdout).not.toContain('harmless');
    },
    `--backend ${backend} --time-limit 5 --recovery-timeout 3`,
  );
}
