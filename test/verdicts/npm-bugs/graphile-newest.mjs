import { defineSystem } from 'raft-chaos';
import graphile from './graphile.mjs';

// For `lib=newest` and `lib=guarded`. Without a supervisor, a crash is an anomaly.
const { restart: _restart, ...unsupervised } = graphile;

export default defineSystem({ ...unsupervised, program: './services/graphile-newest.js' });
