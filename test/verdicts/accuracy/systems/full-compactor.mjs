import { defineSystem } from 'raft-chaos';
import compactor from './compactor.mjs';

export default defineSystem({ ...compactor, name: 'full-compactor', survives: ['kill', 'disk:fault=full'] });
