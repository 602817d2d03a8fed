import { testPowerLoss } from './sim-power.fixtures.ts';

testPowerLoss(['killed', 'paused']);
