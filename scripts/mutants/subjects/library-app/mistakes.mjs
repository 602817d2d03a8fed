export const mistakes = [
  { name: 'local-read', summary: 'Every node reads its own state without `raft.read`.' },
  { name: 'leader-local-read', summary: 'A node that believes it is the leader reads without `raft.read`.' },
  { name: 'empty-snapshot', summary: 'The snapshot drops all data, because JSON has no Map.' },
  { name: 'clock-in-apply', summary: '`apply` reads the local clock, so the replicas diverge.' },
];
