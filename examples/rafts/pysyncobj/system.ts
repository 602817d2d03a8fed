import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { defineSystem } from 'raft-chaos';

export default defineSystem({
  name: 'pysyncobj',
  options: {
    version: { summary: 'patched applies pysyncobj/*.patch', default: '0.3.17', values: ['0.3.17', 'patched'] },
  },
  image: ({ version }) => {
    const library = `${import.meta.dirname}/lib`;
    if (!existsSync(library)) {
      execFileSync('pip', ['install', '--target', library, 'pysyncobj==0.3.17']);
    }
    const run = version === 'patched' ? ['cat /app/*.patch | patch -p1 -d /app/lib'] : [];
    return { packages: ['python3', 'patch'], files: { '/app': '.' }, run };
  },
  command: ({ name, host }, { nodes }) => {
    const peers = nodes.filter((node) => node.name !== name).map((node) => `${node.host}:7000`);
    return ['python3', '-B', '/app/server.py', `${host}:7000`, ...peers];
  },
  environment: () => ({ PYTHONPATH: '/app/lib' }),
  port: 8000,
  nodes: 3,
  // The library does not sync its journal, so it cannot survive power cuts.
  survives: ['partition', 'kill', 'pause'],
  isRaft: true,
  status: (node) => node.get('/status'),
  clients: {
    // Followers forward writes to the leader.
    broadcast: (node) => ({
      broadcast: (message) => node.post('/broadcast', { message }),
      deliveries: (from) => node.get(`/deliveries/${from}`),
    }),
  },
});
