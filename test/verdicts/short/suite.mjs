// The short form of the suites `accuracy` and `recovery`, to run before a change lands.
// RAFT_CHAOS_TEST_SEED repeats the rotation of an earlier run.
import { randomInt } from 'node:crypto';
import { integerType, parseOption } from '../../../dist/base/options.js';
import accuracy from '../accuracy/suite.mjs';
import recovery from '../recovery/suite.mjs';
import { shorten } from './shorten.mjs';

const variable = 'RAFT_CHAOS_TEST_SEED';
const rotation = parseOption(variable, integerType(0), process.env[variable] || randomInt(1000));

export default shorten([...accuracy.cases, ...recovery.cases], rotation);
