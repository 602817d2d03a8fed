import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

function log(node) {
  let cursors = {};
  return {
    send: (key, value) => method(node, 'write')('send', key, value),
    async assign(keys) {
      cursors = Object.fromEntries(keys.map((key) => [key, cursors[key] ?? 0]));
    },
    seek: async (offsets) => Object.assign(cursors, offsets),
    async poll() {
      const { polled, next } = await method(node, 'poll')(cursors);
      cursors = next;
      return polled;
    },
  };
}

function watch(node) {
  let subscription;
  return {
    update: (changes) => method(node, 'write')('update', changes),
    compact: (revision) => method(node, 'write')('compact', revision),
    async watch(from, prefix) {
      subscription = { from, prefix };
    },
    async events() {
      const { responses, next } = await method(node, 'changes')(subscription.from, subscription.prefix);
      subscription.from = next;
      return responses;
    },
  };
}

export default defineSystem({
  ...styled,
  name: 'feed',
  kind: 'replicated',
  program: '../services/feed.js',
  environment: (_, { nodes, options }) => ({ STYLE: options.style, PRIMARY: nodes[0].host }),
  nodes: 3,
  // The primary is fixed, so the others cannot accept writes while it is paused or down.
  survives: ['partition', 'pause:nodes=n2', 'kill:target=all'],
  clients: { log, watch },
});
