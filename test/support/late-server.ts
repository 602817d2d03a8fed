/**
 * A service with a set, a counter, a bank and a queue. n1 has the data, and the other nodes forward
 * to it. STYLE is one of:
 * - `prompt`: writes are applied at once.
 * - `late`: writes are acknowledged at once, and applied 2 s later.
 * - `trickling`: one write is applied every 500 ms.
 * - `lossy`: the fifth write is acknowledged and dropped.
 * - `frozen`: n3 caches each read forever.
 */
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

type Call = [method: string, name: string, value: string | number, amount: number];

const { STYLE, NODE_NAME, PORT } = process.env;
const lists: Record<string, (string | number)[]> = {};
const balances: Record<string, number> = { a1: 100, a2: 100 };
const backlog: (() => unknown)[] = [];
const cache = new Map<string, string>();
let writes = 0;

if (STYLE === 'trickling') {
  setInterval(() => backlog.shift()?.(), 500);
}

function write(apply: () => unknown): null {
  if (STYLE === 'late') {
    setTimeout(apply, 2000);
  } else if (STYLE === 'trickling') {
    backlog.push(apply);
  } else if (STYLE !== 'lossy' || ++writes !== 5) {
    apply();
  }
  return null;
}

function perform([method, name, value, amount]: Call): unknown {
  const list = lists[name] ?? [];
  lists[name] = list;
  if (method === 'push') {
    return write(() => list.push(value));
  }
  if (method === 'shift') {
    return list.shift() ?? null;
  }
  if (method === 'list') {
    return list;
  }
  if (method === 'balances') {
    return balances;
  }
  return write(() => {
    balances[name] = (balances[name] ?? 0) - amount;
    balances[value] = (balances[value] ?? 0) + amount;
  });
}

createServer(async (request, response) => {
  const call = (await json(request)) as Call;
  if (NODE_NAME === 'n1') {
    return void response.end(JSON.stringify(perform(call)));
  }
  const body = JSON.stringify(call);
  const result = cache.get(body) ?? (await (await fetch(`http://n1:${PORT}`, { method: 'POST', body })).text());
  if (STYLE === 'frozen' && NODE_NAME === 'n3' && ['list', 'balances'].includes(call[0])) {
    cache.set(body, result);
  }
  response.end(result);
}).listen(Number(PORT));
