import { describe } from 'vitest';
import { cases, testVerdicts } from './convergence.fixtures.ts';

describe.for(cases.filter(([workload]) => workload !== 'set'))('%s', testVerdicts);
