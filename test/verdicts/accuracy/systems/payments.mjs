import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'payments',
  program: '../services/payments.js',
  nodes: 1,
  dependencies: { 'api.pay.example': { program: '../services/payments-stub.js', port: 443 } },
  clients: {
    requests: (node) => ({
      request: method(node, 'order'),
      effects: method(node.dependency('api.pay.example'), 'charges'),
    }),
  },
  finalChecks: {
    'every charge has an order': async (node) =>
      (await method(node('api.pay.example'), 'charges')()).filter((order) => !order),
  },
});
