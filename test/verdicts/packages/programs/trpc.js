import { createTRPCClient, httpBatchLink } from '@trpc/client';
import { initTRPC } from '@trpc/server';
import { createHTTPServer } from '@trpc/server/adapters/standalone';
import { z } from 'zod';

const { router, procedure } = initTRPC.create();
const double = procedure.input(z.number()).query(({ input }) => 2 * input);
createHTTPServer({ router: router({ double }) }).listen(3000, async () => {
  const client = createTRPCClient({ links: [httpBatchLink({ url: 'http://127.0.0.1:3000' })] });
  console.log(await Promise.all([client.double.query(1), client.double.query(2)]));
  await client.double.query('three').catch(({ data }) => console.log(data.code));
  process.exit();
});
