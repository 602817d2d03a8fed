// The services of awkward.js. Each style serves one workload. Only window-quota may have more than one node.
import { defineSystem, Refused, ResponseError } from 'raft-chaos';

/** The statuses that the services send only if a request had no effect. */
const refusalCodes: Record<number, string> = {
  402: 'declined',
  409: 'conflict',
  429: 'rate-limited',
  503: 'unavailable',
};

function refuse(error: unknown): never {
  if (error instanceof ResponseError && error.status in refusalCodes) {
    throw new Refused(error.message, refusalCodes[error.status]);
  }
  throw error;
}

export default defineSystem({
  name: 'awkward',
  program: './awkward.js',
  port: 3000,
  nodes: 1,
  survives: ['pause', 'kill'],
  options: { style: { summary: 'a style of awkward.js', default: 'small-pool' } },
  environment: (_, { options }) => ({ STYLE: options.style }),
  expectedErrors: [/pool exhausted/, /quota exceeded/, /warming up/, /write buffer full/, /read-only during backup/],
  guarantees: () => ({ requests: ['linearizable', 'idempotent'], bank: ['linearizable', 'no-overdrafts'] }),
  clients: {
    counter: (node) => ({
      add: (key, value) => node.post('/add', { key, value }).catch(refuse),
      read: (key) => node.post<number>('/read', { key }).catch(refuse),
    }),
    'unique-ids': (node) => ({
      generate: () => node.post<string>('/generate', {}).catch(refuse),
    }),
    register: (node) => ({
      write: (key, value) => node.post('/write', { key, value }).catch(refuse),
      read: (key) => node.post<number | null>('/read', { key }).catch(refuse),
    }),
    set: (node) => ({
      add: (key, value) => node.post('/add', { key, value }).catch(refuse),
      read: (key) => node.post<number[]>('/read', { key }).catch(refuse),
    }),
    requests: (node) => ({
      request: (key) => node.post('/order', { key }).catch(refuse),
      effects: (prefix) => node.post<string[]>('/read', { prefix }).catch(refuse),
    }),
    bank: (node) => ({
      transfer: (from, to, amount) => node.post('/transfer', { from, to, amount }).catch(refuse),
      read: () => node.post<Record<string, number>>('/read', {}).catch(refuse),
    }),
  },
});
