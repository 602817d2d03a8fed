import { defineNemesis } from 'raft-chaos';

export default defineNemesis({
  name: 'crash-in-compaction',
  summary: 'kills a node just before a compaction renames its log',
  usesBreakpoints: true,
  inject: ({ nodes: [node], cluster }) =>
    cluster.waitFor(node.name, {
      when: 'before',
      event: '* */log',
      except: ['write *', 'sync *', 'remove *'],
      trigger: () => node.post('/compact', []),
      onReached: () => cluster.kill(node.name),
    }),
  observe: (node) => node.post('/read', ['none']),
  hasEffect: (_, during) => during === null,
});
