import { runInProcess } from '../../cli/command-line.ts';
import { serverOf, withService } from '../../support/tiny-service.ts';

/**
 * Runs a service that executes `startup` from its second line on, and `request` for each request.
 */
export function runService(startup: string, request = '', files = {}, flags: readonly string[] = []) {
  const server = serverOf(`const cp = require('child_process');\n${startup}\nfunction extra(n) { ${request} }`);
  return withService({ 'server.cjs': server, ...files }, (args) => runInProcess([...args, ...flags]));
}

export const probe = "try { cp.execSync('git rev-parse HEAD'); } catch {}";
export const probeWarning = /`git` failed as if it were not installed\s+\(called at server.cjs:2:\d+\)/;
