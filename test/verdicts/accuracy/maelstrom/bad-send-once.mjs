#!/usr/bin/env node
// A broken broadcast node: it sends each message only once, so it is correct only while the network
// loses nothing.
import { node, send, serve } from './node.mjs';

const messages = new Set();
serve({
  broadcast: ({ message }) => {
    messages.add(message);
    for (const peer of node.peers) {
      send(peer, { type: 'gossip', message });
    }
  },
  gossip: ({ message }) => void messages.add(message),
  read: () => ({ messages: [...messages] }),
});
