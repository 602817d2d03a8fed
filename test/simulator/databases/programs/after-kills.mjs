// Waits until the server has been killed and restarted, and prints what it finds then.
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, oneOf, say } from './queries.mjs';

await sleep(3000);
const client = await connect({ database: "o'shop" });
say('database', await oneOf(client, 'select current_database()'));
say('rows', await oneOf(client, 'select count(*) from rows'));
await client.end();
