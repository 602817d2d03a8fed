// Node.js writes coverage when a process exits, but vitest kills its workers.
import { takeCoverage } from 'node:v8';
import { afterAll } from 'vitest';

if (process.env['NODE_V8_COVERAGE']) {
  afterAll(() => takeCoverage());
}
