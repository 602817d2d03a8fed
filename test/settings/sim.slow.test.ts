import { describeSettings } from './scenario.ts';
import { slow, tables } from './sim.fixtures.ts';

describeSettings('sim', tables, (setting) => slow.includes(setting));
