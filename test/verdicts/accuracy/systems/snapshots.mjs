// The store of operated.mjs, with frequent snapshots that are sent in many chunks.
// - `ok-plain` has the library's own protocol.
// - In `bad-stale-tail`, a follower ignores a snapshot that ends inside its uncommitted entries.
// - In `bad-resume`, a leader never resends the chunks that a follower has lost in a restart.
import { defineSystem } from 'raft-chaos';
import { step } from '../../../../dist/raft/protocol/step.js';
import operated, { simulate } from './operated.mjs';

/** Each style says which messages a node ignores. */
const ignores = {
  'ok-plain': () => false,
  'bad-stale-tail': ({ commitIndex, log }, { message: { kind, snapshot } }) =>
    kind === 'install-snapshot' && commitIndex < snapshot.index && snapshot.index <= log.last,
  'bad-resume': ({ role, configurations }, { from, message: { kind, received } }) => {
    const index = configurations.at(-1).configuration.findIndex(({ id }) => id === from);
    return kind === 'snapshot-ack' && received < (role.progress?.[index].mode.offset ?? 0);
  },
};

export default defineSystem({
  ...operated,
  name: 'snapshots',
  survives: ['partition', 'kill', 'pause', 'network'],
  simulate: (machine) =>
    simulate(machine, {
      snapshotEvery: 4,
      padding: ' '.repeat(16_000),
      limits: { chunkBytes: 1000 },
      step: (state, event) =>
        event.type === 'receive' && ignores[machine.cluster.options.style](state, event)
          ? { state, effects: [] }
          : step(state, event),
    }),
});
