import { once } from 'node:events';
import { describe, expect, it } from 'vitest';
import { clients } from '../../systems/maelstrom/clients.ts';
import { bridges, fixture, openBroadcast, patience } from './maelstrom.fixtures.ts';

describe('the bridge', () => {
  it('tells ids apart that differ only beyond 53 bits', async () => {
    const script = `while read line; do
      n=$(echo "$line" | sed 's/.*"msg_id":\\([0-9]*\\).*/\\1/'); src=$(echo "$line" | cut -d'"' -f4); type=$(echo "$line" | cut -d'"' -f14)
      echo '{"src":"n1","dest":"'$src'","body":{"type":"'$type'_ok","in_reply_to":'$n',"id":900719925474099200'$n'}}'; done`;
    const { cluster, first } = await bridges(['sh', '-c', script], ['n1']);
    first.start();
    await first.ready();
    const client = await clients['unique-ids']?.(first.node, cluster);
    expect(await client?.generate()).toContain('9007199254740992001');
    expect(await client?.generate()).toContain('9007199254740992002');
  });

  it('loses nothing while a peer is paused', async () => {
    const { cluster, first, last } = await bridges(fixture('bad-send-once.mjs'), ['n1', 'n2']);
    first.start();
    const peer = last.start();
    await Promise.all([first.ready(), last.ready()]);
    const client = await openBroadcast(first.node, cluster);
    peer.kill('SIGSTOP');
    const sent = [1, 2, 3, 4, 5];
    for (const element of sent) {
      await client.add(element);
      // The pause must outlast the time after which a silent link counts as cut.
      await new Promise((resolve) => setTimeout(resolve, 500));
    }
    peer.kill('SIGCONT');
    await expect.poll((await openBroadcast(last.node, cluster)).read, patience).toEqual(sent);
  });

  it('repeats init and topology after a restart', async () => {
    const { cluster, first, last } = await bridges(fixture('ok-gossip.mjs'), ['n1', 'n2']);
    const killed = first.start();
    last.start();
    await Promise.all([first.ready(), last.ready()]);
    const client = await openBroadcast(first.node, cluster);
    killed.kill('SIGKILL');
    await once(killed, 'exit');
    first.start();
    await first.ready();
    await client.add(7);
    await expect.poll((await openBroadcast(last.node, cluster)).read, patience).toEqual([7]);
  });
});
