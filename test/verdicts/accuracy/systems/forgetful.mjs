import { defineSystem } from 'raft-chaos';
import { memory } from './memory.mjs';

// The bug is the claimed guarantee: memory does not survive a kill.
export default defineSystem({ ...memory, name: 'forgetful', survives: ['kill'] });
