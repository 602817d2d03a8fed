import { defineSystem } from 'raft-chaos';
import journal from './journal.mjs';

export default defineSystem({
  ...journal,
  name: 'durable-journal',
  // The one power cut of the run's load comes so early that only the final one loses writes.
  survives: ['power:target=all:at=0:for=0.01'],
});
