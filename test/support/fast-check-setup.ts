import * as fc from 'fast-check';
import { testSeed } from './scale.ts';

// Otherwise a property that names no seed draws its own, which the printed seed cannot repeat.
fc.configureGlobal({ seed: testSeed() });
