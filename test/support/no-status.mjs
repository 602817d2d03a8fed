// A correct leader-only system without `status`, in which only n3 changes the membership.
import { defineSystem } from 'raft-chaos';
import leaderOnly from '../verdicts/accuracy/systems/leader-only.mjs';

async function changeMembers({ name }) {
  if (name !== 'n3') {
    throw new Error('not the leader');
  }
}

export default defineSystem({ ...leaderOnly, kind: 'replicated', status: undefined, actions: { changeMembers } });
