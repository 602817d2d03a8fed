import { defineSystem } from 'raft-chaos';
import compactor from './compactor.mjs';

// The sweep is not for services, which a lone Node.js program is taken for.
export default defineSystem({
  ...compactor,
  name: 'swept-compactor',
  kind: 'replicated',
  survives: [...compactor.survives, 'disk:fault=full'],
});
