// A correct leader-only system in which only the leader reports its commit index.
import { defineSystem } from 'raft-chaos';
import leaderOnly from '../verdicts/accuracy/systems/leader-only.mjs';

const status = (node) => leaderOnly.status(node).then((own) => (own.isLeader ? own : { isLeader: false }));

export default defineSystem({ ...leaderOnly, status });
