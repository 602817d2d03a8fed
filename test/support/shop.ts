import { defineSystem } from '../../src/system/define-system.ts';

/**
 * Order services that share one ledger. A service retries a ledger request that got no response, so
 * it may place an order twice.
 */
export default defineSystem({
  name: 'shop',
  program: './shop-server.ts',
  port: 3000,
  nodes: 2,
  dependencies: {
    ledger: { program: './shop-ledger.ts', port: 4000, survives: ['kill'] },
  },
  environment: () => ({ LEDGER: 'http://ledger:4000' }),
  clients: {
    requests: (node) => ({
      request: (key) => node.post('/', key),
      effects: () => node.get('/'),
    }),
  },
});
