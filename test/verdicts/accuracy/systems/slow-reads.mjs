import { defineSystem } from 'raft-chaos';
import degraded from './degraded.mjs';

export default defineSystem({
  ...degraded,
  name: 'slow-reads',
  survives: ['pause'],
  expectedErrors: [/^read: timed out/],
});
