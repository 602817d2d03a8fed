// The coordinated system, under faults of only the links between its two roles.
import { defineSystem } from 'raft-chaos';
import coordinated from './coordinated.mjs';

export default defineSystem({
  ...coordinated,
  name: 'parted-roles',
  survives: [
    'partition:between=quorum-1:and=n1+n2+n3',
    'partition:between=n1:and=quorum',
    'network:between=quorum:fault=delay',
  ],
});
