import { mutations, testMutations } from './trace-monitor.fixtures.ts';

testMutations(mutations.slice(1));
