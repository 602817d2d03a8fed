import { latestConfiguration } from '../../raft/protocol/configuration.ts';
import type { Member } from '../../raft/protocol/messages.ts';
import type { Progress, State } from '../../raft/protocol/state.ts';

/** Returns a leader's followers in the order of the members, and none for any other node. */
export function followersOf(state: State): (Pick<Member, 'id' | 'role'> & { readonly progress: Progress })[] {
  const { role: leader, config } = state;
  if (leader.name !== 'leader') {
    return [];
  }
  return latestConfiguration(state)
    .map(({ id, role }, index) => ({ id, role, progress: leader.progress[index]! }))
    .filter(({ id }) => id !== config.id);
}
