import { defineSystem } from 'raft-chaos';
import owners from './owners.mjs';

const { status: _status, ...opaque } = owners;

// A key is out for as long as its owner, so only faults shorter than `failoverMs` are survived.
const survives = ['kill:for=5', 'pause:for=5'];

export default defineSystem({ ...opaque, name: 'opaque-owners', failoverMs: 60_000, survives });
