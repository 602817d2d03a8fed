import { defineSystem } from 'raft-chaos';
import owners from './owners.mjs';

const { status: _status, ...opaque } = owners;

export default defineSystem({ ...opaque, name: 'opaque-owners', failoverMs: 60_000 });
