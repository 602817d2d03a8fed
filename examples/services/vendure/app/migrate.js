import { bootstrap } from '@vendure/core';
import { config } from './config.js';

// The first start creates the tables, the default channel and the administrator.
const app = await bootstrap({
  ...config,
  apiOptions: { hostname: '127.0.0.1', port: 0 },
  dbConnectionOptions: { ...config.dbConnectionOptions, synchronize: true },
});
await app.close();
