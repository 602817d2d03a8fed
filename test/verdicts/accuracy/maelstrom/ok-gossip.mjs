#!/usr/bin/env node
// A correct broadcast node: it tells its neighbours all that it knows, again and again.
import { node, send, serve } from './node.mjs';

const messages = new Set();
serve({
  topology: ({ topology }) => {
    setInterval(() => {
      for (const peer of topology[node.id]) {
        send(peer, { type: 'gossip', messages: [...messages] });
      }
    }, 300);
  },
  broadcast: ({ message }) => void messages.add(message),
  gossip: (body) => {
    for (const message of body.messages) {
      messages.add(message);
    }
  },
  read: () => ({ messages: [...messages] }),
});
