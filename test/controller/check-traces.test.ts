import { setUp, smallSpec, testCorrectTraces } from './check-traces.fixtures.ts';

setUp();

testCorrectTraces([smallSpec]);
