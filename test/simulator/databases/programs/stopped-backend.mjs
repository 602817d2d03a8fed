// Starts an installed server, stops one of its backends, prints the data directory, and waits to be killed.
import { PostgresInstance } from '../../../../dist/simulator/databases/postgres/installed/instance.js';

const instance = await PostgresInstance.create({ database: 'postgres', user: 'postgres', sql: '' });
await instance.restart({});
const backend = instance.connect([['user', 'postgres']]);
await backend.readResponse();
instance.stop(backend);
console.log((await instance.query('show data_directory'))[0][0]);
