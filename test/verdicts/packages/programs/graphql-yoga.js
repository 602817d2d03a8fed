import { createServer } from 'node:http';
import { createSchema, createYoga } from 'graphql-yoga';

const schema = createSchema({
  typeDefs: 'type Query { double(value: Int!): Int }',
  resolvers: { Query: { double: (_root, { value }) => 2 * value } },
});
createServer(createYoga({ schema, logging: false })).listen(3000, async () => {
  const headers = { 'content-type': 'application/json' };
  const body = JSON.stringify({ query: '{ double(value: 21) }' });
  console.log(await (await fetch('http://127.0.0.1:3000/graphql', { method: 'POST', headers, body })).json());
  process.exit();
});
