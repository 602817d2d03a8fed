// Node.js writes its compile cache and coverage when a process exits, but vitest kills its workers.
import { flushCompileCache } from 'node:module';
import { takeCoverage } from 'node:v8';
import { afterAll } from 'vitest';

afterAll(() => {
  flushCompileCache();
  if (process.env['NODE_V8_COVERAGE']) {
    takeCoverage();
  }
});
