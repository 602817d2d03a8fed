import { plantedBugs } from '../../src/node/program/bugs.ts';
import { testFaultsOfBugs } from './swarm-draw.fixtures.ts';

testFaultsOfBugs(plantedBugs.filter((_, index) => index % 5 !== 0));
