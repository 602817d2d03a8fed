import LifeRaft from '@markwylde/liferaft';
import Log from '@markwylde/liferaft/log.js';
import memdown from 'memdown';

/**
 * The log of the package @markwylde/liferaft, in memory. `onCommit` gets each entry once a majority
 * has it.
 */
export function startLog({ name, names, post, onCommit }) {
  class HttpRaft extends LifeRaft {
    write(packet, done) {
      post(this.address, '/packet', packet).then(() => done(), done);
    }
  }
  const timing = { 'election min': 300, 'election max': 1000, heartbeat: 100 };
  const raft = new HttpRaft(name, { ...timing, Log, adapter: memdown, path: name });
  raft.on('error', () => {});
  // The package does not handle all rejections of its log.
  process.on('unhandledRejection', () => {});
  for (const member of names) {
    raft.join(member);
  }
  raft.on('commit', onCommit);
  let appended = Promise.resolve();
  return {
    leader: () => raft.leader,
    append: (entry) => {
      // Two commands at once would get the same index in the log.
      appended = appended.catch(() => {}).then(() => raft.command(entry));
      return appended;
    },
    handlers: {
      '/packet': (packet) => {
        raft.emit('data', packet, async (reply) => reply && raft.message(packet.address, await reply));
        return null;
      },
    },
  };
}
