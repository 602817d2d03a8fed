import { Raft } from '../../../dist/raft/index.js';

/**
 * The log of this project's own library, on the disk. `onCommit` gets each entry once a majority
 * has it.
 */
export async function startLog({ name, names, onCommit }) {
  const peers = Object.fromEntries(names.map((member) => [member, `${member}:7000`]));
  // The nodes run only on a test's own network.
  const raft = new Raft({ self: name, peers, path: '/data/log', allowUnauthenticated: true });
  await raft.start();
  void deliver(raft, onCommit);
  return { leader: () => raft.status().leader, append: (entry) => raft.broadcast(Buffer.from(JSON.stringify(entry))) };
}

async function deliver(raft, onCommit) {
  for await (const { payload } of raft.deliveries()) {
    onCommit(JSON.parse(Buffer.from(payload).toString()));
  }
}
