import { defineSystem } from 'raft-chaos';
import { method } from './common.mjs';
import relays from './erased-relays.mjs';

const { program, ...shared } = relays;
const image = { packages: [], files: { '/srv/relays.mjs': program } };

export default defineSystem({
  ...shared,
  name: 'upgraded-relays',
  image,
  upgradeTo: { ...image, run: ['touch /srv/version'] },
  command: () => ['node', '/srv/relays.mjs'],
  environment: ({ name }, { nodes, options }) => ({
    STYLE: options.style,
    NODE_NAME: name,
    NODES: nodes.map((node) => node.name).join(),
    PORT: String(shared.port),
  }),
  version: (node) => method(node, 'version')(),
  survives: ({ style }) => ['kill:target=one', `upgrade:halfway=${style === 'bad-wire' ? 'stay' : 'rollback'}`],
});
