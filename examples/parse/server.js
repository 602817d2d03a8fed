import { ParseServer } from 'parse-server';
import rest from 'parse-server/lib/rest.js';

// The planted bug: a write that fails is tried again, although it may have taken effect.
if (process.env.RETRY === 'yes') {
  const { create } = rest;
  rest.create = (...args) => create(...args).catch(() => create(...args));
}

await ParseServer.startApp({
  appId: 'shop',
  masterKey: 'master',
  maintenanceKey: 'maintenance',
  databaseURI: 'mongodb://db/shop?journal=true',
  serverURL: 'http://localhost:1337/parse',
  port: 1337,
  allowClientClassCreation: true,
});
