import { defineSystem } from 'raft-chaos';
import etcd from '../../systems/etcd.ts';

// The pods of etcd.yaml have their number, command and environment, and cannot be replaced.
const {
  nodes: _nodes,
  command: _command,
  environment: _environment,
  actions: _actions,
  upgradeTo: _image,
  ...others
} = etcd;

export default defineSystem({
  ...others,
  // The pods of etcd.yaml exist only for this test, so their data may be lost.
  image: {
    kubernetes: process.env['ETCD_NAMESPACE'] ?? 'shop',
    pods: ['etcd-0', 'etcd-1', 'etcd-2'],
    disposable: true,
  },
  survives: ['partition', 'pause', 'kill', 'delete-pod'],
});
