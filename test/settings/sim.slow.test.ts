import { describeSettings } from './scenario.ts';
import { slowInSimulator, tables } from './tables.ts';

describeSettings('sim', tables, (setting) => slowInSimulator.includes(setting));
