import { defineSystem, redis } from 'raft-chaos';
import { common } from './common.mjs';

export default defineSystem({
  ...common('connect-redis'),
  dependencies: { cache: redis() },
  clients: {
    logout: (node) => ({
      login: async () => {
        const { status, cookie } = await node.request('POST', '/login');
        if (status !== 200) {
          throw new Error('no login');
        }
        return cookie;
      },
      visit: (cookie) => node.post('/visit', {}, { cookie }),
      logout: (cookie) => node.post('/logout', {}, { cookie }),
    }),
  },
});
