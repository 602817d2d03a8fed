// Systems that stay partly broken after a fault, and correct ones that recover awkwardly. They were
// written from the documentation alone. Each names the fault that triggers it.
import { readFileSync } from 'node:fs';

const entries = JSON.parse(readFileSync(new URL('cases.json', import.meta.url), 'utf8'));

export default {
  cases: entries.map(({ name, is, system, args }) => ({
    name,
    is,
    command: `raft-chaos run --backend sim --system test/verdicts/recovery/${system} ${args}`,
    backend: 'sim',
    seeds: [1],
  })),
};
