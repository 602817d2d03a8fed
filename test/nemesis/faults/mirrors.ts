import { join } from 'node:path';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { specOf, type TestRequest } from '../../support/spec.ts';

type Mirrors = 'replaced' | 'damaged';

export const moduleOf = (name: Mirrors) =>
  join(import.meta.dirname, `../../verdicts/accuracy/systems/${name}-mirrors.mjs`);

export async function runMirrors(name: Mirrors, style: string, nemeses: string, request: Partial<TestRequest> = {}) {
  const system = await loadSystem(moduleOf(name));
  const load = { timeLimitMs: 6000, rate: 15, finalRestart: 'none', ...request } as const;
  const spec = specOf({ backend: 'sim', system, systemOptions: { style }, nemeses: nemeses.split(','), ...load }, 1);
  const { results } = await simulateRun(spec, { system: system.definition });
  return { ...results, evidence: results.faults.flatMap(({ evidence }) => evidence).join('\n') };
}
