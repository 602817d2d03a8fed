import { latestConfiguration } from '../../raft/protocol/configuration.ts';
import type { Member } from '../../raft/protocol/messages.ts';
import type { Progress, State } from '../../raft/protocol/state.ts';

/**
 * Returns a leader's followers with their replication progress, in the order of its latest
 * configuration. Returns an empty list if the node is not a leader.
 */
export function followersOf(state: State): (Pick<Member, 'id' | 'role'> & { readonly progress: Progress })[] {
  const { role: leader, config } = state;
  if (leader.name !== 'leader') {
    return [];
  }
  return latestConfiguration(state)
    .map(({ id, role }, index) => ({ id, role, progress: leader.progress[index]! }))
    .filter(({ id }) => id !== config.id);
}
